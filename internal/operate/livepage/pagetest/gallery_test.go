package pagetest

import (
	"fmt"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/wire"
)

// TestGallery checks the layout in three windows, healthy and in three faults. With -screenshots, it writes a picture of each.
func TestGallery(t *testing.T) {
	testenv.Long(t)
	nodes := startNamed(t, 5, "web%d")
	groups := startQuorum(t, nodes, 3)
	var carts *sharded.Map[wire.StringValue]
	for i, node := range nodes {
		check(t, node.UpdateServices(map[string]string{"http": "8080"}))
		check(t, node.SetServiceHealth("http", hearsay.HealthHealthy))
		carts = startMap(t, node, placement.Config{Name: "carts", Shards: 64, Copies: 3, Quorum: groups[i]})
	}
	fill(t, carts, 20)
	hold(t, groups[3], "job/invoices", 0)
	hold(t, groups[4], "migration", time.Hour)
	nodes[3].Report("job/invoices", jobReport("invoices", ""))

	page := open(t, serve(t, pageOf(nodes[0])), laptop.width, laptop.height, false)
	look := func(state string) {
		t.Helper()
		for _, w := range []window{phone, tablet, laptop} {
			name := fmt.Sprint(state, "-", w.width)
			page.resize(w.width, w.height)
			page.settle()
			page.await(hasReadableRing) // a new card can bring a scroll bar, and the ring follows a moment later
			page.requireSoundLayout(name)
			page.screenshot(name)
		}
	}
	page.awaitText("#banner", "^Nothing is wrong 5 of 5")
	look("healthy")

	nodes[3].Report("job/invoices", jobReport("invoices", "dial tcp 10.0.3.7:5432: connection refused"))
	page.awaitText("#findings", "connection refused")
	look("failed-job")

	nodes[3].Report("job/invoices", jobReport("invoices", ""))
	check(t, nodes[4].Close())
	page.await(`document.querySelector(".node.dead[data-id=web5]") && !/connection refused/.test(document.querySelector("#findings").textContent)`)
	page.awaitText("#findings", "migration")
	look("dead-member")

	check(t, nodes[1].Close())
	check(t, nodes[2].Close())
	page.awaitText("#quorum", "no leader")
	page.await(`document.querySelectorAll(".node.dead").length === 3`)
	page.awaitText("#findings", "[Qq]uorum")
	look("lost-quorum")
}

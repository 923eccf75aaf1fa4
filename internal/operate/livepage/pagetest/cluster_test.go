package pagetest

import (
	"context"
	"fmt"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	kvv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/kv/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// startNodes starts the nodes of a cluster in three zones.
func startNodes(t *testing.T, count int) []*hearsay.Node { return startNamed(t, count, "n%d") }

// startNamed is startNodes with a format for the IDs.
func startNamed(t *testing.T, count int, format string) []*hearsay.Node {
	var nodes []*hearsay.Node
	var seeds []string
	for i := range count {
		node, err := hearsay.Start(t.Context(), hearsay.Config{
			NodeID: fmt.Sprintf(format, i+1), Cluster: "shop", Zone: []string{"east", "north", "west"}[i%3], Seeds: seeds,
			Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true},
		})
		check(t, err)
		t.Cleanup(func() { _ = node.Close() })
		nodes = append(nodes, node)
		seeds = []string{nodes[0].LocalAddr().String()}
	}
	return nodes
}

// TestPageShowsCrash opens the page of a running cluster, and kills a node.
func TestPageShowsCrash(t *testing.T) {
	testenv.Long(t)
	nodes := startNodes(t, 12)
	check(t, nodes[3].SetHealth(hearsay.HealthDegraded))
	server := httptest.NewServer(pageOf(nodes[0]))
	t.Cleanup(server.Close) // after the browser

	page := open(t, server.URL, 1280, 800, false)
	page.await(`document.querySelectorAll(".node.up").length === 12 && document.querySelector(".badge.degraded")`)
	page.tabTo(".node")
	page.press("ArrowRight")
	page.press("Enter")
	page.await(`document.querySelector("#member h3").textContent === "n4up"`)

	check(t, nodes[7].Close())
	page.await(`document.querySelector(".node.suspect[data-id=n8]") && document.querySelector(".accusation")`)
	page.click("[data-id=n8] .hit")
	page.settle()
	page.screenshot("live-page-suspect")
	page.await(`document.querySelector(".node.dead[data-id=n8]")`)
	if text := page.evaluate(`document.querySelector("#member").textContent + document.querySelector("#changes").textContent`); !strings.Contains(text.(string), "n8 dead") {
		t.Errorf("the texts of the page: %s", text)
	}
}

// TestPageShowsWhatAMemberPublishes changes the selected member while the page is open.
func TestPageShowsWhatAMemberPublishes(t *testing.T) {
	testenv.Long(t)
	nodes := startNodes(t, 6)
	node := nodes[1]
	check(t, node.Metadata().SetRoles([]string{"cache", "web"}))
	check(t, node.Metadata().SetLabelsEntry("rack", "r12"))
	check(t, node.UpdateServices(map[string]string{"http": "8080", "grpc": "9090", "redis": "6379"}))
	check(t, node.SetServiceHealth("grpc", hearsay.HealthDegraded))
	check(t, node.SetServiceHealth("redis", hearsay.HealthUnhealthy))
	check(t, nodes[3].SetHealth(hearsay.HealthUnhealthy))
	server := httptest.NewServer(pageOf(nodes[0]))
	t.Cleanup(server.Close) // after the browser

	page := open(t, server.URL, 1280, 800, false)
	awaitText := func(pattern string) {
		page.await(`/` + pattern + `/.test(document.querySelector("#details")?.textContent)`)
	}
	page.await(`document.querySelectorAll(".node.up").length === 6 && document.querySelector(".badge.unhealthy")`)
	page.await(`["joining", "leaving", "health-degraded", "health-unhealthy", "arrow", "call-arrow"].every(mark => document.querySelector("#legend ." + mark))`)
	page.settle()
	page.click("[data-id=n2] .hit")
	awaitText("Roles ?cache ?web.*rack=r12.*redis unhealthy.*grpc 127.0.0.1:9090 ?degraded.*http 127.0.0.1:8080")
	page.screenshot("live-page-member")

	check(t, node.Metadata().SetRoles([]string{"<i>role"}))
	check(t, node.Metadata().SetLabelsEntry("<i>name", "<i>value\u202e"))
	awaitText(`<i>role.*<i>name=<i>value\\u202e`)
	page.click("[data-id=n3] .hit")
	awaitText("^$")
}

// TestPageShowsMovesOfShards kills an owner of shards.
func TestPageShowsMovesOfShards(t *testing.T) {
	testenv.Long(t)
	nodes := startNodes(t, 9)
	for _, node := range nodes {
		_, err := placement.Start(node, placement.Config{Shards: 512})
		check(t, err)
	}
	server := httptest.NewServer(pageOf(nodes[0]))
	t.Cleanup(server.Close) // after the browser

	page := open(t, server.URL, 1280, 800, false)
	page.await(`document.querySelectorAll(".shard").length === 512 && document.querySelectorAll(".node.up").length === 9`)
	page.click("[data-id=n4] .hit")
	page.await(`/owner of \d+ of 512 shards/.test(document.querySelector("#member").textContent)`)
	check(t, nodes[6].Close())
	page.await(`document.querySelectorAll(".shard.moved").length > 40`)
	page.await(`document.getAnimations().some(a => a.transitionProperty === "transform" && a.effect.target.matches(".moved") && a.currentTime > 350)`)
	page.screenshot("live-page-shards") // while the shards fly to their new owners
	page.await(`document.querySelector(".shard.moved") === null`)
	page.awaitText("#changes", `\d+ shards moved from n7`)
}

// TestPageShowsCalls makes a call to all members, of which two are slow.
func TestPageShowsCalls(t *testing.T) {
	testenv.Long(t)
	nodes, release := startNodes(t, 9), make(chan struct{})
	for i, node := range nodes {
		check(t, node.HandleCalls(hearsay.Signature{Name: "config/reload"}, func(ctx context.Context, _ []byte) ([]byte, error) {
			if i == 4 || i == 5 {
				select {
				case <-release:
				case <-ctx.Done():
				}
			}
			return nil, nil
		}))
	}
	server := httptest.NewServer(pageOf(nodes[0]))
	t.Cleanup(server.Close) // after the browser

	page := open(t, server.URL, 1280, 800, false)
	page.await(`document.querySelectorAll(".node.up").length === 9`)
	_, err := nodes[0].WaitConverged(t.Context())
	check(t, err)
	go func() { _, _ = nodes[0].CallAll(t.Context(), "config/reload", nil) }()
	page.await(`/n1 waits for n5, n6; 7 answered$/.test(document.querySelector("#calls ol").textContent) && document.querySelectorAll("#calls li").length === 1`)
	page.await(`document.querySelectorAll("path.call").length === 2 && /calls made[\d.]*[1-9]/.test(document.querySelector("#figures").textContent)`)
	page.screenshot("live-page-calls")
	close(release)
	page.await(`!document.querySelector("#calls li, path.call")`)
}

// TestPageShowsClusterState opens a store while the page is open.
func TestPageShowsClusterState(t *testing.T) {
	testenv.Long(t)
	node := startNodes(t, 1)[0]
	server := httptest.NewServer(pageOf(node))
	t.Cleanup(server.Close) // after the browser

	page := open(t, server.URL, 1280, 800, false)
	page.await(`document.querySelector(".node.up") && document.querySelector("#cluster-state").hidden`)
	store, err := clusterstate.Open(node, clusterstate.Config{})
	check(t, err)
	check(t, store.WaitLoaded(t.Context()))
	check(t, kvv1.NewKVState(store).Values.Set("k", &kvv1.Value{Data: make([]byte, 4000)}))
	page.await(`/loaded, 1 entry, kept by 1 member\s+memory: 4\.\d KiB of 256 MiB\s+no file/.test(document.querySelector("#cluster-state:not([hidden])")?.innerText)`)
}

// TestPageShowsQuorum founds a group while the page is open, and kills two of its three voters.
func TestPageShowsQuorum(t *testing.T) {
	testenv.Long(t)
	nodes := startNodes(t, 3)
	server := httptest.NewServer(pageOf(nodes[0]))
	t.Cleanup(server.Close) // after the browser

	page := open(t, server.URL, 1280, 800, false)
	awaitText := func(pattern string) {
		page.await(`/` + pattern + `/s.test(document.querySelector("#quorum:not([hidden])")?.innerText)`)
	}
	page.await(`document.querySelector(".node.up") && document.querySelector("#quorum").hidden`)
	for i, text := range []string{"forming, 1 candidate", "forming, 2 candidates", "ready, 3 of 3 voters.*Raft leader"} {
		_, err := quorum.Start(nodes[i], quorum.Config{Expect: 3})
		check(t, err)
		awaitText(text)
	}
	check(t, nodes[2].Close())
	awaitText("ready, 2 of 3 voters, 2 candidates.*Raft leader.*n3 west, missing")
	page.screenshot("live-page-quorum")
	check(t, nodes[1].Close())
	awaitText("no leader, 1 of 3 voters.*n2 north, missing")
}

// misplacedTexts lists the texts of the ring that are clipped or overlap, and whether the findings cover the figures.
const misplacedTexts = `(() => {
	const box = element => element.getBoundingClientRect(), ring = box(document.querySelector(".ring"));
	const overlap = (a, b) => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
	const isClipped = b => b.left < ring.left || b.right > ring.right || b.top < ring.top || b.bottom > ring.bottom;
	const texts = [...document.querySelectorAll(".label, .zone-name")];
	const covered = [...document.querySelectorAll("#figures dt")].filter(dt => overlap(box(dt), box(document.querySelector("#findings"))));
	return texts.filter(a => isClipped(box(a)) || texts.some(b => a !== b && (overlap(box(a), box(b)) || a.textContent === b.textContent)))
		.concat(covered).map(element => element.textContent).join();
})()`

func TestPageShowsLongNamesAFailedServiceAndALock(t *testing.T) {
	testenv.Long(t)
	for _, c := range []struct {
		name, format string
		count        int
	}{
		{"hosts", "ip-10-0-12-1%02d.eu-west-1.compute.internal", 12},
		{"pods", "checkout-service-production-7d9f8b6c5-xk%02dq", 20},
	} {
		t.Run(c.name, func(t *testing.T) {
			nodes := startNamed(t, c.count, c.format)
			for _, node := range nodes[:3] {
				group, err := quorum.Start(node, quorum.Config{Expect: 3})
				check(t, err)
				go func() {
					_ = group.Lead(t.Context(), "backup/<daily>", func(ctx context.Context, _ uint64) error { <-ctx.Done(); return nil })
				}()
			}
			server := httptest.NewServer(pageOf(nodes[0]))
			t.Cleanup(server.Close) // after the browser

			page := open(t, server.URL, 1366, 768, false)
			page.show("locks")
			page.awaitText("#rows", `^backup/<daily> \S+ .* held$`)
			page.show("cluster")
			check(t, nodes[4].UpdateServices(map[string]string{"http": "8080"}))
			check(t, nodes[4].SetServiceHealth("http", hearsay.HealthUnhealthy))
			check(t, nodes[6].Close())
			page.await(`document.querySelector(".badge.unhealthy") && /service http unhealthy/.test(document.querySelector("#changes").textContent)`)
			page.await(`document.querySelector(".node.dead") && document.querySelector("#findings p")`)
			page.settle()
			page.screenshot("long-" + c.name)
			if misplaced := page.evaluate(misplacedTexts); misplaced != "" {
				t.Errorf("these texts cannot be read: %v", misplaced)
			}
			check(t, nodes[4].SetServiceHealth("http", hearsay.HealthHealthy))
			page.await(`!document.querySelector(".badge.unhealthy") && /http no longer fails/.test(document.querySelector("#changes").textContent)`)
			page.require("a recovery has no warning sign",
				`[...document.querySelectorAll("#changes li:has(.solved)")].some(line => /no longer fails/.test(line.textContent))`)
		})
	}
}

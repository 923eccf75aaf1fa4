package sharded

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestNobodyAdvisesToGiveUpTheDataOfARunningMember(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, hide := range map[string]func(d *deployment, n *sim.Node){
		"it does not answer": func(d *deployment, n *sim.Node) {
			d.Cut(n, d.hosts[0])
		},
		"it lacks the service": func(d *deployment, n *sim.Node) {
			d.disks[n.ID()] = nil
			d.configure = func(c *Config) { c.Placement.Name, c.Placement.Filter = "other", placement.Role("none") }
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := deploy(t, setup{seed: testenv.Seed(1), nodes: 3}, plain)
			holder, keeper := d.hosts[0], d.hosts[2]
			forAll(d.hosts, (*sim.Node).Crash)
			d.disks["n0"], d.disks["n1"] = nil, nil
			forAll(d.hosts[:2], (*sim.Node).Start)
			d.run(0)
			hide(d, keeper)
			keeper.Start()
			d.run(30 * time.Second)
			_, refusal := d.do(http.MethodGet, holder, "k0", "")
			if all := d.describe() + d.log.String() + refusal; strings.Contains(all, "accept-loss") {
				t.Fatal(all)
			}
			d.expectFinding(kindDataMissing, "have not answered: n2")
			keeper.Crash()
			d.run(30 * time.Second)
			d.expectFinding(kindDataMissing, "accept-loss")
		})
	}
}

package placement_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestSimulatedWaitForTheQuorumIsNoLackOfOwners(t *testing.T) {
	var log strings.Builder
	c, err := sim.New(sim.Options{Nodes: 2, Seed: testenv.Seed(1), Log: &log, Main: func(n *sim.Node) error {
		group := startGroup(t, n, 3)
		if _, err := placement.Start(n, placement.Config{Name: "sound", Shards: 4, Quorum: group}); err != nil {
			return err
		}
		_, err := placement.Start(n, placement.Config{Name: "unstaffed", Shards: 4, Quorum: group, Filter: placement.Role("store")})
		return err
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	first := c.Node("n0")
	if err := c.Run(20 * time.Second); err != nil || findingOf(first, "quorum_forming") == "" {
		t.Fatalf("%v; the log is:\n%s", err, &log)
	}
	c.Add("n2")
	if err := c.Run(30 * time.Second); err != nil {
		t.Fatal(err)
	}
	warnings := strings.Count(log.String(), "finding=no_owner")
	if found := findingOf(first, "no_owner"); !strings.Contains(found, "unstaffed") || warnings != 3 {
		t.Errorf("the finding is %q, and there are %d warnings, want one from each member", found, warnings)
	}
}

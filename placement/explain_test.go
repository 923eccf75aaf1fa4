package placement_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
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

// findingOf returns the finding of a kind as text, or "".
func findingOf(n *sim.Node, kind string) string {
	all, _ := n.Findings()
	if i := slices.IndexFunc(all, func(f hearsay.Finding) bool { return f.Kind == kind }); i >= 0 {
		return all[i].String()
	}
	return ""
}

func TestPlacementWithoutOwnerIsExplained(t *testing.T) {
	var log strings.Builder
	roles := func(i int) hearsay.Config {
		if i < 2 {
			return hearsay.Config{}
		}
		return hearsay.Config{Roles: []string{"store"}}
	}
	config := placement.Config{Shards: 4, Filter: placement.Role("store")}
	h := startHolders(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1), Log: &log, Config: roles}, config, nil)
	const want = `n0: placement "" has no owner: no available member has opened it and passes the filter "role store"`
	if h.run(2 * time.Second); findingOf(h.Node("n0"), "no_owner") != "" {
		t.Error("there is a finding while the members start")
	}
	h.run(time.Minute)
	explained, found, lines := h.shards["n0"].Explain(), findingOf(h.Node("n0"), "no_owner"), strings.Count(log.String(), "finding=no_owner")
	if !strings.HasPrefix(explained, want) || found != explained || lines != 2 {
		t.Errorf("n0 says %q and finds %q; two members have logged %d lines", explained, found, lines)
	}
	h.Add("store")
	h.await(10*time.Second, "a member has the role", h.areAllHeld)
	if text := h.shards["n0"].Explain() + findingOf(h.Node("n0"), "no_owner"); text != "" {
		t.Errorf("with an owner: %q", text)
	}
	if h.shards["n0"].Close(); !strings.Contains(h.shards["n0"].Explain(), "closed") {
		t.Errorf("after Close: %q", h.shards["n0"].Explain())
	}
}

package placement_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

// findingOf returns the finding of a kind as text, or "".
func findingOf(n *sim.Node, kind string) string {
	all, _ := n.Findings()
	if i := slices.IndexFunc(all, func(f hearsay.Finding) bool { return f.Kind == kind }); i >= 0 {
		return all[i].String()
	}
	return ""
}

func TestSimulatedMissingMajorityIsExplained(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		var log strings.Builder
		h := startHolders(t, sim.Options{Nodes: 2, Seed: seed, Log: &log}, placement.Config{Shards: 4}, nil)
		h.await(10*time.Second, "start", h.areAllHeld)
		if h.run(10 * time.Second); h.shards["n1"].Explain() != "" || strings.Contains(log.String(), "majority") {
			t.Fatalf("a healthy member says %q, and logs\n%s", h.shards["n1"].Explain(), &log)
		}
		h.Node("n0").Crash()
		if h.run(2 * time.Second); !strings.Contains(h.shards["n1"].Explain(), "hearsay doctor") {
			t.Errorf("before the verdict: %q", h.shards["n1"].Explain())
		}
		h.Add("replacement")
		for _, wait := range []time.Duration{time.Minute, 11 * time.Minute} { // then the death has expired for a new member
			h.run(wait)
			for _, id := range []string{"n1", "replacement"} {
				want := id + ": has no majority without the dead members n0; start them, or repair the network; only if they are down, run on that node: hearsay forget n0"
				explained, found, lines := h.shards[id].Explain(), findingOf(h.Node(id), "no_majority"), strings.Count(log.String(), want)
				if h.held() > 0 || explained != want || found != want || lines != 1 {
					t.Errorf("%d shards are held; %s says %q, finds %q, and has logged that %d times", h.held(), id, explained, found, lines)
				}
			}
		}
		if allocs := testing.AllocsPerRun(10, func() { _ = h.shards["n1"].Explain() }); allocs > 0 {
			t.Errorf("an explanation allocates %v times", allocs)
		}
		h.Node("n0").Start()
		h.await(time.Minute, "the member is back", h.areAllHeld)
		h.run(10 * time.Second)
		if text := h.shards["n1"].Explain() + findingOf(h.Node("n1"), "no_majority"); text != "" || !strings.Contains(log.String(), "has a majority again") {
			t.Errorf("with a majority: %q", text)
		}
	})
}

func TestOnlyMembersThatHoldMissAMajority(t *testing.T) {
	var log strings.Builder
	c, err := sim.New(sim.Options{Nodes: 4, Seed: testenv.Seed(1), Log: &log, Main: func(n *sim.Node) error {
		_, err := placement.Start(n, placement.Config{Shards: 4})
		return err
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.At(10*time.Second, func() { c.Split(c.Nodes()[:2]) })
	if err := c.Run(time.Minute); err != nil || findingOf(c.Node("n3"), "no_majority") != "" || strings.Contains(log.String(), "no_majority") {
		t.Errorf("%v; the finding is %q", err, findingOf(c.Node("n3"), "no_majority"))
	}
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

func TestSimulatedMajorityTimeoutEndsTheWait(t *testing.T) {
	testenv.Long(t)
	const timeout = time.Minute
	for _, c := range []struct {
		name                  string
		nodes, crashed, added int
		isRestart             bool
	}{
		{"one of two is replaced", 2, 1, 1, false}, {"two of three are replaced", 3, 2, 2, false}, {"two of four", 4, 2, 0, false},
		{"two of five restart", 5, 5, 0, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
				var log strings.Builder
				options := sim.Options{Nodes: c.nodes, SeedNodes: c.nodes, Seed: seed, Log: &log, Config: withStateFile}
				h := startHolders(t, options, placement.Config{Shards: 16, MajorityTimeout: timeout}, nil)
				h.run(20 * time.Second)
				for _, n := range h.Nodes()[:c.crashed] {
					n.Crash()
				}
				for i := range c.added {
					h.Add(fmt.Sprint("new", i))
				}
				if c.isRestart {
					h.Node("n0").Start()
					h.Node("n1").Start()
				}
				h.run(3 * time.Second)
				if h.Until(func() bool { return h.held() > 0 }, timeout-3*time.Second) == nil {
					t.Fatal("a shard is held before the timeout")
				}
				h.await(30*time.Second, "after the timeout", h.areAllHeld) // a lone survivor needs 15 periods for its verdicts
				if !strings.Contains(log.String(), "MajorityTimeout has expired") {
					t.Error("the log has no warning")
				}
				h.Add("later") // it knows the age of the deaths, or other members vouch for it
				h.await(15*time.Second, "a later member", func() bool { return h.areAllHeld() && h.held("later") > 0 })
				h.run(15 * time.Minute)
				h.await(time.Second, "after the deaths have expired for new members", h.areAllHeld)
			})
		})
	}
}

func withStateFile(int) hearsay.Config { return hearsay.Config{StateFile: "state"} }

// The rule of startHolders finds the second holder, which is the price of the setting.
func TestSimulatedMajorityTimeoutCostsTwoHoldersOnlyInALongerSplit(t *testing.T) {
	testenv.Slow(t)
	const timeout = 30 * time.Second
	sim.Seeds(t, 5, func(t *testing.T, seed uint64) {
		h := startHolders(t, sim.Options{Nodes: 5, Seed: seed}, placement.Config{Shards: 16, MajorityTimeout: timeout}, nil)
		h.run(20 * time.Second)
		for range 3 {
			h.Split(h.Nodes()[:2])
			h.run(timeout)
			h.Heal()
			h.await(10*time.Minute, "after the split", func() bool { return h.Agreed() && h.areAllHeld() })
			h.run(20 * time.Second)
		}
		h.Split(h.Nodes()[:2])
		if err := h.Run(2 * timeout); err == nil || !strings.Contains(err.Error(), "one holder") {
			t.Errorf("in a longer split: %v", err)
		}
	})
}

// Three of seven members have been dead for longer than the timeout. Then the other four split, and lose the majority.
func TestSimulatedMajorityTimeoutCountsFromTheLatestDeath(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 20, func(t *testing.T, seed uint64) {
		h := startHolders(t, sim.Options{Nodes: 7, Seed: seed}, placement.Config{Shards: 16, MajorityTimeout: time.Minute}, nil)
		h.run(20 * time.Second)
		for _, n := range h.Nodes()[4:] {
			n.Crash()
		}
		h.run(2 * time.Minute)
		h.Split(h.Nodes()[:1+seed%2])
		if h.run(5 * time.Second); h.Until(func() bool { return h.held() > 0 }, 55*time.Second) == nil {
			t.Error("a shard is held before the timeout")
		}
	})
}

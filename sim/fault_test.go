package sim_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestCrashedNodeIsDeadUntilItRestarts(t *testing.T) {
	c := start(t, sim.Options{Nodes: 5, Seed: testenv.Seed(1)})
	n := c.Node("n2")
	before, last := n.Generation(), n.View()
	n.Crash()
	n.Crash() // has no effect on a stopped node
	if n.Running() || n.Generation() != 0 || n.Joined() || n.View() != last {
		t.Errorf("after the crash: running %v, generation %v, joined %v", n.Running(), n.Generation(), n.Joined())
	}
	until(t, c, func() bool { return c.Agreed() }, 15*time.Second)
	if got := statusAt(c.Node("n0"), "n2"); got != hearsay.StatusDead {
		t.Errorf("the status is %v", got)
	}
	n.Start()
	n.Start() // has no effect on a running node
	until(t, c, func() bool { return c.Agreed() }, 15*time.Second)
	if n.Generation() <= before {
		t.Errorf("generation %v after %v", n.Generation(), before)
	}
}

// With a single node, no other member remembers the generation.
func TestStateFileKeepsGenerationCounter(t *testing.T) {
	for _, file := range []string{"", "any"} {
		c := start(t, sim.Options{Nodes: 1, Seed: testenv.Seed(0), Config: func(int) hearsay.Config { return hearsay.Config{StateFile: file} }})
		n := c.Node("n0")
		before := n.Generation() >> 32
		n.Restart()
		run(t, c, time.Second)
		if isKept := n.Generation()>>32 > before; isKept != (file != "") {
			t.Errorf("with StateFile %q: counter %d after %d", file, n.Generation()>>32, before)
		}
	}
}

func TestPausedNodeLeavesOnce(t *testing.T) {
	c := newCluster(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)})
	n := c.Node("n1")
	n.Pause(5 * time.Second)
	run(t, c, time.Second)
	n.Leave()
	run(t, c, time.Second)
	n.Leave() // has no effect on a leaving node
	until(t, c, func() bool { return !n.Running() }, 10*time.Second)
}

func TestLeavingNodeIsRemovedAndNeverDead(t *testing.T) {
	c := start(t, sim.Options{Nodes: 4, Seed: testenv.Seed(9)})
	c.Always("n3 is never suspect or dead", func() error {
		if got := statusAt(c.Node("n0"), "n3"); got == hearsay.StatusDead || got == hearsay.StatusSuspect {
			return fmt.Errorf("the status is %v", got)
		}
		return nil
	})
	c.Node("n3").Leave()
	until(t, c, func() bool { return !c.Node("n3").Running() && c.Agreed() }, 5*time.Second)
	if got := statusAt(c.Node("n0"), "n3"); got != hearsay.StatusRemoved {
		t.Errorf("the status is %v", got)
	}
}

func TestEachSideOfSplitConverges(t *testing.T) {
	c := start(t, sim.Options{Nodes: 7, Seed: testenv.Seed(4)})
	nodes := c.Nodes()
	left, right, rest := nodes[:3], nodes[3:5], nodes[5:]
	c.Split(left, right)
	if c.Agreed(left...) {
		t.Error("a side agrees at once, before its nodes can have detected the split")
	}
	until(t, c, func() bool { return c.Agreed(left...) && c.Agreed(right...) && c.Agreed(rest...) }, time.Minute)
	c.Split(left) // replaces the first split: all others are one side
	until(t, c, func() bool { return c.Agreed(left...) && c.Agreed(nodes[3:]...) }, time.Minute)
	c.Heal()
	until(t, c, func() bool { return c.Agreed() }, time.Minute)
}

// version returns the application version of a member, as a node sees it.
func version(n *sim.Node, member string) string {
	if m, ok := n.Metadata().Of(member); ok {
		return m.Version
	}
	return ""
}

func TestCutStopsOneDirectionOnly(t *testing.T) {
	c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(6)})
	a, b := c.Nodes()[0], c.Nodes()[1]
	// lost reports whether updates of a and b do not arrive.
	lost := func() (fromA, fromB bool) {
		versions := [2]string{fmt.Sprint("a", c.Now()), fmt.Sprint("b", c.Now())}
		for i, n := range c.Nodes() {
			if err := n.Metadata().SetVersion(versions[i]); err != nil {
				t.Fatal(err)
			}
		}
		run(t, c, 2*time.Second)
		return version(b, "n0") != versions[0], version(a, "n1") != versions[1]
	}
	expect := func(when string, fromA, fromB bool) {
		t.Helper()
		if gotA, gotB := lost(); gotA != fromA || gotB != fromB {
			t.Errorf("%s: updates of a are lost: %v; updates of b: %v", when, gotA, gotB)
		}
	}
	expect("at the beginning", false, false)
	c.Cut(a, b)
	expect("cut", true, false)
	c.Restore(a, b)
	run(t, c, 10*time.Second)
	expect("restored", false, false)
	c.Cut(nil, a)
	expect("cut from all nodes", false, true)
	c.Heal()
	run(t, c, 10*time.Second)
	expect("healed", false, false)
}

func TestSetLinkChangesLatencyAndLoss(t *testing.T) {
	c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(6)})
	a, b := c.Nodes()[0], c.Nodes()[1]
	// delay returns the time that an update of a takes to b.
	delay := func() time.Duration {
		update, from := fmt.Sprint(c.Now()), c.Now()
		if err := a.Metadata().SetVersion(update); err != nil {
			t.Fatal(err)
		}
		until(t, c, func() bool { return version(b, "n0") == update }, time.Hour)
		return c.Now() - from
	}
	if took := delay(); took > 20*time.Millisecond {
		t.Errorf("the delay in a local network is %v", took)
	}
	c.SetLink(a, b, sim.Link{Latency: 300 * time.Millisecond})
	if took := delay(); took < 300*time.Millisecond || took > 320*time.Millisecond {
		t.Errorf("the delay over a link of 300 ms is %v", took)
	}
	c.SetLink(a, nil, sim.Link{Loss: 1}) // the link from a to b has precedence
	delay()
	c.Heal()
	if took := delay(); took > 20*time.Millisecond {
		t.Errorf("the delay after Heal is %v", took)
	}
	c.SetLink(nil, nil, sim.Link{Loss: 1})
	until(t, c, func() bool { return a.Isolated() && b.Isolated() }, time.Minute)
	c.Heal()
	until(t, c, func() bool { return c.Agreed() && !a.Isolated() }, time.Minute)
}

func TestOnlySmallerSideOfASplitLosesTheMajority(t *testing.T) {
	testenv.Slow(t)
	events := map[string][]hearsay.MajorityLost{} // by node ID
	follow := func(n *sim.Node) error {
		onEvent(n, func(event hearsay.Event) {
			if e, ok := event.(hearsay.MajorityLost); ok {
				events[n.ID()] = append(events[n.ID()], e)
			}
		})
		return nil
	}
	c := start(t, sim.Options{Nodes: 20, Seed: testenv.Seed(12), Main: follow})
	small := c.Nodes()[:7]
	c.Split(small)
	until(t, c, func() bool { return len(events) == len(small) }, 30*time.Second)
	run(t, c, 20*time.Minute)
	c.Heal()
	until(t, c, func() bool { return c.Agreed() }, 2*time.Minute)
	for _, n := range c.Nodes() {
		got := events[n.ID()]
		switch isSmall := n.Index() < len(small); {
		case isSmall && (len(got) != 2 || got[0].Recovered || got[0].Known != 20 || !got[1].Recovered):
			t.Errorf("%v, on the smaller side, has published %+v", n, got)
		case !isSmall && len(got) > 0:
			t.Errorf("%v, on the larger side, has published %+v", n, got)
		}
	}
}

func TestPausedNodeStopsAndBlockedNodeOnlyRunsTimers(t *testing.T) {
	c := start(t, sim.Options{Nodes: 4, Seed: testenv.Seed(8)})
	n, ticks := c.Node("n1"), 0
	n.Every(100*time.Millisecond, func() { ticks++ })
	during := func(d time.Duration) (ticked int, sent uint64) {
		beforeTicks := ticks
		before, _ := n.Sent()
		run(t, c, d)
		after, _ := n.Sent()
		return ticks - beforeTicks, after - before
	}
	if ticked, sent := during(2 * time.Second); ticked < 19 || sent == 0 {
		t.Errorf("%d ticks and %d envelopes", ticked, sent)
	}
	n.Pause(2 * time.Second)
	if ticked, sent := during(2*time.Second - time.Nanosecond); ticked != 0 || sent != 0 {
		t.Errorf("paused: %d ticks and %d envelopes", ticked, sent)
	}
	if ticked, sent := during(time.Millisecond); ticked != 1 || sent == 0 {
		t.Errorf("after the pause: %d ticks and %d envelopes", ticked, sent)
	}
	n.Block()
	if ticked, sent := during(2 * time.Second); ticked < 19 || sent != 0 {
		t.Errorf("blocked: %d ticks and %d envelopes", ticked, sent)
	}
	n.Unblock()
	if ticked, sent := during(time.Second); ticked < 9 || sent == 0 {
		t.Errorf("unblocked: %d ticks and %d envelopes", ticked, sent)
	}
	until(t, c, func() bool { return c.Agreed() }, time.Minute)
}

func TestInvalidCallsEndRun(t *testing.T) {
	for want, call := range map[string]func(c *sim.Cluster){
		"side 1: n0 is named twice": func(c *sim.Cluster) { c.Split(c.Nodes()[:1], c.Nodes()) },
		"n1 is a node of another": func(c *sim.Cluster) {
			other, _ := sim.New(sim.Options{Nodes: 2})
			c.Cut(c.Node("n0"), other.Node("n1"))
		},
		"Loss = 2: give a probability": func(c *sim.Cluster) { c.SetLink(nil, nil, sim.Link{Loss: 2}) },
		"pause n1 for -1s":             func(c *sim.Cluster) { c.Node("n1").Pause(-time.Second) },
		"Run(-1s): give 0 or more":     func(c *sim.Cluster) { _ = c.Run(-time.Second) },
		"Until(…, 0s): give a":         func(c *sim.Cluster) { _ = c.Until(func() bool { return true }, 0) },
		"Run, Until or Check was":      func(c *sim.Cluster) { c.At(time.Second, func() { _ = c.Run(1) }) },
		"sim: Every(0s): give an":      func(c *sim.Cluster) { c.At(time.Second, func() { c.Node("n0").Every(0, nil) }) },
		"Config(2): NodeID is set":     func(c *sim.Cluster) { c.Add("n2") },
		"nil pointer dereference":      func(c *sim.Cluster) { c.At(0, func() { c.Node("n9").Crash() }) },
		"Main of n1: second start":     func(c *sim.Cluster) { c.Node("n1").Restart() },
	} {
		starts := map[string]int{}
		c, err := sim.New(sim.Options{
			Nodes: 2, Seed: testenv.Seed(77),
			Config: func(node int) hearsay.Config { return hearsay.Config{NodeID: strings.Repeat("x", max(0, node-1))} },
			Main: func(n *sim.Node) error {
				if starts[n.ID()]++; starts[n.ID()] > 1 {
					return errors.New("second start")
				}
				return nil
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		call(c)
		err = c.Run(2 * time.Second)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Run returns %v, want %q", err, want)
		}
		if again := c.Run(time.Second); again != err || c.Check() != err {
			t.Errorf("the run continues after its end: %v after %v", again, err)
		}
	}
}

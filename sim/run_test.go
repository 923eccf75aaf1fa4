package sim_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestUntilReturnsAsSoonAsConditionHolds(t *testing.T) {
	seed := testenv.Seed(21)
	c := start(t, sim.Options{Nodes: 3, Seed: seed})
	from := c.Now()
	until(t, c, func() bool { return true }, time.Hour)
	if c.Now() != from {
		t.Errorf("Until took %v for a condition that held already", c.Now()-from)
	}
	done := false
	c.At(from+1500*time.Millisecond, func() { done = true })
	until(t, c, func() bool { return done }, time.Hour)
	if got := c.Now() - from; got != 1500*time.Millisecond {
		t.Errorf("Until took %v for a condition that holds after 1.5 s", got)
	}
	// Without running nodes, only the time can meet a condition.
	for _, n := range c.Nodes() {
		n.Crash()
	}
	end := c.Now() + time.Hour
	until(t, c, func() bool { return c.Now() >= end }, time.Hour)
	for _, n := range c.Nodes() {
		n.Start()
	}
	err := c.Until(func() bool { return false }, 10*time.Second)
	if !errors.Is(err, sim.ErrConditionNotMet) {
		t.Fatal(err)
	}
	for _, want := range []string{fmt.Sprint("seed ", seed), "within 10s", "n0 n1 n2 see n0 n1 n2"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q lacks %q", err, want)
		}
	}
	run(t, c, time.Second) // the run can continue
}

func TestTimeStopsAtItsMaximum(t *testing.T) {
	c := start(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)})
	c.Node("n0").Crash()
	for range 2 {
		before := c.Now()
		run(t, c, math.MaxInt64)
		if c.Now() < before || c.Now() < 290*365*24*time.Hour {
			t.Errorf("the time is %[2]v after %[1]v", before, c.Now())
		}
	}
}

func TestErrorOfUntilListsFewViews(t *testing.T) {
	testenv.Slow(t)
	c := start(t, sim.Options{Nodes: 40, Seed: testenv.Seed(1), Converged: true})
	for _, n := range c.Nodes()[:9] {
		c.Cut(nil, n)
	}
	err := c.Until(func() bool { return false }, time.Minute)
	for _, want := range []string{": n09 n10 ", "and 19 more see n09 n10 ", "; n00 see n00; ", "; and 4 more views"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q lacks %q", err, want)
		}
	}
	if len(err.Error()) > 3000 {
		t.Errorf("the error has %d bytes", len(err.Error()))
	}
}

func TestBrokenRuleEndsRunWithItsSeed(t *testing.T) {
	seed := testenv.Seed(31)
	c := start(t, sim.Options{Nodes: 3, Seed: seed})
	crashed, missing := c.Now()+time.Second, errors.New("n2 is missing")
	c.At(crashed, func() { c.Node("n2").Crash() })
	calls := 0
	c.Always("three nodes run", func() error {
		if calls++; !c.Node("n2").Running() {
			return missing
		}
		return nil
	})
	if calls != 1 {
		t.Errorf("Always called the new rule %d times", calls)
	}
	err := c.Run(time.Minute)
	failure, ok := errors.AsType[*sim.Failure](err)
	if !ok || !errors.Is(err, missing) {
		t.Fatalf("Run returns %v", err)
	}
	if failure.Seed != seed || failure.Rule != "three nodes run" || failure.At != crashed || c.Now() != crashed {
		t.Errorf("the failure is %+v, at %v", failure, c.Now())
	}
	if want := fmt.Sprintf("sim: seed %d: after %v: three nodes run: n2 is missing\n", seed, crashed); !strings.HasPrefix(err.Error(), want) {
		t.Errorf("the error is %q, want %q", err, want)
	}
	if c.Until(func() bool { return true }, time.Second) != err || c.Check() != err {
		t.Error("the run continues after a failure")
	}
}

func TestPanicOfServiceIsFailure(t *testing.T) {
	c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(3)})
	c.Node("n1").After(time.Second, func() { panic("ouch") })
	err := c.Run(time.Minute)
	failure, ok := errors.AsType[*sim.Failure](err)
	if !ok || failure.Rule != "panic" || !strings.Contains(err.Error(), "ouch") || !strings.Contains(err.Error(), "run_test.go") {
		t.Errorf("Run returns %v", err)
	}
}

// A false death ends the run, unless a fault may have caused it. The latency of the last
// cluster is such a fault.
func TestFalseDeathsNeedFault(t *testing.T) {
	testenv.Slow(t)
	for _, n := range []int{2, 33} {
		c := start(t, sim.Options{Nodes: n, Seed: testenv.Seed(1)})
		run(t, c, 2*time.Minute)
		if err := c.Check(); err != nil {
			t.Error(err)
		}
	}
	c := start(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Link: sim.Link{Latency: 20 * time.Second}, Converged: true})
	until(t, c, func() bool { return !c.Agreed() }, time.Hour)
}

func TestRandomNumbersDependOnSeedOnly(t *testing.T) {
	draw := func(seed uint64) (text string) {
		c := start(t, sim.Options{Nodes: 2, Seed: seed})
		n := c.Node("n1")
		text = fmt.Sprint(c.Rand().Uint64(), c.Rand().Uint64(), n.Rand().Uint64(), n.Rand().Uint64())
		n.Restart()
		return text + fmt.Sprint(" ", n.Rand().Uint64())
	}
	seed := testenv.Seed(1)
	a, b, c := draw(seed), draw(seed), draw(seed+1)
	if a != b || a == c {
		t.Errorf("one seed gives %s and %s, and the next one %s", a, b, c)
	}
	words := strings.Fields(a)
	for i, word := range words {
		for _, other := range words[:i] {
			if word == other {
				t.Errorf("a number was drawn twice: %s", a)
			}
		}
	}
}

// onEvent handles each event in a function of the node.
func onEvent(n *sim.Node, handle func(hearsay.Event)) {
	n.Go(func() {
		for event := range n.Events(context.Background(), 0) {
			handle(event)
		}
	})
}

func TestViewBuiltFromEventsEqualsView(t *testing.T) {
	built := map[*sim.Node]*hearsay.ViewBuilder{}
	main := func(n *sim.Node) error {
		var b hearsay.ViewBuilder
		built[n] = &b
		onEvent(n, func(e hearsay.Event) {
			if e, ok := e.(hearsay.TopologyUpdated); ok {
				b.Apply(e)
			}
		})
		return nil
	}
	c := start(t, sim.Options{Nodes: 5, Seed: testenv.Seed(3), Main: main})
	c.Always("views equal those built from events", func() error {
		for _, n := range c.Nodes() {
			if view := built[n].View(); n.Running() && (view == nil || !view.Equal(n.View())) {
				return fmt.Errorf("the view of %v is %v, but its events give %v", n, n.View(), view)
			}
		}
		return nil
	})
	c.Node("n1").Restart()
	c.Split(c.Nodes()[:2])
	run(t, c, 30*time.Second)
	c.Heal()
	until(t, c, func() bool { return c.Agreed() }, 2*time.Minute)
}

func TestTimersAndHandlersEndWithProcess(t *testing.T) {
	c := start(t, sim.Options{Nodes: 3, Seed: testenv.Seed(3)})
	n := c.Node("n1")
	var log []string
	note := func(what string) func() { return func() { log = append(log, what) } }
	n.After(time.Second, note("after"))
	n.After(time.Second, note("stopped"))()
	stop := n.Every(time.Second, note("every"))
	n.After(2500*time.Millisecond, func() { stop() })
	n.After(5*time.Second, note("after the crash"))
	onEvent(n, func(hearsay.Event) {
		if !n.Running() {
			t.Error("a handler runs after the end of the process")
		}
	})
	onEvent(n, func(e hearsay.Event) { n.Crash() }) // with the first event
	onEvent(c.Node("n2"), func(e hearsay.Event) {
		if e, ok := e.(hearsay.MemberStatusChanged); ok {
			log = append(log, fmt.Sprint("n1 is ", e.Member.Status))
		}
	})
	run(t, c, 0)
	if n.Running() {
		t.Fatal("the handler did not get the first event")
	}
	n.After(time.Second, note("on a stopped node"))
	n.Every(time.Second, note("on a stopped node"))
	onEvent(n, func(hearsay.Event) { t.Error("a stopped node has events") })
	run(t, c, 10*time.Second)
	if want := "[n1 is suspect n1 is dead]"; fmt.Sprint(log) != want {
		t.Errorf("got %v, want %s", log, want)
	}
	n.Start()
	n.After(time.Second, note("after"))
	stop = n.Every(time.Second, note("every"))
	n.After(2500*time.Millisecond, func() { stop() })
	log = nil
	run(t, c, 700*time.Millisecond)
	log = nil
	run(t, c, 10*time.Second)
	if want := "[after every every]"; fmt.Sprint(log) != want {
		t.Errorf("got %v, want %s", log, want)
	}
}

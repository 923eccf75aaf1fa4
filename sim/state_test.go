package sim_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	limiterv1 "github.com/hearsay-gossip/hearsay/examples/limiter/gen/limiter/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/state"
)

// open opens a replica of a user's schema on a node.
func open(t *testing.T, n *sim.Node) *limiterv1.DemandReplica {
	t.Helper()
	r, err := hearsay.Attach(n, limiterv1.NewDemandReplica())
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// onChange handles each change of a replica in a function of the node.
func onChange(n *sim.Node, r *limiterv1.DemandReplica, handle func(limiterv1.DemandChange)) {
	n.Go(func() {
		for change := range r.Changes(context.Background()) {
			handle(change)
		}
	})
}

// rate returns the rate that a member has published, as a replica shows it.
func rate(r *limiterv1.DemandReplica, member string) uint32 {
	if d, ok := r.Of(member); ok {
		return d.Rate
	}
	return 0
}

func TestReplicaValuesReachAllMembers(t *testing.T) {
	c := start(t, sim.Options{Nodes: 4, Seed: testenv.Seed(2)})
	first := open(t, c.Node("n0"))
	if err := first.SetRate(7); err != nil {
		t.Fatal(err)
	}
	if rate(first, "n0") != 7 {
		t.Error("the writer does not see its own value at once")
	}
	run(t, c, time.Second)
	unopened := limiterv1.NewDemandReplica() // written before Attach
	if err := unopened.SetRate(9); err != nil {
		t.Fatal(err)
	}
	second, err := hearsay.Attach(c.Node("n1"), unopened)
	if err != nil {
		t.Fatal(err)
	}
	if second.Own().Rate != 9 {
		t.Error("a replica lacks its own value right after Attach")
	}
	if rate(second, "n0") != 7 {
		t.Error("a replica that is opened later lacks the earlier value")
	}
	late := c.Add("late")
	third := open(t, late)
	until(t, c, func() bool { return rate(first, "n1") == 9 && rate(third, "n0") == 7 && rate(third, "n1") == 9 }, 5*time.Second)
	if _, err := hearsay.Attach(late, limiterv1.NewDemandReplica()); !errors.Is(err, hearsay.ErrOpen) {
		t.Errorf("the second Attach returns %v", err)
	}
}

func TestReplicaIsClosedAfterCrash(t *testing.T) {
	c := start(t, sim.Options{Nodes: 3, Seed: testenv.Seed(2)})
	n, other := c.Node("n1"), open(t, c.Node("n0"))
	old := open(t, n)
	if err := errors.Join(old.SetRate(3), other.SetRate(1)); err != nil {
		t.Fatal(err)
	}
	until(t, c, func() bool { return rate(other, "n1") == 3 && rate(old, "n0") == 1 }, 5*time.Second)
	metadata := n.Metadata()
	n.Crash()
	expectClosed := func(when string) {
		t.Helper()
		if err := old.SetRate(4); !errors.Is(err, hearsay.ErrClosed) {
			t.Errorf("%s: SetRate returns %v", when, err)
		}
		if err := metadata.SetVersion("4"); !errors.Is(err, hearsay.ErrClosed) {
			t.Errorf("%s: SetVersion returns %v", when, err)
		}
		if rate(old, "n0") != 1 {
			t.Errorf("%s: the last values are not readable", when)
		}
	}
	expectClosed("after the crash")
	if _, err := hearsay.Attach(n, limiterv1.NewDemandReplica()); !errors.Is(err, hearsay.ErrClosed) {
		t.Errorf("Attach on a stopped node returns %v", err)
	}
	if err := n.SetHealth(hearsay.HealthHealthy); !errors.Is(err, hearsay.ErrClosed) {
		t.Errorf("SetHealth on a stopped node returns %v", err)
	}
	// The schema hides the values of dead members.
	until(t, c, func() bool { return rate(other, "n1") == 0 }, 15*time.Second)
	n.Start()
	expectClosed("after the restart")
	until(t, c, func() bool { return c.Agreed() }, 15*time.Second)
	next := open(t, n)
	if _, known := next.Of("n1"); known || rate(next, "n0") != 1 {
		t.Errorf("after the restart the node has an own value: %v, and the rate of n0 is %d", known, rate(next, "n0"))
	}
	if err := next.SetRate(5); err != nil {
		t.Fatal(err)
	}
	until(t, c, func() bool { return rate(other, "n1") == 5 }, 5*time.Second)
}

// followsView returns an error if the node's replica of the metadata yields a member in
// All that is not live in the node's view, or a member in Gone that is not gone.
func followsView(n *sim.Node) error {
	for id := range n.Metadata().All() {
		if m, _ := n.View().Get(id); !m.Status.Live() && id != n.ID() {
			return fmt.Errorf("%v: All yields %s, which is %v", n, id, m.Status)
		}
	}
	for id := range n.Metadata().Gone() {
		if m, _ := n.View().Get(id); !m.Status.IsGone() {
			return fmt.Errorf("%v: Gone yields %s, which is %v", n, id, m.Status)
		}
	}
	return nil
}

func TestAllYieldsNoDeadMemberAndYieldsItAfterItsReturn(t *testing.T) {
	c := start(t, sim.Options{Nodes: 5, Seed: testenv.Seed(3), Config: func(node int) hearsay.Config {
		return hearsay.Config{AppVersion: fmt.Sprint(node)}
	}})
	n, other := c.Node("n4"), c.Node("n0")
	c.Always("All follows the view", func() error {
		for _, n := range c.Nodes() {
			if err := followsView(n); err != nil {
				return err
			}
		}
		return nil
	})
	onEvent(other, func(event hearsay.Event) {
		if e, ok := event.(hearsay.MemberStatusChanged); ok && e.Member.Status.IsGone() {
			if gone := maps.Collect(other.Metadata().Gone()); gone[e.Member.ID] == nil {
				t.Errorf("at the event of its death, Gone does not yield %s", e.Member.ID)
			}
		}
	})
	isIn := func(members iter.Seq2[string, *hearsay.Metadata]) func() bool {
		return func() bool {
			m := maps.Collect(members)["n4"]
			return m != nil && m.Version == "4"
		}
	}
	isLive, isGone := isIn(other.Metadata().All()), isIn(other.Metadata().Gone())
	for _, fault := range []struct {
		name       string
		begin, end func()
	}{
		{"crash", n.Crash, n.Start},
		{"split", func() { c.Split([]*sim.Node{n}) }, c.Heal},
		{"leave", n.Leave, n.Start},
	} {
		until(t, c, isLive, time.Minute)
		fault.begin()
		until(t, c, isGone, time.Minute)
		if isLive() {
			t.Errorf("%s: All and Gone yield the same member", fault.name)
		}
		fault.end()
	}
	until(t, c, isLive, time.Minute)
}

func TestConfiguredMetadataIsPublishedAfterEachStart(t *testing.T) {
	c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(2), Config: func(node int) hearsay.Config {
		return hearsay.Config{Roles: []string{fmt.Sprint("role", node)}, Labels: map[string]string{"k": "v"}, AppVersion: "1"}
	}})
	n, other := c.Node("n1"), c.Node("n0")
	hasVersion := func(version string) func() bool {
		return func() bool {
			m, ok := other.Metadata().Of("n1")
			return ok && len(m.Roles) == 1 && m.Roles[0] == "role1" && m.Labels["k"] == "v" && m.Version == version
		}
	}
	until(t, c, hasVersion("1"), 5*time.Second)
	if err := n.Metadata().SetVersion("2"); err != nil {
		t.Fatal(err)
	}
	until(t, c, hasVersion("2"), 5*time.Second)
	n.Restart()
	until(t, c, hasVersion("1"), 15*time.Second)
	if err := n.SetHealth(hearsay.HealthDegraded); err != nil {
		t.Fatal(err)
	}
	until(t, c, func() bool { m, _ := other.View().Get("n1"); return m.Health == hearsay.HealthDegraded }, 5*time.Second)
}

// State that exceeds a datagram still arrives. A write that exceeds the budget has no
// effect.
func TestStateBudgetLimitsWrites(t *testing.T) {
	c := start(t, sim.Options{Nodes: 3, Seed: testenv.Seed(2), Config: func(int) hearsay.Config { return hearsay.Config{StateBudget: 200_000} }})
	large := strings.Repeat("x", 150_000)
	n := c.Node("n0")
	if err := n.Metadata().SetLabelsEntry("large", large); err != nil {
		t.Fatal(err)
	}
	if err := n.Metadata().SetLabelsEntry("more", large); !errors.Is(err, state.ErrBudget) {
		t.Errorf("a write beyond the budget returns %v", err)
	}
	until(t, c, func() bool {
		m, ok := c.Node("n2").Metadata().Of("n0")
		return ok && m.Labels["large"] == large && m.Labels["more"] == ""
	}, time.Minute)
	if err := c.Check(); err != nil {
		t.Error(err)
	}
}

func TestStateOfBothSidesIsMergedAfterSplit(t *testing.T) {
	c := start(t, sim.Options{Nodes: 6, Seed: testenv.Seed(5)})
	demands := map[*sim.Node]*limiterv1.DemandReplica{}
	for _, n := range c.Nodes() {
		demands[n] = open(t, n)
	}
	c.Split(c.Nodes()[:3])
	run(t, c, 30*time.Second)
	for i, n := range c.Nodes() {
		if err := demands[n].SetRate(uint32(i + 1)); err != nil {
			t.Fatal(err)
		}
	}
	run(t, c, 10*time.Second)
	if rate(demands[c.Node("n0")], "n5") != 0 || rate(demands[c.Node("n0")], "n1") != 2 {
		t.Error("a value crossed the split, or did not reach its own side")
	}
	c.Heal()
	until(t, c, func() bool {
		for _, n := range c.Nodes() {
			for i, of := range c.Nodes() {
				if rate(demands[n], of.ID()) != uint32(i+1) {
					return false
				}
			}
		}
		return true
	}, time.Minute)
}

func TestOnChangeReportsLatestValues(t *testing.T) {
	c := start(t, sim.Options{Nodes: 3, Seed: testenv.Seed(2)})
	n, writer := c.Node("n0"), open(t, c.Node("n1"))
	if err := writer.SetRate(1); err != nil {
		t.Fatal(err)
	}
	run(t, c, time.Second)
	var changes []string
	note := func(prefix string) func(limiterv1.DemandChange) {
		return func(ch limiterv1.DemandChange) {
			changes = append(changes, fmt.Sprint(prefix, ch.Member, " ", ch.Value.Rate, " ", ch.Deleted))
		}
	}
	expect := func(want string) {
		t.Helper()
		if got := strings.Join(changes, ", "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		changes = nil
	}
	demands := open(t, n)
	onChange(n, demands, note(""))
	run(t, c, 0)
	expect("n1 1 false") // the existing value
	for rate := range uint32(3) {
		if err := writer.SetRate(rate + 5); err != nil {
			t.Fatal(err)
		}
	}
	run(t, c, time.Second)
	expect("n1 7 false") // only the latest value
	if err := demands.SetRate(9); err != nil {
		t.Fatal(err)
	}
	run(t, c, 0)
	expect("n0 9 false") // the node's own value
	c.Node("n1").Crash()
	run(t, c, 20*time.Second)
	expect("n1 0 true") // the schema hides the values of dead members
	onChange(n, demands, note("second: "))
	n.Crash()
	run(t, c, time.Second)
	onChange(n, demands, note("third: "))
	run(t, c, time.Second)
	expect("")
}

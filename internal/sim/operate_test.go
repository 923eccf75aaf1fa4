package sim

import (
	"errors"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/state"
)

func TestObserverIsNoMember(t *testing.T) {
	c, _, err := run(t, Options{Nodes: 6, Observers: 2, Seed: testenv.Seed(3)}, 20*time.Second, func(c *Cluster) {
		c.At(10*time.Second, do(func(c *Cluster) error { c.Nodes()[5].Crash(); return nil }))
	})
	if err != nil {
		t.Fatal(err)
	}
	if c.Running() != 5 || c.Members() != 4 || !c.Monitor().TablesAgree() {
		t.Fatalf("%d nodes run, %d of them members, and TablesAgree is %v", c.Running(), c.Members(), c.Monitor().TablesAgree())
	}
	if live := c.Nodes()[4].Coordinator().View().Len(); !c.Nodes()[4].Observer() || live != 4 {
		t.Errorf("the observer shows %d members", live)
	}
	if crashes := c.Monitor().Crashes; len(crashes) != 0 {
		t.Errorf("the crash of an observer counts: %+v", crashes)
	}
}

func TestMarkMeasuresTablesAndViews(t *testing.T) {
	c, _, err := run(t, Options{Nodes: 8, Seed: testenv.Seed(3)}, 20*time.Second, func(c *Cluster) {
		c.At(0, do(func(c *Cluster) error { c.Monitor().Mark("started"); return nil }))
		c.At(10*time.Second, do(func(c *Cluster) error { c.Monitor().Mark("quiet"); return nil }))
		c.At(12*time.Second, do(func(c *Cluster) error { c.Nodes()[3].Crash(); c.Monitor().Mark("crashed"); return nil }))
	})
	if err != nil {
		t.Fatal(err)
	}
	m := c.Monitor()
	started, quiet, crashed := m.Marks[0], m.Marks[1], m.Marks[2]
	if started.TablesAgreedAt == 0 || started.ViewsAgreedAt < started.TablesAgreedAt {
		t.Errorf("tables agreed at %v, and views at %v", started.TablesAgreedAt, started.ViewsAgreedAt)
	}
	if quiet.TablesAgreedAt != quiet.At || quiet.ViewsAgreedAt != quiet.At {
		t.Errorf("in a quiet cluster, tables agreed at %v and views at %v, want %v", quiet.TablesAgreedAt, quiet.ViewsAgreedAt, quiet.At)
	}
	reported := m.Crashes[0].ReportedByAllAt
	if crashed.ViewsAgreedAt < reported || crashed.TablesAgreedAt == 0 {
		t.Errorf("all nodes reported the crash at %v, views agreed at %v and tables at %v", reported, crashed.ViewsAgreedAt, crashed.TablesAgreedAt)
	}
	if m.MaxDeathUpdates() != 1 {
		t.Errorf("%d topology updates reported one death", m.MaxDeathUpdates())
	}
}

func TestQuarantineFollowsClockOfNode(t *testing.T) {
	c, _, err := run(t, Options{Nodes: 3, Seed: testenv.Seed(3)}, 10*time.Second, nil)
	if err != nil {
		t.Fatal(err)
	}
	n, other := c.Nodes()[1], c.Nodes()[2]
	n.SetClockRate(2)
	if err := n.Quarantine(other, 10*time.Second); err != nil {
		t.Fatal(err)
	}
	for after, want := range []bool{true, true, true, true, true, false, false} {
		if err := c.Run(time.Duration(10+after) * time.Second); err != nil {
			t.Fatal(err)
		}
		if n.Quarantines(other, 0) != want || other.Quarantines(n, 0) {
			t.Errorf("%d s later, Quarantines is %v", after, n.Quarantines(other, 0))
		}
	}
}

func TestWrittenReturnsStateOfProcess(t *testing.T) {
	c, _, err := run(t, Options{Nodes: 2, Seed: testenv.Seed(3)}, 10*time.Second, nil)
	if err != nil {
		t.Fatal(err)
	}
	n, slot := c.Nodes()[1], state.Slot{Type: 9, Field: 1}
	write := func(ch state.Change) {
		ch.Slot = slot
		if err := n.Write(ch); err != nil {
			t.Fatal(err)
		}
	}
	write(state.Change{Value: []byte("one")})
	write(state.Change{Value: make([]byte, 16<<20)}) // over the budget
	if got := n.Written()[slot]; got != "one" {
		t.Errorf("Written has %d bytes", len(got))
	}
	if err := c.Run(12 * time.Second); err != nil {
		t.Fatal(err)
	}
	held := c.Nodes()[0].Coordinator().StateOf(n.ID())
	if held == nil || !held.Equal(n.Coordinator().OwnState()) {
		t.Error("the other node has another state")
	}
	write(state.Change{Deleted: true})
	if len(n.Written()) != 0 {
		t.Error("Written has a removed value")
	}
	write(state.Change{Value: []byte("two")})
	n.Crash()
	if err := n.Start(false); err != nil || n.Written() != nil {
		t.Errorf("after a restart, Written has %v, and the error is %v", n.Written(), err)
	}
}

func TestRequestsDoNothingBetweenLeaveAndEnd(t *testing.T) {
	c, _, err := run(t, Options{Nodes: 1, Seed: testenv.Seed(3)}, time.Second, nil)
	if err != nil {
		t.Fatal(err)
	}
	n := c.Nodes()[0]
	n.Pause(time.Minute)
	if err := errors.Join(n.Leave(), n.SetZone("z"), n.Write(state.Change{Slot: state.Slot{Type: 9, Field: 1}})); err != nil {
		t.Error(err)
	}
}

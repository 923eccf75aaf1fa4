package check

import (
	"errors"
	"math"
	"net/netip"
	"strings"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/wire"
)

// No fault and no envelope makes a correct node break these rules. The tests change
// the data that the rules look at.

// formedCluster returns a cluster in which all nodes have joined.
func formedCluster(t *testing.T, o sim.Options) *sim.Cluster {
	t.Helper()
	t.Logf("seed %d", o.Seed)
	c, err := sim.New(o)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Run(10 * time.Second); err != nil {
		t.Fatal(err)
	}
	return c
}

// only returns the Options.Checkers of a run with one rule.
func only(name string, rule any) func() []sim.Checker {
	return func() []sim.Checker { return []sim.Checker{{Name: name, Rule: rule}} }
}

// wantBroken fails the test unless before is nil, and now is an error that contains
// text.
func wantBroken(t *testing.T, before, now error, text string) {
	t.Helper()
	if before != nil {
		t.Fatalf("the rule is broken from the start: %v", before)
	}
	if now == nil || !strings.Contains(now.Error(), text) {
		t.Errorf("want an error with %q, got %v", text, now)
	}
}

func TestOlderRecordBreaksRule(t *testing.T) {
	c := formedCluster(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)})
	n, rule := c.Nodes()[0], newMonotonic()
	before := rule.Node(c, n)
	last := rule.tables.of(n)
	element(rule.members, &last.ranks, c.Nodes()[1].ID()).incarnation = 7
	last.version = 0 // check all records again
	wantBroken(t, before, rule.Node(c, n), "to the older")
	last.version = math.MaxUint64
	wantBroken(t, nil, rule.Node(c, n), "version of the table decreased")
}

func TestLostRecordBreaksRule(t *testing.T) {
	c := formedCluster(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)})
	n, rule := c.Nodes()[0], newDelivered()
	newer := hearsayv1.NodeRecord{ID: c.Nodes()[1].ID(), Generation: c.Nodes()[1].Generation(), Incarnation: 5}
	unknown := hearsayv1.NodeRecord{ID: "unknown", Generation: 1 << 32, Version: 1}
	for text, record := range map[string]hearsayv1.NodeRecord{"the table has (": newer, "the table has none": unknown} {
		before := rule.Node(c, n)
		in := transport.Inbound{Envelope: &hearsayv1.Envelope{Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{record}}}}
		if err := rule.Received(c, n, in); err != nil { // the node itself does not receive it
			t.Fatal(err)
		}
		wantBroken(t, before, rule.Node(c, n), text)
	}
}

func TestWrongOwnRecordBreaksRule(t *testing.T) {
	table, err := records.NewTable(records.TableConfig{Cluster: "c", Self: "self"})
	if err != nil {
		t.Fatal(err)
	}
	owner := (&hearsayv1.OwnerPart{
		Endpoints: []hearsayv1.Endpoint{{Transport: "memory", IP: []byte{10, 0, 0, 1}, Port: 1}}, Status: hearsayv1.NodeStatusUp, WireMin: 1, WireMax: 1,
	}).AppendTo(nil)
	const generation = 1<<32 | 5
	for _, record := range []hearsayv1.NodeRecord{
		{ID: "well", Generation: generation, Version: 1, Owner: owner},
		{ID: "dead", Generation: generation, Version: 1, Owner: owner, Verdict: hearsayv1.VerdictDead},
		{ID: "accused", Generation: generation, Version: 1, Owner: owner},
	} {
		if _, _, err := table.Merge(0, &record); err != nil {
			t.Fatal(err)
		}
	}
	accusation := hearsayv1.Accusation{
		Subject: wire.Key("accused"), Generation: generation, Accuser: wire.Key("well"), Evidence: hearsayv1.EvidenceNack,
	}
	if _, _, err := table.MergeAccusation(0, &accusation); err != nil {
		t.Fatal(err)
	}
	check := func(id, own string, g uint64) error { return checkOwnRecord(table.LookupID(id), own, g) }
	correct := check("well", "well", generation)
	wantBroken(t, correct, check("well", "other", generation), "has the ID well")
	wantBroken(t, correct, check("well", "well", generation+1), "generation")
	wantBroken(t, correct, check("dead", "dead", generation), "verdict dead")
	wantBroken(t, correct, check("accused", "accused", generation), "is accused")
}

func TestUnboundedGrowthBreaksRule(t *testing.T) {
	correct := checkBounds(10, 10, membership.Stats{WaitingUpdates: 10})
	wantBroken(t, correct, checkBounds(10, 4000, membership.Stats{}), "entries")
	wantBroken(t, correct, checkBounds(10, 10, membership.Stats{WaitingUpdates: 10_000}), "updates")
	wantBroken(t, correct, checkBounds(10, 10, membership.Stats{OutboundDropped: 1}), "dropped")
}

func TestWrongAccusationBreaksRule(t *testing.T) {
	rule := newAccusations()
	check := func(a hearsayv1.Accusation) error { return rule.check([]hearsayv1.Accusation{a}) }
	correct := hearsayv1.Accusation{Subject: 1, Accuser: 2, Evidence: hearsayv1.EvidenceNack}
	self, noEvidence, unconfirmed := correct, correct, correct
	self.Accuser, noEvidence.Evidence, unconfirmed.Evidence = 1, hearsayv1.EvidenceUnspecified, hearsayv1.EvidenceSilence
	wantBroken(t, check(correct), check(self), "accuses itself")
	wantBroken(t, nil, check(noEvidence), "without evidence")
	wantBroken(t, nil, check(unconfirmed), "without a second node")
	if _, kept := rule.suspects[suspect{key: 1}]; !kept || len(rule.suspects) != 1 {
		t.Errorf("the suspects are %v", rule.suspects)
	}
}

func TestRecordOfObserverBreaksRule(t *testing.T) {
	c := formedCluster(t, sim.Options{Nodes: 4, Observers: 1, Seed: testenv.Seed(1), Checkers: only("observers", Observers{})})
	from, to, observer := c.Nodes()[1], c.Nodes()[2], c.Nodes()[3]
	record := from.Coordinator().Table().Self().Record()
	record.ID = observer.ID()
	e := hearsayv1.Envelope{
		Sender: wire.Key(from.ID()), Generation: uint32(from.Generation()),
		Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{record}},
	}
	c.Network().Inject(from.Address(), to.Address(), sim.ClusterName, transport.MinWireVersion, e.AppendTo(nil), 0)
	var failure *sim.Failure
	if err := c.Run(15 * time.Second); !errors.As(err, &failure) || failure.Checker != "observers" {
		t.Errorf("got %v", err)
	}
}

func TestIgnoredQuarantineBreaksRule(t *testing.T) {
	c := formedCluster(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Checkers: only("quarantine", Quarantine{})})
	n, target := c.Nodes()[0], c.Nodes()[1]
	if err := n.Quarantine(target, time.Hour); err != nil {
		t.Fatal(err)
	}
	if err := c.Run(20 * time.Second); err != nil {
		t.Fatal(err)
	}
	toOther, toTarget := transport.Outbound{Target: c.Nodes()[2].Address()}, transport.Outbound{Target: target.Address()}
	wantBroken(t, Quarantine{}.Submitted(c, n, toOther), Quarantine{}.Submitted(c, n, toTarget), "sends to it")
	// The rule does not know of this release.
	if !n.Coordinator().Release(membership.Instant(c.Now()), membership.QuarantineTarget{ID: target.ID()}) {
		t.Fatal("the node has no quarantine")
	}
	var failure *sim.Failure
	if err := c.Run(30 * time.Second); !errors.As(err, &failure) || failure.Checker != "quarantine" {
		t.Errorf("got %v", err)
	}
}

func TestEarlyConvergedEventBreaksRule(t *testing.T) {
	c := formedCluster(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)})
	n, rule := c.Nodes()[0], &convergence{}
	view := n.Coordinator().View()
	event := membership.Converged{Hash: view.Hash, Members: view.Len()}
	for _, other := range c.Nodes()[1:] {
		if err := rule.Node(c, other); err != nil {
			t.Fatal(err)
		}
	}
	before := rule.Event(c, n, event)
	event.Members++
	wantBroken(t, before, rule.Event(c, n, event), "and shows 3")
	event.Members--
	delete(rule.seen.of(c.Nodes()[2]).byHash, event.Hash)
	wantBroken(t, before, rule.Event(c, n, event), "never showed")

	// After a wait, a later view is enough, and an earlier one is not.
	rule.seen.of(n).waited = -time.Nanosecond
	before = rule.Event(c, n, event)
	c.Nodes()[2].Pause(time.Second)
	if err := errors.Join(n.SetZone("moved"), c.Run(c.Now()+time.Second/2), rule.Node(c, c.Nodes()[1])); err != nil {
		t.Fatal(err)
	}
	rule.seen.of(n).waited, event.Hash = -time.Nanosecond, n.Coordinator().View().Hash
	wantBroken(t, before, rule.Event(c, n, event), "an earlier record")
}

func TestLostOrForgedStateBreaksRule(t *testing.T) {
	slot := state.Slot{Type: 9, Field: 1}
	write := func(text string) state.Change { return state.Change{Slot: slot, Value: []byte(text)} }
	c := formedCluster(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)})
	n, other, rule := c.Nodes()[0], c.Nodes()[1], newWrites()
	if err := n.Write(write("one")); err != nil {
		t.Fatal(err)
	}
	if err := c.Run(12 * time.Second); err != nil {
		t.Fatal(err)
	}
	before := errors.Join(rule.Node(c, n), rule.Node(c, other), rule.Node(c, other))
	clear(rule.progress.of(other).copies)
	for version := range rule.contents {
		rule.contents[version]++
	}
	wantBroken(t, before, errors.Join(rule.Node(c, other), rule.Node(c, other)), "another content")
	// The simulated node does not know of this write.
	if err := n.Coordinator().WriteState(membership.Instant(c.Now()), []state.Change{write("two")}); err != nil {
		t.Fatal(err)
	}
	wantBroken(t, nil, rule.Node(c, n), "wrote 3 bytes")
}

// A member may be suspect, dead and up again, once. Another return within the hour breaks the rule, unless
// the host has changed in between.
func TestFlappingMemberBreaksRule(t *testing.T) {
	c := formedCluster(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)})
	n, affected, rule := c.Nodes()[0], c.Nodes()[1], &hosts{}
	unreachable := sim.Host{Interfaces: affected.Host().Interfaces}
	change := func(from, to membership.Status) error {
		m, _ := n.View().Get(affected.ID())
		m.Status = to
		return rule.Event(c, n, membership.MemberStatusChanged{Member: m, From: from})
	}
	for range 2 {
		if err := affected.SetHost(unreachable); err != nil {
			t.Fatal(err)
		}
		first := errors.Join(change(membership.StatusUp, membership.StatusSuspect), change(membership.StatusSuspect, membership.StatusDead),
			change(membership.StatusDead, membership.StatusUp), change(membership.StatusUp, membership.StatusSuspect),
			change(membership.StatusSuspect, membership.StatusDead))
		wantBroken(t, first, change(membership.StatusDead, membership.StatusUp), "has changed 6 times")
		if err := c.Run(c.Now() + time.Second); err != nil {
			t.Fatal(err)
		}
	}
	c.Monitor().Disturbed = true
	if err := change(membership.StatusUp, membership.StatusSuspect); err != nil {
		t.Errorf("the rule holds also in a disturbed network: %v", err)
	}
}

// A member is live for all after a change of its address. Its process learns the new address by itself,
// so the test stops it.
func TestLostMemberBreaksRule(t *testing.T) {
	c := formedCluster(t, sim.Options{Nodes: 4, Seed: testenv.Seed(1)})
	n, affected, rule := c.Nodes()[0], c.Nodes()[1], &hosts{}
	host := affected.Host()
	host.Interfaces = []netip.Addr{affected.NewIP()}
	host.External = netip.AddrPortFrom(host.Interfaces[0], host.External.Port())
	if err := affected.SetHost(host); err != nil {
		t.Fatal(err)
	}
	affected.Pause(time.Minute)
	c.Monitor().Disturbed = false
	if err := c.Run(c.Now() + foundWithin - time.Second); err != nil {
		t.Fatal(err)
	}
	before := rule.Node(c, n)
	if err := c.Run(c.Now() + 2*time.Second); err != nil {
		t.Fatal(err)
	}
	wantBroken(t, before, rule.Node(c, n), "after its address has changed")
}

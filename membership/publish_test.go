package membership

import (
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/records"
)

func TestViewsShareTheProfilesOfTheTable(t *testing.T) {
	c := formed(t, 17, 6, nil)
	n := c.nodes[0]
	for e := range n.table.All() {
		m, _ := n.View().find(e.ID())
		if m.Profile != e.Profile() || m.viewStatus != newViewStatus(StatusUp, HealthUnreported, nil, "") {
			t.Errorf("the view has a copy of %s: %+v", e.ID(), m)
		}
	}
}

// accusedBy merges an accusation of a member by another member.
func (n *testNode) accusedBy(t *testing.T, subject, accuser *testNode) {
	t.Helper()
	known := n.table.Lookup(subject.key)
	e, outcome, err := n.table.MergeAccusation(0, &hearsayv1.Accusation{
		Subject: subject.key, Generation: uint64(known.Generation()), Incarnation: uint32(known.Incarnation()),
		Accuser: accuser.key, Evidence: hearsayv1.EvidenceNack,
	})
	if err != nil || !outcome.Has(records.Changed) {
		t.Fatalf("outcome %v, %v", outcome, err)
	}
	n.isDirty = true
	n.detector.noteAccusation(e, false)
}

// Another accuser of a visible suspect causes no event. So it does not delay the death
// that follows. An event does, until the gossip interval of 200 ms is over.
func TestDeathIsPublishedAtOnceAfterAnIntervalWithoutEvents(t *testing.T) {
	c := formed(t, 19, 12, nil)
	n, first, second := c.nodes[0], c.nodes[1], c.nodes[6]
	tick := func(after time.Duration) {
		c.now = c.now.Add(after)
		n.Tick(c.now, time.Time{})
	}
	expect := func(member *testNode, want Status) {
		t.Helper()
		if got := n.statusOf(member.cfg.ID); got != want {
			t.Fatalf("%s is %v, want %v", member.cfg.ID, got, want)
		}
	}
	for i := range 3 {
		n.accusedBy(t, first, c.nodes[2+i])
		n.accusedBy(t, second, c.nodes[7+i])
	}
	tick(time.Millisecond)
	expect(first, StatusSuspect)
	tick(3 * time.Second)
	tick(200 * time.Millisecond)

	n.accusedBy(t, first, c.nodes[5])
	tick(time.Millisecond)
	if m, _ := n.View().Get(first.cfg.ID); len(m.Accusers) != 4 {
		t.Fatalf("accused by %v", m.Accusers)
	}
	n.detector.declare(n.table.Lookup(first.key))
	tick(time.Millisecond)
	expect(first, StatusDead)

	n.detector.declare(n.table.Lookup(second.key))
	tick(199 * time.Millisecond)
	expect(second, StatusSuspect)
	tick(time.Millisecond)
	expect(second, StatusDead)
}

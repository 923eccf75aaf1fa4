package membership

import (
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership/internal/partition"
)

// Each case adds the condition of one rule to those of the cases below it. The first
// rule that applies decides, so each case has the status of the rule that it adds.
func TestVisibilityRulesHaveAnOrderOfPrecedence(t *testing.T) {
	s := newDetectorBench(t, 6)
	v, x := &s.views, s.members[1]
	for _, rule := range []struct {
		condition string
		add       func()
		want      Status
	}{
		{"up", func() {}, StatusUp},
		{"accused by three members", func() {
			for accuser := range uint64(3) {
				accuse(t, v.table, x, accuser+1)
			}
		}, StatusSuspect},
		{"accused by one member for less than a period", func() {
			merge(t, v.table, "m1", refute)
			accuse(t, v.table, x, 1)
			v.ensureTracked(x).suspicionHiddenUntil = Never
		}, StatusUp},
		{"flapping", func() { v.ensureTracked(x).flapDampedUntil = Never }, StatusSuspect},
		{"leaving", func() {
			merge(t, v.table, "m1", refute)
			merge(t, v.table, "m1", func(r *hearsayv1.NodeRecord) {
				r.Version, r.Owner = 2, ownerAt(2, hearsayv1.NodeStatusLeaving).AppendTo(nil)
			})
		}, StatusLeaving},
		{"returning", func() {
			merge(t, v.table, "m1", func(r *hearsayv1.NodeRecord) {
				r.Version, r.Owner = 3, ownerAt(3, hearsayv1.NodeStatusReturning).AppendTo(nil)
			})
		}, StatusDead},
		{"dead", func() { merge(t, v.table, "m1", kill) }, StatusDead},
		{"dead, and it knows that itself", func() { v.ensureTracked(x).deathDeferredUntil = Never }, StatusDead},
		{"dead, but the death is pending", func() {
			merge(t, v.table, "m1", func(r *hearsayv1.NodeRecord) {
				r.Version, r.Owner = 4, ownerAt(4, hearsayv1.NodeStatusUp).AppendTo(nil)
			})
		}, StatusUp},
		{"this node is isolated", func() { v.partition.EndPeriod(partition.Unanswered, 0) }, StatusDead},
		{"removed, and this node is isolated", func() {
			v.trackedMembers.Remove(x.Key())
			merge(t, v.table, "m1", func(r *hearsayv1.NodeRecord) { r.Verdict = hearsayv1.VerdictRemoved })
		}, StatusRemoved},
		{"quarantined", func() {
			if _, err := v.quarantine.set(QuarantineTarget{ID: "m1"}, Never); err != nil {
				t.Fatal(err)
			}
		}, StatusUnknown},
	} {
		rule.add()
		if got := v.status(x); got != rule.want {
			t.Errorf("%s: the status is %v, want %v", rule.condition, got, rule.want)
		}
	}
	if got := v.status(v.table.Self()); got != StatusUp {
		t.Errorf("the isolated node sees itself as %v", got)
	}
}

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
	n.backlog.add(false)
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

func TestMajorityIsLostWithMoreDeathsThanLiveMembers(t *testing.T) {
	type change struct {
		at       Instant
		id       string
		from, to Status
	}
	const up, dead = StatusUp, StatusDead
	for _, test := range []struct {
		name    string
		live    int
		changes []change
		want    []MajorityLost
	}{
		{"half of the members die", 4, []change{{1, "a", up, dead}, {2, "b", up, dead}}, nil},
		{"more than half die", 4, []change{{1, "a", up, dead}, {2, "b", StatusSuspect, dead}, {3, "c", up, dead}},
			[]MajorityLost{{Live: 1, Known: 4}}},
		{"one returns", 4, []change{{1, "a", up, dead}, {2, "b", up, dead}, {3, "c", up, dead}, {99, "b", dead, up}},
			[]MajorityLost{{Live: 1, Known: 4}, {Live: 2, Known: 4, Recovered: true}}},
		{"one is forgotten", 4, []change{{1, "a", up, dead}, {2, "b", up, dead}, {3, "c", up, dead}, {99, "b", dead, StatusRemoved}, {99, "c", dead, StatusUnknown}},
			[]MajorityLost{{Live: 1, Known: 4}, {Live: 1, Known: 2, Recovered: true}}},
		{"they leave", 4, []change{{1, "a", up, StatusLeaving}, {2, "a", StatusLeaving, StatusRemoved}, {2, "b", up, StatusRemoved}, {3, "c", StatusLeaving, dead}}, nil},
		{"they die one after another", 4, []change{{1, "a", up, dead}, {12, "b", up, dead}, {23, "c", up, dead}}, nil},
		{"others replace them", 3, []change{{1, "a", up, dead}, {2, "b", StatusUnknown, up}, {3, "b", up, dead}, {4, "c", StatusUnknown, up},
			{5, "c", up, dead}, {6, "d", StatusUnknown, up}, {7, "d", up, dead}, {8, "e", StatusUnknown, up}, {9, "e", up, dead}}, nil},
		{"they were dead when the node learned of them", 1, []change{{1, "a", StatusUnknown, dead}, {2, "b", StatusUnknown, dead}}, nil},
	} {
		m := majority{deaths: deathList{}}
		var got []MajorityLost
		live := test.live
		m.step(0, live)
		for _, c := range test.changes {
			if c.from.Live() && !c.to.Live() {
				live--
			} else if !c.from.Live() && c.to.Live() {
				live++
			}
			m.statusChanged(c.id, c.from, c.to, c.at, c.at)
			if m.step(c.at-10, live) {
				got = append(got, m.event(live))
			}
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: %+v, want %+v", test.name, got, test.want)
		}
	}
}

// Half of the members are dead, so the last view of the node that leaves has fewer live members than dead ones.
func TestOwnLeaveIsNoLossOfTheMajority(t *testing.T) {
	for _, size := range []int{2, 4, 6} {
		c := formed(t, 332, size, nil)
		leaver := c.nodes[0]
		c.killProcesses(c.nodes[size/2:]...)
		c.within(massDetectTime, "half are dead", func() bool { return leaver.View().Len() == size/2 })
		if err := leaver.Leave(c.now); err != nil {
			t.Fatal(err)
		}
		c.step(leaver)
		c.within(time.Minute, "the node has left", func() bool { return leaver.statusOf(leaver.cfg.ID) == StatusRemoved })
		if got := eventsOf[MajorityLost](leaver); len(got) > 0 {
			t.Errorf("among %d members: %+v", size, got)
		}
	}
}

// Three of nine nodes are cut off for longer than a death counts.
func TestSmallerSideOfASplitLosesTheMajority(t *testing.T) {
	c := formed(t, 331, 9, nil)
	c.isolate(c.nodes[1:4]...)
	lost := func() bool {
		for _, n := range c.nodes[1:4] {
			if len(eventsOf[MajorityLost](n)) == 0 {
				return false
			}
		}
		return true
	}
	c.within(massDetectTime, "the smaller side has lost the majority", lost)
	c.run(15*time.Minute, nil)
	c.cut = nil
	c.within(healTime, "all see each other again", func() bool { return c.allSee(9, StatusUp) })
	for i, n := range c.nodes {
		got := eventsOf[MajorityLost](n)
		isCutOff := i >= 1 && i < 4
		if !isCutOff && len(got) > 0 || isCutOff && (len(got) != 2 || got[0].Recovered || !got[1].Recovered || got[0].Known != 9 || got[1].Known != 9) {
			t.Errorf("%s: %+v", n.cfg.ID, got)
		}
	}
}

package membership

import (
	"slices"
	"testing"
	"time"
)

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
		var m majority
		var got []MajorityLost
		live := test.live
		m.step(0, live)
		for _, c := range test.changes {
			if c.from.Live() && !c.to.Live() {
				live--
			} else if !c.from.Live() && c.to.Live() {
				live++
			}
			m.statusChanged(c.at, c.id, c.from, c.to)
			if m.step(c.at-10, live) {
				got = append(got, m.event(live))
			}
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: %+v, want %+v", test.name, got, test.want)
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
	c.within(20*time.Second, "the smaller side has lost the majority", lost)
	c.run(15*time.Minute, nil)
	c.cut = nil
	c.within(1900*time.Millisecond, "all see each other again", func() bool { return c.allSee(9, StatusUp) })
	for i, n := range c.nodes {
		got := eventsOf[MajorityLost](n)
		isCutOff := i >= 1 && i < 4
		if !isCutOff && len(got) > 0 || isCutOff && (len(got) != 2 || got[0].Recovered || !got[1].Recovered || got[0].Known != 9 || got[1].Known != 9) {
			t.Errorf("%s: %+v", n.cfg.ID, got)
		}
	}
}

package membership

import (
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// wantShown checks that users see member 1 with a status for a number of periods, and then with another one.
func (s *detectorBench) wantShown(during Status, periods int, after Status) {
	s.t.Helper()
	for period := range periods {
		if got := s.view.status("m1"); got != during {
			s.t.Fatalf("the status is %v after %d periods, want %v", got, period, during)
		}
		s.periods(1, answered)
	}
	if got := s.view.status("m1"); got != after {
		s.t.Fatalf("the status is %v after %d periods, want %v", got, periods, after)
	}
}

func TestSuspectIsVisibleWithAQuorumOrAfterOnePeriod(t *testing.T) {
	s := newDetectorBench(t, 7)
	for range 20 {
		s.accuse(1, 2, 3)
		s.refute(1)
		s.wantShown(StatusUp, 2, StatusUp)
	}
	s.accuse(1, 2, 3)
	s.wantShown(StatusUp, 1, StatusSuspect)

	s = newDetectorBench(t, 7)
	s.accuse(1, 2, 3, 4)
	s.wantShown(StatusSuspect, 4, StatusDead)
}

func TestVisibleSuspectStaysSuspectAfterItsRefutation(t *testing.T) {
	s := newDetectorBench(t, 7)
	for _, periods := range []int{10, 60, 60} {
		s.accuse(1, 2, 3, 4)
		s.refute(1)
		s.wantShown(StatusSuspect, periods, StatusUp)
	}
	s.accuse(1, 2, 3, 4)
	for range 3 { // each refutation begins the time again
		s.refute(1)
		s.wantShown(StatusSuspect, 59, StatusSuspect)
	}
	s.periods(2, answered)
	if n := s.watches.Len(); n != 0 {
		t.Errorf("%d watches remain", n)
	}
}

func TestRestartEndsAWatch(t *testing.T) {
	s := newDetectorBench(t, 7)
	s.accuse(1, 2, 3, 4)
	s.refute(1)
	s.accuse(1, 2, 3, 4)
	s.change(1, func(r *hearsayv1.NodeRecord) { r.Generation, r.Incarnation = 2<<32, 0 })
	s.wantShown(StatusUp, 5, StatusUp)
	if n := s.watches.Len(); n != 0 {
		t.Errorf("%d watches remain", n)
	}
}

// In a cluster of 32, more than two members that return within 10 s were behind a split.
func TestJointReturn(t *testing.T) {
	s := newDetectorBench(t, 32)
	returns := func(i int) {
		s.change(i, func(r *hearsayv1.NodeRecord) {
			refute(r)
			r.Version, r.Owner = r.Version+1, ownerAt(2, hearsayv1.NodeStatusReturning).AppendTo(nil)
		})
	}
	returns(1)
	if returns(1); s.own.isJointReturn() {
		t.Error("the return of two members is joint")
	}
	s.periods(9, answered)
	if returns(2); !s.own.isJointReturn() {
		t.Error("the return of three members is not joint")
	}
	if s.periods(1, answered); s.own.isJointReturn() {
		t.Error("a return after 10 s is joint")
	}
}

func TestUsersSeeAFlappingMemberAsSuspect(t *testing.T) {
	c := formed(t, 311, 8, nil)
	x, watcher := c.nodes[3], c.nodes[0]
	watcher.events = nil
	for range 10 {
		c.pause(x, c.now.Add(2900*time.Millisecond))
		c.run(20*time.Second, nil)
	}
	c.within(time.Minute, "the member is Up on all nodes", func() bool { return c.everywhere(x.cfg.ID, StatusUp) })
	// The member was Up again after the first accusation.
	if changes := eventsOf[MemberStatusChanged](watcher); len(changes) != 4 {
		t.Errorf("%d status changes", len(changes))
	}
}

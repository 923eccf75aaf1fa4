package nodecore

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/membership"
)

var errLeftOver = errors.New("3 shards are left")

// successionInterval is the time between two looks of nodeapi.HandOver.
const successionInterval = 25 * time.Millisecond

// newMemberWithAPart returns a node that has joined, and so notes newcomers. The member "old" was there before it.
func newMemberWithAPart(t *testing.T) *fakeNode {
	n := newFakeNode(t, 0)
	n.addPart(nodeapi.Need{})
	n.see(up("old", 1))
	close(n.m.joined)
	return n
}

// see shows a new or changed member in a current view.
func (n *fakeNode) see(member membership.Member) { n.show(membership.FreshnessCurrent, member) }

// timeout returns a context that ends after a time, or never if that is 0.
func (n *fakeNode) timeout(d time.Duration) context.Context {
	if d == 0 {
		return context.Background()
	}
	ctx, cancel := n.WithTimeout(context.Background(), d)
	n.t.Cleanup(cancel)
	return ctx
}

// partIn returns a part that no other member has started, and whose state the test can change.
func partIn(state *nodeapi.Succession) nodeapi.StoppingPart {
	return nodeapi.StoppingPart{
		Look: func() (nodeapi.Succession, error) {
			if *state == nodeapi.Unfinished || *state == nodeapi.Failed {
				return *state, errLeftOver
			}
			return *state, nil
		},
		RunsOn: func(membership.Member) bool { return false },
	}
}

// handOver checks the last state of a handover and the time that it takes, and returns its error.
func (n *fakeNode) handOver(ctx context.Context, part nodeapi.StoppingPart, want nodeapi.Succession, wantTime time.Duration) error {
	n.t.Helper()
	start := n.now
	state, err := nodeapi.HandOver(ctx, n.m, n, part)
	took := n.now.Sub(start)
	isInTime := took >= wantTime && took <= wantTime+successionInterval
	if wantTime == 0 {
		isInTime = took == 0
	}
	if state != want || !isInTime {
		n.t.Errorf("got the state %d after %v, want %d after %v", state, took, want, wantTime)
	}
	return err
}

// wantWaitForNewcomers checks that a part without a successor stops after a time, and without an error.
func (n *fakeNode) wantWaitForNewcomers(ctx context.Context, wantTime time.Duration) {
	n.t.Helper()
	err := n.handOver(ctx, partIn(new(nodeapi.NoSuccessor)), nodeapi.NoSuccessor, wantTime)
	if err != nil {
		n.t.Errorf("a stop without a successor fails: %v", err)
	}
}

func TestFinalStateEndsAHandoverDespiteNewcomers(t *testing.T) {
	for state, want := range map[nodeapi.Succession]error{nodeapi.HandedOver: nil, nodeapi.Kept: nil, nodeapi.Failed: errLeftOver} {
		n := newMemberWithAPart(t)
		n.see(up("new", 1))
		err := n.handOver(n.timeout(time.Minute), partIn(&state), state, 0)
		if !errors.Is(err, want) {
			t.Errorf("in the state %d, got %v, want %v", state, err, want)
		}
	}
}

// The limit of the wait for newcomers does not apply to a known successor.
func TestHandoverWaitsForAKnownSuccessor(t *testing.T) {
	n := newMemberWithAPart(t)
	state := nodeapi.Unfinished
	n.after(80*time.Second, func() { state = nodeapi.HandedOver })
	err := n.handOver(n.timeout(90*time.Second), partIn(&state), nodeapi.HandedOver, 80*time.Second)
	if err != nil {
		t.Error(err)
	}
}

func TestUnfinishedHandoverFailsWithItsReason(t *testing.T) {
	for name, row := range map[string]struct {
		timeout, closeAfter time.Duration
		cause               error
	}{
		"deadline": {3 * time.Second, time.Minute, context.DeadlineExceeded},
		"close":    {time.Minute, 3 * time.Second, ErrClosed},
	} {
		t.Run(name, func(t *testing.T) {
			n := newMemberWithAPart(t)
			n.after(row.closeAfter, func() { n.m.End(nil) })
			err := n.handOver(n.timeout(row.timeout), partIn(new(nodeapi.Unfinished)), nodeapi.Unfinished, 3*time.Second)
			if !errors.Is(err, errLeftOver) || !errors.Is(err, row.cause) {
				t.Errorf("got %v, want both %q and %q", err, errLeftOver, row.cause)
			}
		})
	}
}

func TestWhichMembersAStopWaitsFor(t *testing.T) {
	newcomerWith := func(status membership.Status, health membership.Health) membership.Member {
		return membership.Member{ID: "new", Generation: 1, Status: status, Health: health}
	}
	joined := up("new", 1)
	const awaited, ignored = 2 * time.Second, 0
	for name, row := range map[string]struct {
		changes []membership.Member
		want    time.Duration
	}{
		"nobody new":       {nil, ignored},
		"joined":           {[]membership.Member{joined}, awaited},
		"joining":          {[]membership.Member{newcomerWith(membership.StatusJoining, 0)}, awaited},
		"suspect":          {[]membership.Member{joined, newcomerWith(membership.StatusSuspect, 0)}, awaited},
		"restarted":        {[]membership.Member{up("old", 2)}, awaited},
		"the node itself":  {[]membership.Member{up("self", 2)}, ignored},
		"refuted":          {[]membership.Member{{ID: "old", Generation: 1, Incarnation: 1, Status: membership.StatusUp}}, ignored},
		"first seen dead":  {[]membership.Member{newcomerWith(membership.StatusDead, 0), joined}, ignored},
		"died":             {[]membership.Member{joined, newcomerWith(membership.StatusDead, 0)}, ignored},
		"leaving":          {[]membership.Member{joined, newcomerWith(membership.StatusLeaving, 0)}, ignored},
		"forgotten":        {[]membership.Member{joined, {ID: "new"}}, ignored},
		"draining":         {[]membership.Member{joined, newcomerWith(membership.StatusUp, membership.HealthUnhealthy)}, ignored},
		"starts unhealthy": {[]membership.Member{newcomerWith(membership.StatusJoining, membership.HealthUnhealthy)}, ignored},
	} {
		t.Run(name, func(t *testing.T) {
			n := newMemberWithAPart(t)
			for _, member := range row.changes {
				n.see(member)
			}
			n.wantWaitForNewcomers(n.timeout(3*time.Second), row.want)
		})
	}
}

func TestNodeWithoutAPartNotesNoNewcomers(t *testing.T) {
	n := newFakeNode(t, 0)
	close(n.m.joined)
	n.see(up("new", 1))
	n.wantWaitForNewcomers(context.Background(), 0)
}

func TestMemberIsANewcomerForAMinute(t *testing.T) {
	n := newMemberWithAPart(t)
	n.see(up("new", 1))
	n.run(55 * time.Second)
	n.wantWaitForNewcomers(context.Background(), 5*time.Second)
}

func TestNewcomersOfARunningNodeDoNotPileUp(t *testing.T) {
	n := newMemberWithAPart(t)
	for generation := range membership.Generation(10) {
		n.run(61 * time.Second)
		n.see(up("new", 1+generation))
	}
	if len(n.m.newcomers.recent) != 1 {
		t.Errorf("the node remembers %v", n.m.newcomers.recent)
	}
}

func TestWaitForNewcomersLeavesAThirdOfTheStop(t *testing.T) {
	for name, row := range map[string]struct{ timeout, want time.Duration }{
		"deadline":         {9 * time.Second, 6 * time.Second},
		"no deadline":      {0, 20 * time.Second},
		"distant deadline": {10 * time.Minute, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			n := newMemberWithAPart(t)
			n.see(up("new", 1))
			n.after(50*time.Second, func() { n.see(up("newer", 1)) })
			n.wantWaitForNewcomers(n.timeout(row.timeout), row.want)
		})
	}
}

func TestStepsOfAStopShareTheWaitForNewcomers(t *testing.T) {
	n := newMemberWithAPart(t)
	n.see(up("new", 1))
	n.wantWaitForNewcomers(n.timeout(9*time.Second), 6*time.Second)
	n.wantWaitForNewcomers(n.timeout(9*time.Second), 0)
	n.m.endDrain()
	n.wantWaitForNewcomers(n.timeout(9*time.Second), 6*time.Second)
}

func TestInterruptedWaitForNewcomersIsNoFailure(t *testing.T) {
	n := newMemberWithAPart(t)
	n.see(up("new", 1))
	ctx, cancel := context.WithCancel(context.Background())
	n.after(time.Second, cancel)
	n.wantWaitForNewcomers(ctx, time.Second)
	n.after(time.Second, func() { n.m.End(nil) })
	n.wantWaitForNewcomers(context.Background(), time.Second)
}

// A newcomer can start the part and still be no successor, for example because of its role.
func TestStopWaitsUntilEachNewcomerHasStartedThePart(t *testing.T) {
	n := newMemberWithAPart(t)
	n.see(up("a", 1))
	n.see(up("b", 1))
	hasStarted := map[string]bool{"a": true}
	n.after(2*time.Second, func() { hasStarted["b"] = true })
	part := partIn(new(nodeapi.NoSuccessor))
	part.RunsOn = func(member membership.Member) bool { return hasStarted[member.ID] }
	err := n.handOver(context.Background(), part, nodeapi.NoSuccessor, 2*time.Second)
	if err != nil {
		t.Error(err)
	}
}

func TestNewcomerThatStartsThePartDuringALookIsNotMissed(t *testing.T) {
	n := newMemberWithAPart(t)
	n.see(up("new", 1))
	hasStarted := false
	part := nodeapi.StoppingPart{
		Look: func() (nodeapi.Succession, error) {
			if hasStarted {
				return nodeapi.HandedOver, nil
			}
			hasStarted = true
			return nodeapi.NoSuccessor, nil
		},
		RunsOn: func(membership.Member) bool { return hasStarted },
	}
	err := n.handOver(context.Background(), part, nodeapi.HandedOver, successionInterval)
	if err != nil {
		t.Error(err)
	}
}

func TestMockWaitsOnlyForKnownSuccessors(t *testing.T) {
	n := newFakeNode(t, 0)
	for state, want := range map[nodeapi.Succession]error{nodeapi.NoSuccessor: nil, nodeapi.Unfinished: context.DeadlineExceeded} {
		ctx := n.timeout(time.Second)
		got, err := nodeapi.HandOver(ctx, nodeapi.NoHost, n, partIn(&state))
		hasWaited := ctx.Err() != nil
		if got != state || !errors.Is(err, want) || hasWaited != (state == nodeapi.Unfinished) {
			t.Errorf("in the state %d, got %d and %v; it has waited: %t", state, got, err, hasWaited)
		}
	}
}

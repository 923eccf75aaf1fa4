package nodecore

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/membership"
)

func TestWhichSuccessorsAreLost(t *testing.T) {
	other := func(status membership.Status, health membership.Health) membership.Member {
		return membership.Member{ID: "other", Generation: 1, Status: status, Health: health}
	}
	running, dead := up("other", 1), other(membership.StatusDead, 0)
	draining := other(membership.StatusUp, membership.HealthUnhealthy)
	for name, row := range map[string]struct {
		before membership.Member
		during []membership.Member
		isLost bool
	}{
		"runs":                       {running, nil, false},
		"suspect":                    {running, []membership.Member{other(membership.StatusSuspect, 0)}, true},
		"dies":                       {running, []membership.Member{dead}, true},
		"suspect before, and dies":   {other(membership.StatusSuspect, 0), []membership.Member{dead}, true},
		"returns":                    {running, []membership.Member{dead, running}, false},
		"restarts without the part":  {running, []membership.Member{dead, up("other", 2)}, true},
		"restarts with the part":     {running, []membership.Member{dead, up("other", 3)}, false},
		"dead before":                {dead, nil, false},
		"without the part before":    {up("other", 2), []membership.Member{{ID: "other", Generation: 2, Status: membership.StatusDead}}, false},
		"leaves":                     {running, []membership.Member{other(membership.StatusRemoved, 0)}, false},
		"drains, and goes unnoticed": {running, []membership.Member{draining, dead}, false},
		"drained before":             {draining, []membership.Member{dead}, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := newFakeNode(t, 0)
			s := n.m.TrackSuccessors(func(m membership.Member) bool { return m.Generation != 2 })
			n.see(row.before)
			n.m.BeginStop(context.Background())
			lost := s.Lost()
			for _, m := range row.during {
				n.see(m)
				lost = s.Lost()
			}
			if slices.Equal(lost, []string{"other"}) != row.isLost {
				t.Errorf("%q are lost", lost)
			}
		})
	}
}

func TestSuccessorThatClosesThePartIsNotLost(t *testing.T) {
	n := newFakeNode(t, 0)
	isOpen := true
	s := n.m.TrackSuccessors(func(membership.Member) bool { return isOpen })
	n.see(up("other", 1))
	n.m.BeginStop(context.Background())
	isOpen = false
	if lost := s.Lost(); len(lost) > 0 {
		t.Errorf("%q are lost", lost)
	}
}

// A program that repeats its Drain must not get a success only because the silent member has been declared dead meanwhile.
func TestLostSuccessorsCountForTheWholeStop(t *testing.T) {
	n := newFakeNode(t, 0)
	s := n.m.TrackSuccessors(func(membership.Member) bool { return true })
	n.see(up("other", 1))
	result := errLeftOver
	n.m.OnDrain(func(context.Context) error { return result })
	for range 2 {
		_ = n.m.Drain(context.Background(), n.m.SetHealth)
		n.see(membership.Member{ID: "other", Generation: 1, Status: membership.StatusDead})
		if len(s.Lost()) != 1 {
			t.Fatal("the member is not lost")
		}
	}
	result = nil
	n.drain()
	n.run(time.Second)
	n.drain()
	if len(s.Lost()) != 1 {
		t.Error("a step that follows the drain does not miss the member")
	}
	n.run(2 * time.Minute)
	n.drain()
	if len(s.Lost()) != 0 {
		t.Error("a later stop misses the member")
	}
}

func TestInterruptedHandoverWaitsAMinuteAtMost(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{5 * time.Second: 5 * time.Second, 0: time.Minute} {
		n := newMemberWithAPart(t)
		part := nodeapi.StoppingPart{Look: func() (nodeapi.Succession, error) { return nodeapi.Interrupted, errLeftOver }}
		if err := n.handOver(n.timeout(timeout), part, nodeapi.Interrupted, want); !errors.Is(err, errLeftOver) {
			t.Errorf("with the timeout %v, got %v", timeout, err)
		}
	}
}

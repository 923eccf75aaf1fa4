package nodecore

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/membership"
)

// This file has the rule for stops: a stop takes neither "not yet" nor "silent" for "nobody".
//
// A part waits for a known successor, and fails if that is unfinished at the deadline. It does the same for a successor that
// it has lost during the stop (successors.go). If it has none, it waits for the newcomers, whose programs may still start the
// part. They may also never do so. That wait is therefore bounded, shared by all steps of a stop, and ends without an error.

// Succession is how far a part has come with handing over its work.
type Succession uint8

const (
	// HandedOver means that nothing is left which a successor could take.
	HandedOver Succession = iota
	// Unfinished means that a known successor has yet to take some.
	Unfinished
	// NoSuccessor means that some is left, and that no member which has started the part can take it.
	NoSuccessor
	// Kept means that some is left which is safe where it is, or cannot move at present.
	Kept
	// Failed means that some is lost, and that waiting does not help.
	Failed
	// Interrupted means that some is left, because a member that was to take it has fallen silent or cannot store.
	Interrupted
)

// StoppingPart is a part with work to hand over.
type StoppingPart struct {
	// Look returns the present state, and the reason for Unfinished, Failed or Interrupted. It must not wait.
	Look func() (Succession, error)
	// RunsOn reports whether a member has started the part, so that Look takes it into account.
	RunsOn func(membership.Member) bool
	// Successors, unless nil, also gets the newcomers that start the part during the stop.
	Successors *Successors
}

const (
	// newcomerPeriods after its join, a member has started all its parts.
	newcomerPeriods = 60
	// ReturnPeriods is how long a stop without an earlier deadline waits for the return of a member that it needs.
	ReturnPeriods = 60
	// successionInterval is the time between two looks at a stopping part.
	successionInterval = 25 * time.Millisecond
)

// HandOver waits for the successors of a part, and returns its last state. m may be nil, as for a mock.
func (m *Machine) HandOver(ctx context.Context, node Scheduler, part StoppingPart) (Succession, error) {
	var interruption time.Duration
	for {
		// This comes first, so that Look sees a member that starts the part meanwhile.
		newcomers := m.awaitedNewcomers(ctx)
		if part.Successors != nil {
			part.Successors.expect(newcomers)
		}
		mayGetSuccessor := slices.ContainsFunc(newcomers, func(other membership.Member) bool { return !part.RunsOn(other) })
		state, reason := part.Look()
		if state == Interrupted {
			interruption += successionInterval
		} else {
			interruption = 0
		}
		mayResume := state == Interrupted && m != nil && interruption <= m.periods(ReturnPeriods)
		mustWait := state == Unfinished || mayResume || state == NoSuccessor && mayGetSuccessor
		if !mustWait {
			return state, reason
		}
		err := Sleep(ctx, node, successionInterval)
		if err != nil && state == NoSuccessor {
			return state, nil
		}
		if err != nil {
			return state, fmt.Errorf("%w: %w", reason, errortext.Cause(err))
		}
	}
}

// newcomers has the members that have recently joined or restarted, later than this node.
type newcomers struct {
	// areWanted: the node has had a part. Only the loop uses the other fields.
	areWanted atomic.Bool
	// recent is in the order of the joins.
	recent []newcomer
	// awaitedUntil ends the wait of the present stop. It is 0 before that begins.
	awaitedUntil membership.Instant
}

type newcomer struct {
	id       string
	joinedAt membership.Instant
}

// noteNewcomers follows a change of the view.
func (m *Machine) noteNewcomers(last, view *membership.View) {
	n := &m.newcomers
	if !n.areWanted.Load() || !m.HasJoined() {
		return
	}
	m.forgetNewcomers(m.tickedAt)
	for before, member := range view.Changes(last) {
		if member.Status.Live() && member.Generation != before.Generation && member.ID != view.Self {
			n.recent = append(n.recent, newcomer{member.ID, m.tickedAt})
		}
	}
}

func (m *Machine) forgetNewcomers(now membership.Instant) {
	n := &m.newcomers
	for len(n.recent) > 0 && now.Sub(n.recent[0].joinedAt) > m.periods(newcomerPeriods) {
		n.recent = n.recent[1:]
	}
}

// awaitedNewcomers returns the newcomers that stay, or none if the stop has no more time for them.
func (m *Machine) awaitedNewcomers(ctx context.Context) (awaited []membership.Member) {
	if m == nil {
		return nil
	}
	deadline := m.driver.Deadline(ctx)
	_ = m.driver.Do(context.Background(), func(now membership.Instant) error { // a node that has ended waits for nobody
		n := &m.newcomers
		if n.awaitedUntil == 0 {
			n.awaitedUntil = now.Add(m.timeForNewcomers(now, deadline))
		}
		if now >= n.awaitedUntil {
			return nil
		}
		m.forgetNewcomers(now)
		for _, other := range n.recent {
			member, _ := m.view.Load().view.Get(other.id)
			if IsStaying(member) {
				awaited = append(awaited, member)
			}
		}
		return nil
	})
	return awaited
}

// timeForNewcomers leaves a third of the time of a stop for the handover and the leave.
func (m *Machine) timeForNewcomers(now, deadline membership.Instant) time.Duration {
	whole := m.periods(stepPeriods)
	if deadline != membership.Never {
		whole = deadline.Sub(now)
	}
	return min(whole/3*2, m.periods(newcomerPeriods))
}

// IsStaying reports whether a member can be a successor: it is joining or available.
func IsStaying(member membership.Member) bool {
	if member.Status == membership.StatusJoining {
		member.Status = membership.StatusUp
	}
	return member.Available()
}

// Sleep waits for a time. It returns an error if ctx or the node ends.
func Sleep(ctx context.Context, node Scheduler, d time.Duration) error {
	limited, cancel := node.WithTimeout(ctx, d)
	defer cancel()
	err := node.WaitSignal(limited, nil)
	if limited.Err() == nil {
		return err
	}
	return context.Cause(ctx)
}

package nodecore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/membership"
)

// drainPeriods limits how many probe intervals a node that leaves waits for handlers and calls.
const drainPeriods = 10

// errLeaving is the error of a call that a node no longer makes.
var errLeaving error = endError{closed("the node is leaving")}

// leavePhase is how far a leave has come. A node without steps of libraries begins with finishingCalls.
type leavePhase uint8

const (
	// awaitingHandlers: the handlers of the application still run, and may write to libraries.
	awaitingHandlers leavePhase = iota
	// handingOver: the steps of the libraries run.
	handingOver
	// finishingCalls: the node refuses all calls, finishes those that are open, and then announces the leave.
	finishingCalls
)

// leaving is the progress of a leave.
type leaving struct {
	isBegun, isAnnounced bool
	phase                leavePhase
	handover             handover
	// drainUntil limits the wait for calls before the announcement, and lingerUntil the time that callers get after it.
	drainUntil, lingerUntil membership.Instant
	// unfinished counts the calls of MarkUnfinished that are in force.
	unfinished atomic.Int32
}

// LeaveReserves are times that the earlier phases of a leave cannot use up. A leave has none, unless its context carries them.
type LeaveReserves struct {
	// Handover is the time before the deadline of the context at which the leave stops waiting for handlers.
	Handover time.Duration
	// Announcement is the time after the end of the context in which a member can still confirm the leave.
	Announcement time.Duration
}

// leaveReservesKey is the key of LeaveReserves in a context.
type leaveReservesKey struct{}

// WithLeaveReserves returns a context for a leave with reserves.
func WithLeaveReserves(ctx context.Context, reserves LeaveReserves) context.Context {
	return context.WithValue(ctx, leaveReservesKey{}, reserves)
}

func leaveReservesOf(ctx context.Context) LeaveReserves {
	reserves, _ := ctx.Value(leaveReservesKey{}).(LeaveReserves)
	return reserves
}

// MarkUnfinished makes the announcement of a leave say that members may lack state of this node that they need, unless
// finish is called before it. It waits for the loop. Any other goroutine may call both, and finish only once.
//
// It returns ErrClosed if a leave is past the steps of libraries, because the caller could no longer finish its work.
func (m *Machine) MarkUnfinished() (finish func(), err error) {
	err = m.driver.Do(context.Background(), func(membership.Instant) error {
		if m.Methods.IsDrained() {
			return ErrClosed
		}
		m.leaving.unfinished.Add(1)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return func() { m.leaving.unfinished.Add(-1) }, nil
}

// LeftInOrder reports whether a view shows that a member has left by itself, without the mark of MarkUnfinished. Any
// goroutine may call it.
func (m *Machine) LeftInOrder(view *membership.View, id string) bool {
	return private.Of(m.Coordinator).LeftInOrder(view, id)
}

// BeginLeave begins to leave, unless the node has done so. Only the loop may call it. ctx is that of WaitLeft.
func (m *Machine) BeginLeave(ctx context.Context, now membership.Instant) {
	m.Methods.NoteLeave(ctx)
	m.readiness.isLeaving.Store(true)
	if l := &m.leaving; !l.isBegun {
		l.isBegun, l.drainUntil, l.lingerUntil = true, now.Add(drainPeriods*m.ProbeInterval()), membership.Never
		l.handover.ctx, l.handover.cancel = context.WithCancelCause(ctx)
		if l.handover.steps.isEmpty() {
			m.finishCalls()
		} else {
			m.reserveHandover(ctx)
			m.Methods.DrainPublic()
		}
	}
	m.stepLeaving(now)
}

// reserveHandover ends the wait for handlers early enough for the steps of libraries.
func (m *Machine) reserveHandover(ctx context.Context) {
	if reserve := leaveReservesOf(ctx).Handover; reserve > 0 {
		m.leaving.drainUntil = min(m.leaving.drainUntil, m.driver.Deadline(ctx).Add(-reserve))
	}
}

// finishCalls begins the last phase.
func (m *Machine) finishCalls() {
	m.leaving.phase = finishingCalls
	m.Methods.Drain()
}

// stepLeaving advances the leave, and returns when it must be called again.
func (m *Machine) stepLeaving(now membership.Instant) (next membership.Instant) {
	switch l := &m.leaving; l.phase {
	case awaitingHandlers:
		callTime := max(l.drainUntil.Sub(now), 0)
		if callTime > 0 && m.Methods.AwaitsHandlers() {
			return l.drainUntil
		}
		l.phase = handingOver
		m.scheduler.Go(func() { m.handOver(callTime) })
	case finishingCalls:
		return m.announceAfterCalls(now)
	}
	return membership.Never
}

// announceAfterCalls announces the leave if the calls are finished, and returns when it must be called again.
func (m *Machine) announceAfterCalls(now membership.Instant) (next membership.Instant) {
	l := &m.leaving
	fetchedAt := m.Coordinator.DrainCalls(now, l.lingerUntil)
	if l.isAnnounced {
		return membership.Never
	}
	handlers, open := m.Methods.Unfinished()
	switch isBusy := handlers+open > 0; {
	case isBusy && now < l.drainUntil:
		return l.drainUntil
	case isBusy:
		m.driver.Log(slog.LevelWarn, "leaving before all calls have finished", "running_handlers", handlers, "open_calls", open)
	case now < min(fetchedAt, l.drainUntil):
		return min(fetchedAt, l.drainUntil)
	}
	l.isAnnounced = true
	private.Of(m.Coordinator).SetUnfinished(l.unfinished.Load() > 0)
	_ = m.Coordinator.Leave(now) // it fails only if the node has ended
	return now + 1
}

// WaitLeft waits for the end of a node that has begun to leave, and returns the result of hearsay.Node.Leave. If ctx ends
// first, the node waits for no call any more. If no member has confirmed the announcement then, it ends the node with abort.
func (m *Machine) WaitLeft(ctx context.Context, abort func()) error {
	err := m.waitEnd(ctx, abort)
	if lost := m.leaving.handover.err; lost != nil { // the loop has ended
		return errors.Join(lost, err)
	}
	return err
}

// waitEnd is WaitLeft without the errors of the steps.
func (m *Machine) waitEnd(ctx context.Context, abort func()) error {
	cause := m.driver.WaitSignal(ctx, nil)
	m.leaving.handover.cancel(cause)
	_ = m.driver.Do(context.Background(), func(now membership.Instant) error { // it fails if the node has ended
		m.leaving.drainUntil, m.leaving.lingerUntil = now, now
		m.stepLeaving(now)
		return nil
	})
	if !m.awaitAnnouncement(leaveReservesOf(ctx).Announcement) {
		abort()
		return fmt.Errorf("%w: %w", ErrLeaveUnconfirmed, context.Cause(ctx))
	}
	if err := m.driver.WaitSignal(context.Background(), nil); !errors.Is(err, ErrLeft) {
		return err
	}
	return nil
}

// awaitAnnouncement waits until the leave is announced, and for a confirmation until the reserve is over. It reports whether a member
// has confirmed the leave, or the node has ended by itself.
func (m *Machine) awaitAnnouncement(reserve time.Duration) bool {
	isSettled := func() bool { return m.Err() != nil || m.isLeaveConfirmed.Load() }
	reserved := context.Background()
	if reserve > 0 {
		var cancel context.CancelFunc
		reserved, cancel = m.scheduler.WithTimeout(reserved, reserve)
		defer cancel()
	}
	if m.driver.WaitSignal(context.Background(), m.announced) != nil {
		return true
	}
	if reserve > 0 && !isSettled() {
		_ = m.driver.WaitSignal(reserved, nil) // a confirmation ends the node
	}
	return isSettled()
}

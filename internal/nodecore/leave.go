package nodecore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/hearsay-gossip/hearsay/membership"
)

// drainPeriods limits how many probe intervals a node that leaves waits for handlers and calls.
const drainPeriods = 10

// errLeaving is the error of a call that a node no longer makes.
var errLeaving error = endError{closed("the node is leaving")}

// leaving is the progress of a leave. The node refuses calls, finishes those that are open, and then announces it.
type leaving struct {
	isBegun, isAnnounced bool
	// drainUntil limits the time before the announcement, and lingerUntil that which callers get after it.
	drainUntil, lingerUntil membership.Instant
}

// BeginLeave begins to leave, unless the node has done so. Only the loop may call it. ctx is that of WaitLeft.
func (m *Machine) BeginLeave(ctx context.Context, now membership.Instant) {
	if m.Methods.Drain(ctx); !m.leaving.isBegun {
		m.leaving = leaving{isBegun: true, drainUntil: now.Add(drainPeriods * m.ProbeInterval()), lingerUntil: membership.Never}
	}
	m.stepLeaving(now)
}

// stepLeaving announces the leave if the calls are finished, and returns when it must be called again.
func (m *Machine) stepLeaving(now membership.Instant) (next membership.Instant) {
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
		m.driver.Log(slog.LevelWarn, "leaving before all calls have ended", "running_handlers", handlers, "open_calls", open)
	case now < min(fetchedAt, l.drainUntil):
		return min(fetchedAt, l.drainUntil)
	}
	l.isAnnounced = true
	_ = m.Coordinator.Leave(now) // it fails only if the node has ended
	return now + 1
}

// WaitLeft waits for the end of a node that has begun to leave, and returns the result of hearsay.Node.Leave. If ctx ends
// first, the node waits for no call any more. If no member has confirmed the announcement then, it ends the node with abort.
func (m *Machine) WaitLeft(ctx context.Context, abort func()) error {
	_ = m.driver.WaitSignal(ctx, nil)
	_ = m.driver.Do(context.Background(), func(now membership.Instant) error { // it fails if the node has ended
		m.leaving.drainUntil, m.leaving.lingerUntil = now, now
		m.stepLeaving(now)
		return nil
	})
	if m.driver.WaitSignal(context.Background(), m.announced) == nil && m.Err() == nil && !m.isLeaveConfirmed.Load() {
		abort()
		return fmt.Errorf("%w: %w", ErrLeaveUnconfirmed, context.Cause(ctx))
	}
	if err := m.driver.WaitSignal(context.Background(), nil); !errors.Is(err, ErrLeft) {
		return err
	}
	return nil
}

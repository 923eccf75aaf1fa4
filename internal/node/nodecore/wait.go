package nodecore

import (
	"context"
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/membership"
)

// wait is Driver.WaitSignal with a text for the error of ctx.
func (m *Machine) wait(ctx context.Context, problem string, signal <-chan struct{}) error {
	err := m.driver.WaitSignal(ctx, signal)
	if err != nil && !errors.As(err, new(endError)) {
		return fmt.Errorf("hearsay: %s: %w", problem, errortext.Cause(err))
	}
	return err
}

// WaitJoined is that of hearsay.Node.
func (m *Machine) WaitJoined(ctx context.Context) error {
	if m.Err() != nil {
		return m.driver.WaitSignal(context.Background(), nil) // the reason, once the driver has ended, too
	}
	return m.wait(ctx, "not joined yet", m.joined)
}

// convergence is a Converged event for which callers wait. done is closed when it has come.
type convergence struct {
	done    chan struct{}
	event   membership.Converged
	waiters int
}

// WaitConverged is that of hearsay.Node. The coordinator asks the members for as long as somebody waits.
//
// A caller that finds a wait in progress gets the next one. To begin anew for each caller would let frequent calls
// starve all of them.
func (m *Machine) WaitConverged(ctx context.Context) (membership.Converged, error) {
	var own *convergence
	if err := m.driver.Do(ctx, func(now membership.Instant) error {
		if m.nextConvergence == nil {
			m.nextConvergence = &convergence{done: make(chan struct{})}
		}
		own = m.nextConvergence
		own.waiters++
		if m.convergence == nil {
			m.beginConvergence(now)
		}
		return nil
	}); err != nil {
		return membership.Converged{}, m.wait(ctx, "not converged yet", nil)
	}
	if err := m.wait(ctx, "not converged yet", own.done); err != nil {
		_ = m.driver.Do(context.Background(), func(now membership.Instant) error { // fails after the end of the node
			if ids := m.Coordinator.Condition(now).Unconfirmed; len(ids) > 0 {
				err = fmt.Errorf("%w; no confirmation from %s: run hearsay doctor", err, diagnosis.List(ids))
			}
			own.waiters--
			if own.waiters == 0 && own == m.convergence {
				m.beginConvergence(now)
			}
			return nil
		})
		return membership.Converged{}, err
	}
	return own.event, nil
}

// beginConvergence replaces the present wait by the next one, if somebody wants that.
func (m *Machine) beginConvergence(now membership.Instant) {
	m.convergence, m.nextConvergence = m.nextConvergence, nil
	if m.convergence != nil && m.convergence.waiters == 0 {
		m.convergence = nil
	}
	m.Coordinator.AwaitConverged(now, m.convergence != nil)
}

func (m *Machine) completeConvergence(event membership.Converged) {
	m.convergence.event = event
	close(m.convergence.done)
	m.beginConvergence(m.tickedAt)
}

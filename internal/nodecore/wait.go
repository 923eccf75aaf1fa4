package nodecore

import (
	"context"
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay/membership"
)

// wait is Driver.WaitSignal with a text for the error of ctx.
func (m *Machine) wait(ctx context.Context, problem string, signal <-chan struct{}) error {
	err := m.driver.WaitSignal(ctx, signal)
	if err != nil && !errors.As(err, new(endError)) {
		return fmt.Errorf("hearsay: %s: %w", problem, err)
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

// convergence is the next Converged event. done is closed when it has come.
type convergence struct {
	done    chan struct{}
	event   membership.Converged
	waiters int
}

// WaitConverged is that of hearsay.Node. The coordinator asks the members for as long as somebody waits.
func (m *Machine) WaitConverged(ctx context.Context) (membership.Converged, error) {
	var next *convergence
	if err := m.driver.Do(ctx, func(now membership.Instant) error {
		if m.convergence == nil {
			m.convergence = &convergence{done: make(chan struct{})}
		}
		next = m.convergence
		next.waiters++
		m.Coordinator.AwaitConverged(now, true)
		return nil
	}); err != nil {
		return membership.Converged{}, m.wait(ctx, "not converged yet", nil)
	}
	if err := m.wait(ctx, "not converged yet", next.done); err != nil {
		_ = m.driver.Do(context.Background(), func(now membership.Instant) error { // fails after the end of the node
			if next.waiters--; next.waiters == 0 && next == m.convergence {
				m.convergence = nil
				m.Coordinator.AwaitConverged(now, false)
			}
			return nil
		})
		return membership.Converged{}, err
	}
	return next.event, nil
}

func (m *Machine) completeConvergence(event membership.Converged) {
	m.convergence.event = event
	close(m.convergence.done)
	m.convergence = nil
	m.Coordinator.AwaitConverged(m.tickedAt, false)
}

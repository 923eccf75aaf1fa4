package nodecore

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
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
	// isTolerant is true if a caller accepts a result apart from quarantines, and isPartial if the result is such a one.
	isTolerant, isPartial bool
}

// agreement is what a caller waits for.
type agreement int

const (
	// agreementOfAll means that all live members show the same members.
	agreementOfAll agreement = iota
	// agreementApartFromQuarantines lets each of them omit the members that it has quarantined.
	agreementApartFromQuarantines
)

// WaitConverged is that of hearsay.Node.
func (m *Machine) WaitConverged(ctx context.Context) (membership.Converged, error) {
	for {
		// A partial result is for another caller, who has shared the wait.
		result, isPartial, err := m.awaitConvergence(ctx, agreementOfAll)
		if !isPartial {
			return result, err
		}
	}
}

// WaitConvergedApartFromQuarantines is WaitConverged for operators and for a stop. It does not wait for the members that this node has
// quarantined, and lets the others hide those that they have quarantined. isPartial reports that either was necessary.
func (m *Machine) WaitConvergedApartFromQuarantines(ctx context.Context) (result membership.Converged, isPartial bool, err error) {
	return m.awaitConvergence(ctx, agreementApartFromQuarantines)
}

// awaitConvergence returns the result of one wait. The coordinator asks the members for as long as somebody waits.
//
// A caller that finds a wait in progress gets the next one. To begin anew for each caller would let frequent calls
// starve all of them.
func (m *Machine) awaitConvergence(ctx context.Context, wanted agreement) (result membership.Converged, isPartial bool, err error) {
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
		if wanted == agreementApartFromQuarantines {
			own.isTolerant = true
			private.Of(m.Coordinator).TolerateQuarantines() // an earlier wait must end too, or this one would never begin
		}
		return nil
	}); err != nil {
		return membership.Converged{}, false, m.wait(ctx, "not converged yet", nil)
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
		return membership.Converged{}, false, err
	}
	return own.event, own.isPartial, nil
}

// beginConvergence replaces the present wait by the next one, if somebody wants that.
func (m *Machine) beginConvergence(now membership.Instant) {
	m.convergence, m.nextConvergence = m.nextConvergence, nil
	if m.convergence != nil && m.convergence.waiters == 0 {
		m.convergence = nil
	}
	m.Coordinator.AwaitConverged(now, m.convergence != nil)
	if m.convergence != nil && m.convergence.isTolerant {
		private.Of(m.Coordinator).TolerateQuarantines()
	}
}

// stepConvergence ends the present wait if it has a result. event is the Converged event of this step, or nil.
func (m *Machine) stepConvergence(event *membership.Converged) {
	if m.convergence == nil {
		return
	}
	result := cmp.Or(event, private.Of(m.Coordinator).PartialConvergence())
	if result == nil {
		return
	}
	m.convergence.event = *result
	m.convergence.isPartial = event == nil
	close(m.convergence.done)
	m.beginConvergence(m.tickedAt)
}

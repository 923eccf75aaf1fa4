package nodecore

import (
	"context"
	"errors"

	"github.com/hearsay-gossip/hearsay/membership"
)

// draining has what Drain waits for.
type draining struct {
	// preparations run before the node reports that it is unhealthy, and waits afterwards.
	preparations, waits steps
	// whenIsolated end the waits for convergence, which an isolated node never reaches. Only the loop uses them.
	whenIsolated []context.CancelCauseFunc
}

// OnDrain is that of hearsay.Node.
func (m *Machine) OnDrain(wait Step) (remove func()) { return m.draining.waits.add(wait) }

// BeforeDrain is that of hearsay.Runtime.
func (m *Machine) BeforeDrain(step Step) (remove func()) { return m.draining.preparations.add(step) }

var errIsolated = errors.New("no other member answers")

// Drain is that of hearsay.Node. setHealth is the node's SetHealth.
func (m *Machine) Drain(ctx context.Context, setHealth func(membership.Health) error) error {
	if err := m.Err(); err != nil {
		return err
	}
	m.readiness.isDraining.Store(true)
	m.expectSuccessors()
	problems := m.draining.preparations.run(ctx)
	if err := setHealth(membership.HealthUnhealthy); err != nil {
		return errors.Join(append(problems, m.Err())...) // the node has ended, or is an observer, which has no work
	}
	handovers := errors.Join(m.draining.waits.run(ctx)...)
	if handovers == nil {
		m.noteDrained()
	}
	return errors.Join(append(problems, handovers, m.waitKnown(ctx))...)
}

// endDrain follows the recovery of an unhealthy member. Its next stop begins anew.
func (m *Machine) endDrain() {
	m.readiness.isDraining.Store(false)
	m.newcomers.awaitedUntil = 0
	m.successors.forget()
}

// waitKnown waits until all other members that the node reaches have its changes.
func (m *Machine) waitKnown(ctx context.Context) error {
	if !m.HasJoined() {
		return nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	_ = m.driver.Do(ctx, func(membership.Instant) error { // WaitConverged has the same error
		m.draining.whenIsolated = append(m.draining.whenIsolated, cancel)
		return nil
	})
	if _, _, err := m.WaitConvergedApartFromQuarantines(ctx); !errors.Is(err, errIsolated) {
		return err
	}
	return nil
}

func (m *Machine) stepDraining() {
	if d := &m.draining; len(d.whenIsolated) > 0 && m.Isolated() {
		for _, cancel := range d.whenIsolated {
			cancel(errIsolated)
		}
		d.whenIsolated = nil
	}
}

package nodecore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/membership"
)

const (
	// If Leave has no deadline, each step gets stepPeriods.
	stepPeriods = 30
	// stepGrace is the time for which Leave waits for a step whose context has ended. It may still write a file.
	stepGrace = 10 * time.Second
)

// handover is the phase of a leave in which the steps of libraries run.
type handover struct {
	steps steps
	// ctx is that of the first Leave. cancel ends it when that of any other Leave ends.
	ctx    context.Context
	cancel context.CancelCauseFunc
	// err has the errors of the steps. The loop writes it before the announcement.
	err error
}

// SetScheduler must come before the first OnLeave or AddPart.
func (m *Machine) SetScheduler(s nodeapi.Scheduler) { m.scheduler = s }

// OnLeave is that of hearsay.Runtime.
func (m *Machine) OnLeave(step Step) (remove func()) { return m.leaving.handover.steps.add(step) }

// handOver runs the steps outside the loop, and then lets the leave continue. callTime is what remains of the time for calls.
func (m *Machine) handOver(callTime time.Duration) {
	h := &m.leaving.handover
	m.expectSuccessors()
	var problems []error
	for m.Err() == nil {
		step, ok := h.steps.pop()
		if !ok {
			break
		}
		problems = append(problems, m.runStep(step))
	}
	_ = m.driver.Do(context.Background(), func(now membership.Instant) error { // it fails if the node has ended
		if h.err = errors.Join(problems...); h.err != nil {
			m.driver.Log(slog.LevelWarn, "leaving before all work is handed over", "error", h.err)
		}
		if h.ctx.Err() == nil {
			m.leaving.drainUntil = now.Add(callTime)
		}
		m.finishCalls()
		m.stepLeaving(now)
		return nil
	})
}

// runStep returns the result of a step, or an error if the step hangs.
func (m *Machine) runStep(step Step) error {
	h := &m.leaving.handover
	ctx := h.ctx
	if m.driver.Deadline(ctx) == membership.Never {
		var cancel context.CancelFunc
		ctx, cancel = m.scheduler.WithTimeout(ctx, m.periods(stepPeriods))
		defer cancel()
	}
	var result error
	done := make(chan struct{})
	m.scheduler.Go(func() {
		defer close(done)
		result = step(ctx)
	})
	if m.driver.WaitSignal(ctx, done) == nil {
		return result
	}
	grace, cancel := m.scheduler.WithTimeout(context.Background(), stepGrace)
	defer cancel()
	if err := m.driver.WaitSignal(grace, done); err != nil {
		return fmt.Errorf("hearsay: an OnLeave step is still running %v after its context was done, so its work may be lost: %w", stepGrace, errortext.Cause(err))
	}
	return result
}

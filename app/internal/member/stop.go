package member

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// This file has what a real and a simulated member both give to package stopping: the program's steps, and its running requests.

// LeaveTimeout is the default time for a stop. It is longer than the agent's, because maps have data to hand over. Kubernetes kills
// a process after 30 s.
const LeaveTimeout = 25 * time.Second

var errStepHangs = errors.New("app: a step of OnStop has not returned, so its work may be lost: make it stop when its context ends")

// stopStep is a function of App.OnStop. It runs once, even if several stops ask for it.
type stopStep struct {
	run func(context.Context) error
	// done is nil before the step begins, and is closed when it has returned. Member.mu protects it, and err.
	done chan struct{}
	// err is the result, or errStepHangs while the step runs.
	err error
}

// AddStopStep adds a step to the stop.
func (m *Member) AddStopStep(step func(context.Context) error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stopSteps = append(m.stopSteps, &stopStep{run: step})
}

// stopStepsInOrder is stopping.Service.Steps. The step that was added last comes first.
func (m *Member) stopStepsInOrder() (all []func(context.Context)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, step := range slices.Backward(m.stopSteps) {
		all = append(all, func(ctx context.Context) { m.runOnce(ctx, step) })
	}
	return all
}

// runOnce runs a step, or waits for the stop that has begun it.
func (m *Member) runOnce(ctx context.Context, step *stopStep) {
	m.mu.Lock()
	hasBegun := step.done != nil
	if !hasBegun {
		step.done, step.err = make(chan struct{}), errStepHangs
	}
	m.mu.Unlock()
	if hasBegun {
		_ = m.node.WaitSignal(ctx, step.done) // StopFailure reports a step that goes on
		return
	}
	defer close(step.done)
	err := step.run(ctx)
	m.mu.Lock()
	defer m.mu.Unlock()
	step.err = err
}

// RunRemainingSteps runs the steps that have not begun. It is for a member that ends without a stop of its service.
func (m *Member) RunRemainingSteps(ctx context.Context) {
	m.mu.Lock()
	remaining := slices.DeleteFunc(slices.Clone(m.stopSteps), func(step *stopStep) bool { return step.done != nil })
	m.mu.Unlock()
	for _, step := range slices.Backward(remaining) {
		m.runOnce(ctx, step)
	}
}

// StopFailure returns the errors of the steps that have begun.
func (m *Member) StopFailure() (err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, step := range slices.Backward(m.stopSteps) {
		err = errors.Join(err, step.err)
	}
	return err
}

// Requests counts the handlers that run. Unlike http.Server, it includes those that have hijacked their connection, as for a
// WebSocket. The zero value has none. It is safe for concurrent use.
type Requests struct {
	mu      sync.Mutex
	running int
	// idle is closed when the last handler returns. It is nil unless somebody waits for that.
	idle chan struct{}
}

// Serve runs a handler, and counts it meanwhile.
func (q *Requests) Serve(handler http.Handler, w http.ResponseWriter, r *http.Request) {
	q.add(1)
	defer q.add(-1)
	handler.ServeHTTP(w, r)
}

func (q *Requests) add(change int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.running += change
	if q.running == 0 && q.idle != nil {
		close(q.idle)
		q.idle = nil
	}
}

// Wait waits until no handler runs. It fails if ctx or the node ends first.
func (q *Requests) Wait(ctx context.Context, node hearsay.AnyNode) error {
	q.mu.Lock()
	if q.running > 0 && q.idle == nil {
		q.idle = make(chan struct{})
	}
	idle := q.idle
	q.mu.Unlock()
	if idle == nil {
		return nil
	}
	return node.WaitSignal(ctx, idle)
}

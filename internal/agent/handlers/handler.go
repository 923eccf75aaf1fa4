package handlers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/messages"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
)

// maxAnswerMargin is the most time that is kept to tell the caller that a handler is too slow.
const maxAnswerMargin = 500 * time.Millisecond

var errDeadline = errors.New("the call has reached its deadline")

// call is what a target gets.
type call struct {
	method, caller string
	request        []byte
	isJSON         bool
	// maxResponse is the largest number of bytes in the response.
	maxResponse int
	// awaited ends when the caller waits no longer. Work that has not begun by then does not begin.
	awaited context.Context
	// run is set when a program has started.
	run atomic.Pointer[program.Run]

	// settled is closed when response and err are set.
	settled  chan struct{}
	response []byte
	err      error
}

// target is a program or a service.
type target interface {
	// open prepares the target for the calls of a node.
	open(agent Agent)
	// start waits for the turn of a call until queued ends. It calls onQueued if it must wait.
	start(queued context.Context, c *call, onQueued func()) error
	// answer does the work of a call that has started, and stops it when ctx is done. The result is valid also with an error.
	answer(ctx context.Context, c *call) (program.Result, error)
	// attribute names the target in the log, without anything that may be secret.
	attribute() slog.Attr
}

// handler is one method with its target.
type handler struct {
	messages.Method
	set     *Set
	target  target
	timeout time.Duration
	stopOn  string
	journal *program.Journal
}

// handle answers one call. Its work can go on after that.
func (h *handler) handle(ctx context.Context, request []byte) (_ []byte, err error) {
	c := &call{method: h.Name, caller: hearsay.CallerID(ctx), settled: make(chan struct{})}
	awaited, endWait := withEndOf(ctx, h.set.answering)
	defer endWait()
	c.awaited = awaited
	if err = h.setRequest(c, request); err == nil {
		err = h.set.begin(c, func() { h.work(ctx, c) })
	}
	if err != nil {
		h.journal.NotBegun(err, "caller", c.caller)
		return nil, err
	}
	return h.await(ctx, c)
}

// work sets the answer of a call, and logs it.
func (h *handler) work(ctx context.Context, c *call) {
	ctx, cancel := h.workContext(ctx)
	defer cancel()
	if c.err = h.start(c); c.err != nil {
		h.journal.NotBegun(c.err, "caller", c.caller)
		return
	}
	logEnd := h.journal.Begin("caller", c.caller)
	logEnd(h.finish(ctx, c))
}

// start takes a call through the queue.
func (h *handler) start(c *call) error {
	limit := h.queueTime(c.awaited)
	queued, cancel := context.WithTimeoutCause(c.awaited, limit, fmt.Errorf("the call has waited for %v", limit.Round(time.Millisecond)))
	defer cancel()
	return h.target.start(queued, c, func() { h.journal.Queued("caller", c.caller) })
}

// queueTime returns how long a call may wait for its turn. It is better refused than stopped midway, so work that the
// caller's deadline stops keeps its whole timeout, or half of the caller's time.
func (h *handler) queueTime(call context.Context) time.Duration {
	left, margin, ok := timeLeft(call)
	if !ok {
		return h.timeout
	}
	usable := left - margin
	if h.stopOn != settings.StopOnTimeout {
		usable -= min(h.timeout, left/2)
	}
	return min(h.timeout, usable)
}

// finish sets the answer of a call that has started, and returns what the log says about it.
func (h *handler) finish(ctx context.Context, c *call) (program.Result, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, h.timeout, fmt.Errorf("no answer within %v, the timeout of the handler", h.timeout))
	defer cancel()
	result, err := h.target.answer(ctx, c)
	if err != nil {
		c.err = withOutput(err, result)
		return result, err
	}
	c.response, c.err = h.responseOf(result)
	return result, c.err
}

// workContext returns the context whose end stops the work of a call before its timeout.
func (h *handler) workContext(call context.Context) (context.Context, context.CancelFunc) {
	parent := context.Background()
	switch h.stopOn {
	case settings.StopOnCancel:
		parent = call // it also ends with the node
	case settings.StopOnDeadline:
		parent = h.set.working
	}
	left, margin, ok := timeLeft(call)
	if !ok || h.stopOn == settings.StopOnTimeout {
		return context.WithCancel(parent)
	}
	given := left - margin
	return context.WithTimeoutCause(parent, given, fmt.Errorf("no answer within %v, the time that the caller has given", given.Round(time.Millisecond)))
}

// await returns the answer of a call, or its state just before the caller or the node would give up.
func (h *handler) await(ctx context.Context, c *call) ([]byte, error) {
	var due <-chan time.Time
	if left, margin, ok := timeLeft(ctx); ok {
		due = time.After(left - margin/2) // a program that ends at SIGTERM has done so
	}
	select {
	case <-c.settled:
		return c.response, c.err
	case <-due:
		return c.interimAnswer(errDeadline)
	case <-h.set.answering.Done():
		return c.interimAnswer(program.ErrStopping)
	}
}

// interimAnswer says how far the work has come.
func (c *call) interimAnswer(reason error) ([]byte, error) {
	run := c.run.Load()
	if run == nil {
		return nil, fmt.Errorf("%w, and the handler has not finished; the member logs its result", reason)
	}
	if result, err := run.Result(); err != nil {
		return nil, withOutput(fmt.Errorf("%w, and %w; the member logs its result", reason, err), result)
	}
	<-c.settled // it has just succeeded
	return c.response, c.err
}

// timeLeft returns the time until the caller's deadline, if there is one, and the part of it that is kept for the answer.
func timeLeft(call context.Context) (left, margin time.Duration, ok bool) {
	deadline, ok := call.Deadline()
	left = time.Until(deadline)
	return left, min(left/10, maxAnswerMargin), ok
}

// withEndOf returns a child of ctx that also ends with another context.
func withEndOf(ctx, other context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(other, func() { cancel(context.Cause(other)) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

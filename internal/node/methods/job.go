package methods

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/membership"
)

// Job is a call that the node handles.
type Job struct {
	handler             handler
	request             *membership.CallRequest
	startedAt           membership.Instant
	response            []byte
	code                uint32
	hasFailed, isPooled bool
	ctx                 handlerContext
	// cancel is nil unless the method is cancelable. isLeaving: the handler has called Leave.
	cancel    context.CancelCauseFunc
	isLeaving bool
	// answer is the argument of Run. The first result calls it, and sets hasResult.
	answer    func()
	hasResult atomic.Bool
}

// Request returns the call as the coordinator has received it.
func (j *Job) Request() *membership.CallRequest { return j.request }

// Timeout returns the time from now until the caller gives up, if it does.
func (j *Job) Timeout(now membership.Instant) (timeout time.Duration, ok bool) {
	return j.request.Deadline.Sub(now), j.request.Deadline != membership.Never
}

var errAbandoned = fmt.Errorf("the caller has canceled the call, or is gone: %w", context.Canceled)

// Context returns the context for Run, without the deadline. Only the goroutine of the protocol may call it.
func (j *Job) Context(node context.Context) context.Context {
	j.ctx.Context = node
	var ctx context.Context = &j.ctx
	if j.handler.Cancelable {
		ctx, j.cancel = context.WithCancelCause(ctx)
		j.request.OnAbandon(func() { j.cancel(errAbandoned) })
	}
	return ctx
}

var errGoexit = errors.New("the handler called runtime.Goexit")

// maxErrorBytes limits the text of a handler's error.
const maxErrorBytes = 1000

// Run runs the handler, on any goroutine, unless ctx has ended. It calls answer once, which must lead to Set.Answer.
// If the handler has panicked, problem has the value and the stack. Otherwise one bad request to all members would
// end them all.
func (j *Job) Run(ctx context.Context, answer func()) (problem error) {
	j.answer = answer
	var response []byte
	err := errGoexit
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the handler has panicked: %v", cause)
			problem = fmt.Errorf("call of %q by %s: %w\n%s", j.handler.Name, j.request.Caller, err, debug.Stack())
		}
		j.complete(response, err)
	}()
	if ctx.Err() != nil {
		err = fmt.Errorf("the handler has not begun: %w", context.Cause(ctx))
		return nil
	}
	response, err = j.ctx.run(ctx, j.handler.handle, j.request.Payload)
	return nil
}

// complete ends the call, unless it has a result already.
func (j *Job) complete(response []byte, err error) {
	if j.hasResult.Swap(true) {
		return
	}
	j.response = response
	if err != nil {
		text := fmt.Sprint(err) // it survives a panic in the method Error
		j.response, j.code, j.hasFailed = []byte(text[:min(len(text), maxErrorBytes)]), CodeOf(err), true
	}
	if j.cancel != nil {
		j.cancel(nil)
	}
	j.answer()
}

// Respond ends the call of the handler with a context, from any goroutine. What that handler returns afterwards is dropped.
func Respond(ctx context.Context, response []byte) { jobOf(ctx).complete(response, nil) }

// PassResponse says that the handler with a context returns a pooled buffer, and gives it up.
func PassResponse(ctx context.Context) {
	if j := jobOf(ctx); j != nil {
		j.isPooled = true
	}
}

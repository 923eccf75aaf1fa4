package methods

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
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

// Run runs the handler, on any goroutine, unless ctx has ended. It then calls finish, which must lead to Set.Answer.
// If the handler has panicked, problem has the value and the stack. Otherwise one bad request to all members would
// end them all.
func (j *Job) Run(ctx context.Context, finish func(problem error)) {
	err := errGoexit
	defer func() {
		var problem error
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the handler has panicked: %v", cause)
			problem = fmt.Errorf("call of %q by %s: %w\n%s", j.handler.Name, j.request.Caller, err, debug.Stack())
		}
		if err != nil {
			text := fmt.Sprint(err) // it survives a panic in the method Error
			j.response, j.code, j.hasFailed = []byte(text[:min(len(text), maxErrorBytes)]), CodeOf(err), true
		}
		if j.cancel != nil {
			j.cancel(nil)
		}
		finish(problem)
	}()
	if ctx.Err() != nil {
		err = fmt.Errorf("the handler has not begun: %w", context.Cause(ctx))
		return
	}
	j.response, err = j.ctx.run(ctx, j.handler.handle, j.request.Payload)
}

// PassResponse says that the handler with a context returns a pooled buffer, and gives it up.
func PassResponse(ctx context.Context) {
	if j := jobOf(ctx); j != nil {
		j.isPooled = true
	}
}

package methods

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay/membership"
)

// CallInfo describes a call to an Interceptor.
type CallInfo struct {
	Method   string
	Key      string
	Incoming bool
}

func (c CallInfo) isPrivate() bool { return strings.HasPrefix(c.Method, PrivatePrefix) }

// Interceptor wraps the calls that a node makes and handles.
type Interceptor func(ctx context.Context, call CallInfo, next func(context.Context) error) error

// Host is the node of a Pipeline.
type Host interface {
	// Elapsed reads its monotonic clock.
	Elapsed() membership.Instant
	// WaitSignal is that of hearsay.AnyNode.
	WaitSignal(ctx context.Context, signal <-chan struct{}) error
}

// Pipeline is what all calls of a node pass, whether they go to a member or to a key: interceptors, metrics and the budget for
// decoded requests. It is safe for concurrent use.
type Pipeline struct {
	id           string
	host         Host
	interceptors atomic.Pointer[[]Interceptor]
	meter        meter
	budget       budget
}

// NewPipeline returns the pipeline of the node with an ID.
func NewPipeline(id string, host Host) *Pipeline {
	p := &Pipeline{id: id, host: host}
	p.interceptors.Store(new([]Interceptor))
	return p
}

// Intercept adds an interceptor inside the earlier ones.
func (p *Pipeline) Intercept(interceptor Interceptor) {
	for {
		old := p.interceptors.Load()
		if p.interceptors.CompareAndSwap(old, new(append(slices.Clip(*old), interceptor))) {
			return
		}
	}
}

// interceptorsOf returns none for hearsay's own libraries, which the application must not be able to break.
func (p *Pipeline) interceptorsOf(call CallInfo) []Interceptor {
	if call.isPrivate() {
		return nil
	}
	return *p.interceptors.Load()
}

// Sender makes a call.
type Sender func(ctx context.Context) ([]Answer[[]byte], error)

// Call makes a call through the interceptors.
func (p *Pipeline) Call(ctx context.Context, call CallInfo, send Sender) (answers []Answer[[]byte], err error) {
	began := p.host.Elapsed()
	if chain := p.interceptorsOf(call); len(chain) > 0 {
		answers, err = p.callThrough(ctx, chain, call, send)
	} else {
		answers, err = p.checkAndSend(ctx, call, send)
	}
	p.meter.add(call, outcomeOf(err), p.host.Elapsed().Sub(began))
	return answers, err
}

func (p *Pipeline) checkAndSend(ctx context.Context, call CallInfo, send Sender) ([]Answer[[]byte], error) {
	if _, err := EncodedHeaders(ctx); err != nil && !call.isPrivate() {
		return nil, NotCalled(call.Method, err)
	}
	return send(withTrailer(ctx, call.Method, p.id))
}

func (p *Pipeline) callThrough(
	ctx context.Context, chain []Interceptor, call CallInfo, send Sender,
) (answers []Answer[[]byte], err error) {
	hasBegun := false
	err = intercept(ctx, chain, call, func(ctx context.Context) (err error) {
		hasBegun = true
		answers, err = p.checkAndSend(ctx, call, send)
		return err
	})
	if !hasBegun {
		return nil, NotCalled(call.Method, err)
	}
	return answers, err
}

// HandleKeyed runs the handler of a keyed call. It gets the deadline, the cancellation and the headers of ctx, but no other value,
// so it cannot tell whether the key is local.
func (p *Pipeline) HandleKeyed(ctx context.Context, call CallInfo, caller string, handle Handler, request []byte) ([]byte, error) {
	own := &handlerContext{withoutValues{ctx}, handling{CallInfo: call, pipeline: p, caller: caller, headers: headersOf(ctx), job: jobOf(ctx)}}
	return own.run(own, handle, request)
}

// run runs a handler inside the interceptors.
func (h *handling) run(ctx context.Context, handle Handler, request []byte) (response []byte, err error) {
	if !h.isPrivate() { // a private method passes the trailer on to the keyed call that it carries
		h.takeTrailer()
	}
	p := h.pipeline
	began, result := p.host.Elapsed(), outcomeError
	defer func() { // also after a panic
		p.budget.resize(h, 0)
		p.meter.add(h.CallInfo, result, p.host.Elapsed().Sub(began))
	}()
	if chain := p.interceptorsOf(h.CallInfo); len(chain) > 0 {
		response, err = handleThrough(ctx, chain, h.CallInfo, handle, request)
	} else {
		response, err = handle(ctx, request)
	}
	if err == nil {
		result = outcomeOK
	}
	return response, err
}

func handleThrough(ctx context.Context, chain []Interceptor, call CallInfo, handle Handler, request []byte) (response []byte, err error) {
	err = intercept(ctx, chain, call, func(ctx context.Context) (err error) {
		response, err = handle(ctx, request)
		return err
	})
	return response, err
}

var (
	errSkipped  = errors.New("an interceptor has neither called next nor returned an error")
	errRepeated = errors.New("an interceptor has called next twice: retry around the call instead")
)

// intercept runs a function at most once, inside a chain. The result is nil only if it has succeeded, because there is no response
// otherwise.
func intercept(ctx context.Context, chain []Interceptor, call CallInfo, last func(context.Context) error) error {
	if len(chain) == 0 {
		return last(ctx)
	}
	inner, isUsed := errSkipped, false
	err := chain[0](ctx, call, func(ctx context.Context) error {
		if isUsed {
			return errRepeated
		}
		isUsed = true
		inner = intercept(ctx, chain[1:], call, last)
		return inner
	})
	return cmp.Or(err, inner)
}

package sharded

import (
	"context"
	"errors"
	"time"

	"github.com/hearsay-gossip/hearsay"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyhttp"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/semaphore"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/transfer"
)

// This file carries the requests of package keyhttp as keyed calls. They are routed and run like typed requests (request_route.go).
// They have a method of their own, because they can exceed the size of a call, and the receiver finds their handler by HTTP's rules.

// fetchedBytes limits the large requests of other members that a member has in memory.
const fetchedBytes = 64 << 20

// httpCalls implements keyhttp.Router, and handles its calls.
type httpCalls struct {
	s *Service
	// exchanges has the calls that this member has open.
	exchanges transfer.Exchanges
	// room has fetchedBytes.
	room semaphore.Semaphore
}

func newHTTPCalls(s *Service) *httpCalls {
	return &httpCalls{
		s:         s,
		exchanges: transfer.Exchanges{MaxMessageBytes: keyhttp.MaxMessageBytes},
		room:      semaphore.Semaphore{Capacity: fetchedBytes},
	}
}

// RouteByKey implements keyhttp.Router.
func (h *httpCalls) RouteByKey(ctx context.Context, key string, q *keyhttp.Request) *keyhttp.Failure {
	r := h.newRouted(q)
	r.key = key
	return failureOf(h.s.route(ctx, r))
}

func failureOf(r *refusal) *keyhttp.Failure {
	if r == nil {
		return nil
	}
	return &keyhttp.Failure{Reason: r.text, MayHaveChanged: r.mayHaveChanged, IsFinal: r.isFinal}
}

// newRouted returns a keyed request without its key.
func (h *httpCalls) newRouted(q *keyhttp.Request) *routedRequest {
	r, effect := &routedRequest{}, q.Effect()
	r.isWrite = effect != keyhttp.Reads
	r.isDeletion = effect == keyhttp.Deletes
	r.isIdempotent = r.isDeletion || effect == keyhttp.Replaces
	r.run = func(uint64) (replaces bool) {
		result := q.Run(r.ctx)
		r.hasPanicked = result == keyhttp.Panicked
		r.hasHandlerError = r.hasPanicked || result == keyhttp.Failed
		return r.isIdempotent && result == keyhttp.Succeeded
	}
	r.forward = func(ctx context.Context, to *member, op *shardedv1.Operation) error {
		_, err := h.send(ctx, to, &shardedv1.HTTPCall{Operation: op}, q)
		return err
	}
	return r
}

// send completes a call, and gives q the response of another member. The error is a refusal.
func (h *httpCalls) send(ctx context.Context, to *member, call *shardedv1.HTTPCall, q *keyhttp.Request) (served shardSet, err error) {
	s, request := h.s, q.Encode()
	room := fragmentBytes - len(call.Operation.Key)
	if room < 0 || request.Size() > keyhttp.MaxMessageBytes {
		return nil, &refusal{text: "the key or the headers are too large for another member", isFinal: true}
	}
	id := transfer.ID{Caller: to.ID, Number: s.newNumber()}
	defer h.exchanges.Close(id)
	call.Request = request.Payload(room)
	call.Instance = instanceOf(s.identity.publicKey)
	call.Transfer = id.Number
	call.Lineage = s.binding.groupLineage.Load()
	encoded, err := s.calls.call(ctx, to, httpMethod, func(token []byte) []byte {
		h.exchanges.Open(id, token, request)
		call.Token = token
		return call.AppendTo(make([]byte, 0, call.Size()))
	})
	var answer shardedv1.HTTPAnswer
	if err == nil {
		err = answer.Unmarshal(encoded)
	}
	switch {
	case errors.Is(err, hearsay.ErrNoHandler):
		return nil, refusef("%s takes no HTTP requests by calls: it is starting, or must be upgraded from release 0.6", to.ID)
	case err != nil:
		return nil, s.refusalOfCall(to, err)
	case answer.Outcome != nil:
		return nil, errorOf(answer.Outcome)
	case answer.Response == nil && call.IsForAll:
		return nil, nil
	}
	response, err := h.exchanges.Response(id, answer.Response)
	if err == nil {
		err = q.DecodeResponse(response)
	}
	if err != nil {
		return nil, s.refusalOfCall(to, err)
	}
	return answer.Served, nil
}

// handle serves an HTTP request that another member has forwarded.
func (h *httpCalls) handle(ctx context.Context, encoded []byte) ([]byte, error) {
	call := &shardedv1.HTTPCall{}
	if err := call.Unmarshal(encoded); err != nil || call.Operation == nil || call.Request == nil {
		return nil, errors.Join(errors.New("this method is for the other members"), err)
	}
	answer, err := h.answer(ctx, call)
	if err != nil {
		answer = &shardedv1.HTTPAnswer{Outcome: outcomeOf(err)}
	}
	return answer.AppendTo(make([]byte, 0, answer.Size())), nil
}

// answer serves a call, and returns the response to its caller.
func (h *httpCalls) answer(ctx context.Context, call *shardedv1.HTTPCall) (*shardedv1.HTTPAnswer, error) {
	s := h.s
	if err := s.calls.checkForwarder(ctx, call.Token, call.Lineage); err != nil {
		return nil, err
	}
	back := transfer.Callback{
		Node: s.node, Member: hearsay.CallerID(ctx), Method: pieceMethod + call.Instance, Token: call.Token, Transfer: call.Transfer,
	}
	answer := &shardedv1.HTTPAnswer{}
	response, err := h.receive(ctx, call, back, answer)
	switch {
	case errors.Is(err, keyhttp.ErrNoRoutes) && call.IsForAll && !s.servesAnyShard(): // the member has nothing to list
		return &shardedv1.HTTPAnswer{}, nil
	case errors.Is(err, keyhttp.ErrRejected):
		return nil, &refusal{text: err.Error(), mayHaveChanged: true, isFinal: true}
	case errors.Is(err, keyhttp.ErrMisrouted):
		return nil, inDoubt(err)
	case err != nil:
		return nil, err
	}
	if answer.Response, err = back.Push(ctx, response, fragmentBytes-len(answer.Served)); err != nil {
		return nil, inDoubt(refusef("%s cannot return the response: %v", s.node.ID(), err))
	}
	return answer, nil
}

// receive fetches the request of a call, and passes it to the program. For Service.All, it sets answer.Served.
func (h *httpCalls) receive(
	ctx context.Context, call *shardedv1.HTTPCall, back transfer.Callback, answer *shardedv1.HTTPAnswer,
) (transfer.Message, error) {
	s, op, arrived := h.s, call.Operation, h.s.node.Now()
	request, free, err := h.fetch(ctx, call, back)
	if err != nil {
		return transfer.Message{}, err
	}
	defer free()
	if call.IsForAll {
		return s.web.Receive(ctx, keyhttp.AllMembers, request, func(ctx context.Context, q *keyhttp.Request) (err error) {
			ctx, cancel := s.node.WithTimeout(ctx, timeoutOf(after(op, s.node.Now().Sub(arrived))))
			defer cancel()
			answer.Served, err = s.runPart(ctx, q)
			return err
		})
	}
	return s.web.Receive(ctx, keyhttp.OneKey, request, func(ctx context.Context, q *keyhttp.Request) error {
		return s.serveFor(ctx, h.newRouted(q), after(op, s.node.Now().Sub(arrived)))
	})
}

// after returns an operation that has spent some time in its transfer and in middleware.
func after(op *shardedv1.Operation, spent time.Duration) *shardedv1.Operation {
	later, micros := *op, uint64(max(spent.Microseconds(), 0))
	later.Timeout -= min(micros, op.Timeout)
	later.Age += micros
	return &later
}

// fetch returns the request of a call. A large one first waits for room. The caller calls free when it no longer needs the request.
func (h *httpCalls) fetch(ctx context.Context, call *shardedv1.HTTPCall, back transfer.Callback) (_ transfer.Message, free func(), _ error) {
	s := h.s
	size := int(min(call.Request.Total, keyhttp.MaxMessageBytes))
	if size == 0 {
		return transfer.Message{Head: call.Request.Head, Body: call.Request.Body}, func() {}, nil
	}
	ctx, cancel := s.node.WithTimeout(ctx, timeoutOf(call.Operation))
	defer cancel()
	if err := h.room.Acquire(ctx, s.node, size); err != nil {
		return transfer.Message{}, nil, refusef("too many large requests are running on %s", s.node.ID())
	}
	request, err := back.Fetch(ctx, call.Request, keyhttp.MaxMessageBytes)
	if err != nil {
		h.room.Release(size)
		return transfer.Message{}, nil, refusef("%s cannot fetch the request: %v", s.node.ID(), err)
	}
	return request, func() { h.room.Release(size) }, nil
}

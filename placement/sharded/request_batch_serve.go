package sharded

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/buffers"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/lane"
)

// This file runs a request batch (request_batch.go) on the leaseholder. The goroutine of its call begins all its requests, and then
// finishes them, so they share a commit and a bundle. But any request may wait: for its shard, an interceptor, the Store or a replica.
// So after lane.Patience each request that is left gets a goroutine of its own, and another one responds with the answers that there
// are. The member then keeps the batch until its caller asks for the rest.

// answerPatience is how long an answer then waits for the others of its batch.
const answerPatience = 2 * time.Millisecond

// servedBatch is a batch on the leaseholder.
type servedBatch struct {
	s *Service
	*batchMemory
	// cancel ends the requests.
	cancel context.CancelFunc
	// hasAnswer is closed while answers is not empty. Only nextAnswers replaces it.
	hasAnswer chan struct{}
	// isOver is closed when all requests have finished.
	isOver chan struct{}

	// mu protects the fields below.
	mu sync.Mutex
	// queue has the requests that wait for a goroutine, to take their next step.
	queue []*servedRequest
	// unfinished counts the requests without an answer.
	unfinished int
	// answers has those that were not sent yet.
	answers []shardedv1.KeyAnswer
	// readBytes is the size of all values that were read.
	readBytes int
}

// batchMemory is the larger part of a servedBatch, which a later one reuses.
type batchMemory struct {
	message  shardedv1.KeyBatch
	requests []servedRequest
	// queued and answered are the arrays of servedBatch.queue and servedBatch.answers.
	queued   []*servedRequest
	answered []shardedv1.KeyAnswer
}

var spareBatchMemory = sync.Pool{New: func() any { return new(batchMemory) }}

// recycle gives the memory up. No goroutine may work on its batch any more.
func (m *batchMemory) recycle() {
	for i := range m.message.Calls {
		call := &m.message.Calls[i]
		call.Headers, call.Request = nil, nil // an interceptor or a codec of the application may have kept them
	}
	clear(m.requests)
	clear(m.answered)
	spareBatchMemory.Put(m)
}

// servedRequest is one request of a servedBatch.
type servedRequest struct {
	keyRequest
	index int
	// nextStep is what a goroutine does with the request.
	nextStep batchStep
	// beginErr is the result of stepBegin.
	beginErr error
	// cancel frees the request's own timer. It is nil if the request has the deadline of its batch.
	cancel context.CancelFunc
}

// batchStep is a step that all requests of a batch take before the next.
type batchStep uint8

const (
	stepBegin batchStep = iota
	// stepReplicate starts to send a write to the followers. It is a step of its own, so that all writes get into one bundle.
	stepReplicate
	stepFinish
)

// handleBatch serves the first call of a batch, or a later one that asks for its missing answers.
func (c *calls) handleBatch(ctx context.Context, encoded []byte) ([]byte, error) {
	methods.PassResponse(ctx)
	memory := spareBatchMemory.Get().(*batchMemory)
	request, budget := &memory.message, messageLimits.Budget(len(encoded))
	if err := request.UnmarshalWithin(encoded, &budget); err != nil {
		return nil, messageLimits.Explain(err, len(encoded), &budget)
	}
	buffers.Put(encoded)
	if err := c.checkForwarder(ctx, request.Token, request.Lineage); err != nil {
		return encodeAnswers(nil, err), nil
	}
	id := batchID{hearsay.CallerID(ctx), request.Number}
	if len(request.Calls) == 0 {
		memory.recycle()
		b, err := c.batches.take(id)
		if err != nil {
			return encodeAnswers(nil, err), nil
		}
		return c.nextResponse(ctx, id, b), nil
	}
	b, err := c.s.newBatch(ctx, memory)
	if err != nil {
		return encodeAnswers(nil, err), nil
	}
	return c.runBatch(ctx, id, b)
}

// runBatch runs the requests of a new batch in the goroutine of its call. With another one, gets take about 7% more CPU time.
func (c *calls) runBatch(ctx context.Context, id batchID, b *servedBatch) ([]byte, error) {
	node := c.s.node
	var hasResponder atomic.Bool
	stop := node.After(lane.Patience(len(b.queue)), func() {
		if !hasResponder.Swap(true) {
			b.spread()
			node.Go(func() { methods.Respond(ctx, c.nextResponse(ctx, id, b)) })
		}
	})
	b.work()
	stop()
	if hasResponder.Swap(true) {
		_ = node.WaitSignal(ctx, nil) // Respond ends ctx, and then this result is dropped
		return encodeAnswers(nil, inDoubt(refusef("%s has not finished the request", node.ID()))), nil
	}
	return c.nextResponse(ctx, id, b), nil
}

// nextResponse returns some answers of a batch, and keeps the batch if it has more.
func (c *calls) nextResponse(ctx context.Context, id batchID, b *servedBatch) []byte {
	answers, isLast, err := b.nextAnswers(ctx)
	response := encodeAnswers(answers, err) // before another handler can take the batch
	if isLast {                             // every request has its answer, so the goroutines that are left find the queue empty
		b.recycle()
	}
	if isLast || err != nil {
		b.cancel()
		c.batches.forget(id)
	} else {
		c.batches.keep(id, b)
	}
	return response
}

func encodeAnswers(answers []shardedv1.KeyAnswer, err error) []byte {
	response := shardedv1.KeyAnswers{Answers: answers, Outcome: outcomeOf(err)}
	return response.AppendTo(buffers.Get(response.Size()))
}

// newBatch prepares the requests of a batch. They do not get the context of the call, which they may outlast.
func (s *Service) newBatch(ctx context.Context, memory *batchMemory) (*servedBatch, error) {
	calls := memory.message.Calls
	if len(calls) > maxBatchRequests {
		return nil, refusef("the batch has %d requests, and the limit is %d", len(calls), maxBatchRequests)
	}
	var timeout time.Duration
	caller := hearsay.CallerID(ctx)
	memory.requests = resized(memory.requests, len(calls))
	memory.queued = resized(memory.queued, 3*len(calls)) // for each batchStep
	memory.answered = resized(memory.answered, len(calls))
	requests := memory.requests
	for i := range calls {
		call := &calls[i]
		if call.Operation == nil || call.Operation.IsRelay {
			return nil, refusef("a request of the batch is not for a leaseholder")
		}
		call.Caller = caller
		requests[i].init(s, call)
		requests[i].index = i
		if requests[i].isScan {
			return nil, refusef("a scan cannot be part of a batch")
		}
		timeout = max(timeout, timeoutOf(call.Operation))
	}
	timeout = min(timeout, s.timeLeft(ctx))
	b := &servedBatch{s: s, batchMemory: memory, hasAnswer: make(chan struct{}), isOver: make(chan struct{}), unfinished: len(calls)}
	b.queue, b.answers = memory.queued[:len(calls)], memory.answered[:0]
	var batchCtx context.Context
	batchCtx, b.cancel = s.node.WithTimeout(context.Background(), timeout)
	for i := range requests {
		r := &requests[i]
		s.adopt(&r.routedRequest, r.call.Operation)
		r.ctx = methods.WithEncodedHeaders(batchCtx, r.call.Headers)
		if own := timeoutOf(r.call.Operation); own < timeout-answerPatience {
			r.ctx, r.cancel = s.node.WithTimeout(r.ctx, own)
		}
		b.queue[i] = r
	}
	return b, nil
}

func resized[T any](s []T, length int) []T { return slices.Grow(s[:0], length)[:length] }

// spread gives each waiting request a goroutine.
func (b *servedBatch) spread() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for range b.queue {
		b.s.node.Go(b.work)
	}
}

// work takes steps of requests until none is waiting.
func (b *servedBatch) work() {
	for r := b.next(nil); r != nil; {
		isDone, err := r.step()
		if isDone {
			b.answer(r, err)
			r = nil
		}
		r = b.next(r)
	}
}

// next puts an unfinished request, or nil, at the end of the queue. It returns the first one of the queue, or nil.
func (b *servedBatch) next(unfinished *servedRequest) *servedRequest {
	b.mu.Lock()
	defer b.mu.Unlock()
	if unfinished != nil {
		b.queue = append(b.queue, unfinished)
	}
	if len(b.queue) == 0 {
		return nil
	}
	first := b.queue[0]
	b.queue = b.queue[1:]
	return first
}

// step takes the next step of the request. As in the handler of a call, a panic of the Store fails only the request.
func (r *servedRequest) step() (isDone bool, err error) {
	s := r.s
	if !s.runtime.Simulated() {
		defer func() {
			if cause := recover(); cause != nil {
				s.logPanic(r.call.Method, cause)
				isDone, err = true, inDoubt(fmt.Errorf("the Store of %s has panicked: %v", s.node.ID(), cause))
			}
		}()
	}
	switch r.nextStep {
	case stepBegin:
		r.isReviewedLater = r.isWrite
		r.beginErr = s.begin(r.ctx, &r.operation)
		r.nextStep = stepFinish
		if r.isWrite {
			r.nextStep = stepReplicate
			return false, nil
		}
	case stepReplicate:
		sh := s.shardOf(r.key)
		sh.mu.Lock()
		defer sh.mu.Unlock()
		sh.review()
		r.nextStep = stepFinish
	case stepFinish:
		return true, cmp.Or(s.finish(r.ctx, &r.operation), r.retryCause)
	}
	return r.beginErr != nil, r.beginErr
}

// answer notes the result of a request. A value that is large, or has no room in one response, is left to a call of its own.
func (b *servedBatch) answer(r *servedRequest, err error) {
	if r.cancel != nil {
		r.cancel()
	}
	answer := r.response
	if err != nil {
		answer = shardedv1.KeyAnswer{Outcome: outcomeOf(err)}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	switch size := len(answer.Response); {
	case r.isWrite: // it must not run again
	case size > maxBatchedBytes || b.readBytes+size > batchBytes:
		answer = shardedv1.KeyAnswer{IsTooLarge: true}
	default:
		b.readBytes += size
	}
	answer.Index = uint32(r.index)
	b.answers = append(b.answers, answer)
	if len(b.answers) == 1 {
		close(b.hasAnswer)
	}
	b.unfinished--
	if b.unfinished == 0 {
		close(b.isOver)
	}
}

// nextAnswers waits for an answer, and briefly for the others. It returns as many as fit one response.
func (b *servedBatch) nextAnswers(ctx context.Context) (answers []shardedv1.KeyAnswer, isLast bool, err error) {
	s := b.s
	if err := s.node.WaitSignal(ctx, b.hasAnswer); err != nil {
		return nil, false, inDoubt(fmt.Errorf("%s has not finished the request: %w", s.node.ID(), err))
	}
	select {
	case <-b.isOver:
	default:
		_ = s.pause(ctx, answerPatience, b.isOver) // there is an answer in any case
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	count := 1
	for size := b.answers[0].Size(); count < len(b.answers); count++ {
		size += b.answers[count].Size()
		if size > batchBytes+maxBatchedBytes {
			break
		}
	}
	answers, b.answers = b.answers[:count], b.answers[count:]
	if len(b.answers) == 0 {
		b.hasAnswer = make(chan struct{})
	}
	return answers, b.unfinished == 0 && len(b.answers) == 0, nil
}

// batchID identifies a batch among all callers.
type batchID struct {
	caller string
	number uint64
}

// keptBatches has the batches whose callers have got only a part of the answers. The zero value is empty.
type keptBatches struct {
	mu   sync.Mutex
	byID map[batchID]keptBatch
}

// keptBatch is zero while a handler serves the batch.
type keptBatch struct {
	batch *servedBatch
	// expires is when the batch ends, because its caller has not asked for it.
	expires time.Time
}

func (k *keptBatches) keep(id batchID, b *servedBatch) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.byID == nil {
		k.byID = map[batchID]keptBatch{}
	}
	k.byID[id] = keptBatch{b, b.s.node.Now().Add(maxRequestAge)}
}

// take gives a batch to one handler, which must call keep or forget.
func (k *keptBatches) take(id batchID) (*servedBatch, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	b := k.byID[id].batch
	if b == nil {
		return nil, refusef("the caller has asked too late for the answer")
	}
	k.byID[id] = keptBatch{}
	return b, nil
}

func (k *keptBatches) forget(id batchID) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.byID, id)
}

// expire ends the batches whose callers are gone.
func (k *keptBatches) expire(now time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for id, kept := range k.byID {
		if kept.batch != nil && now.After(kept.expires) {
			kept.batch.cancel()
			delete(k.byID, id)
		}
	}
}

func (k *keptBatches) isEmpty() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.byID) == 0
}

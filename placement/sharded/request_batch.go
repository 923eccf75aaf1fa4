package sharded

import (
	"context"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/buffers"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/lane"
)

// This file lets the requests of a Map to one leaseholder share a call: a request batch. Each request has passed the interceptors
// by itself. Its first attempt then waits in a lane of the leaseholder's process, and if that fails, Service.route goes on with it
// as with any typed request. Reads have their own lane, because they wait for no disk.
//
// The leaseholder responds with the answers that it has (request_batch_serve.go), and the caller asks again for the rest.

const (
	// maxBatchRequests is the greatest number of requests in a batch.
	maxBatchRequests = 512
	// maxBatchedBytes is the size of the largest request or value in a batch. A larger one would delay the others on a thin link.
	maxBatchedBytes = 32 << 10
	// loneReadBytes is the size of a value from which the next read does not join a batch, whose response may have no room for it.
	loneReadBytes = 4 << 10
	// callOverhead is more than a KeyCall has beside its key, method, request and headers.
	callOverhead = 48
)

// batchedCall is the first attempt of a request, from its lane to its answer.
type batchedCall struct {
	to               *member
	key, method      string
	request, headers []byte
	// id is that of a write, or 0 for a read.
	id uint64
	// timeout is the time that the leaseholder gets.
	timeout time.Duration
	// done is closed when answer or err is set.
	done   chan struct{}
	answer *shardedv1.KeyAnswer
	err    error

	// mu protects the fields below.
	mu sync.Mutex
	// batch is nil while the call waits in its lane.
	batch *sentBatch
	// hasCallerLeft is true if nobody waits for the answer.
	hasCallerLeft bool
}

func (c *batchedCall) size() int {
	return len(c.key) + len(c.method) + len(c.request) + len(c.headers) + callOverhead
}

// sentBatch is a batch on the calling member.
type sentBatch struct {
	// cancel ends the batch's calls, and with them its requests on the leaseholder.
	cancel context.CancelFunc
	// release frees its lane. That waits until all callers have their answers, so that their next requests get into one batch.
	release func()

	// mu protects awaited. It is taken after batchedCall.mu.
	mu sync.Mutex
	// awaited counts the requests without an answer whose callers still wait, and the sender while it adds requests.
	awaited int
}

// manyKeys is the key of a context value that says that a request is one of several, and so should not leave alone.
type manyKeys struct{}

// exchange takes a request to its leaseholder, and returns the answer or the result of Service.route.
func (c keyCaller) exchange(ctx context.Context, method string, request []byte) (*shardedv1.KeyAnswer, *refusal) {
	s := c.s
	headers, _ := methods.EncodedHeaders(ctx) // the pipeline has checked their size
	first := firstAttempt{began: s.node.Now()}
	to := c.batchReceiver(first.began)
	if to == nil || len(c.key)+len(request)+len(headers) > maxBatchedBytes {
		return c.route(ctx, method, request, first)
	}
	queue := to.process.laneFor(c.isRead)
	if ctx.Value(manyKeys{}) == nil {
		if turn, isHeld := queue.TryHold(); isHeld {
			defer queue.Release(turn)
			return c.route(ctx, method, request, first)
		}
	}
	if !c.isRead {
		first.id = s.newNumber()
	}
	timeout := min(s.timeLeft(ctx), s.config.Timeout)
	call := &batchedCall{
		to: to, key: c.key, method: method, request: request, headers: headers, id: first.id, timeout: timeout - marginOf(timeout)/2,
		done: make(chan struct{}),
	}
	queue.Add(call)
	answer, err := s.awaitAnswer(ctx, call)
	if err == nil && !(answer.IsTooLarge && c.isRead) {
		c.noteAnswer(to, answer)
		return answer, nil
	}
	first.err = err
	return c.route(ctx, method, request, first)
}

// route is exchange in calls of its own.
func (c keyCaller) route(ctx context.Context, method string, request []byte, first firstAttempt) (*shardedv1.KeyAnswer, *refusal) {
	k := c.s.newKeyRequest(&shardedv1.KeyCall{Method: method, Request: request, IsRead: c.isRead})
	k.key = c.key
	if r := c.s.routeAfter(ctx, &k.routedRequest, first); r != nil {
		return nil, r
	}
	if to := c.leaseholder(); to != nil {
		c.noteAnswer(to, &k.response)
	}
	return &k.response, nil
}

// leaseholder returns the first owner of the key, if the request may join a batch and that is another member. Otherwise it is nil.
func (c keyCaller) leaseholder() *member {
	if !c.mayJoinBatch {
		return nil
	}
	return c.s.topology.Load().member(c.s.shards.Owner([]byte(c.key)))
}

// batchReceiver returns the leaseholder, or nil if it takes no batch, or Service.attempt would do anything but call it.
func (c keyCaller) batchReceiver(now time.Time) *member {
	s, to := c.s, c.leaseholder()
	switch {
	case to == nil || !to.advert.TakesBatches || s.links.isMissing(to.ID):
		return nil
	case !s.placement.InContact() || s.binding.typeProblem() != nil:
		return nil
	case c.isRead && to.process.hasLargeValues.Load(), !c.isRead && s.hasJustWoken(now):
		return nil
	}
	return to
}

// noteAnswer lets the size of a value decide whether the next read joins a batch.
func (c keyCaller) noteAnswer(from *member, answer *shardedv1.KeyAnswer) {
	if isLarge := len(answer.Response) >= loneReadBytes; c.isRead && isLarge != from.process.hasLargeValues.Load() {
		from.process.hasLargeValues.Store(isLarge)
	}
}

func (p *process) laneFor(isRead bool) *lane.Lane[*batchedCall] {
	if isRead {
		return &p.reads
	}
	return &p.writes
}

// awaitAnswer waits for the answer to a call in a lane. The batch ends in time even if ctx does not. The error is a refusal.
func (s *Service) awaitAnswer(ctx context.Context, c *batchedCall) (*shardedv1.KeyAnswer, error) {
	err := s.node.WaitSignal(ctx, c.done)
	wasSent := c.leave()
	switch {
	case err != nil && !wasSent:
		return nil, refusef("the request has ended before it was sent to %s", c.to.ID)
	case err != nil:
		return nil, inDoubt(refusef("%s: %v", c.to.ID, methods.ErrNoAnswer))
	case c.err != nil:
		return nil, c.err
	}
	return c.answer, errorOf(c.answer.Outcome)
}

// leave notes that the caller waits no longer. Unless the call was sent, it never will be.
func (c *batchedCall) leave() (wasSent bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hasCallerLeft = true
	if c.batch != nil {
		c.batch.addAwaited(-1)
	}
	return c.batch != nil
}

// tryJoin adds the call to a batch, unless its caller has left.
func (c *batchedCall) tryJoin(b *sentBatch) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.hasCallerLeft {
		c.batch = b
		b.addAwaited(1)
	}
	return !c.hasCallerLeft
}

func (b *sentBatch) addAwaited(count int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.awaited += count
	if b.awaited == 0 {
		b.cancel()
		b.release()
	}
}

// sendBatch sends the calls of a lane, and returns when all have their answers or errors.
func (s *Service) sendBatch(waiting []*batchedCall, release func()) {
	count, size, timeout := 0, 0, time.Duration(0)
	for ; count < min(len(waiting), maxBatchRequests) && size <= batchBytes; count++ {
		size += waiting[count].size()
		timeout = max(timeout, waiting[count].timeout)
	}
	if rest := waiting[count:]; len(rest) > 0 {
		s.node.Go(func() { s.sendBatch(rest, release) })
	}
	ctx, cancel := s.node.WithTimeout(context.Background(), timeout)
	defer cancel()
	b := &sentBatch{cancel: cancel, release: release, awaited: 1}
	sent := waiting[:0]
	for _, c := range waiting[:count] {
		if c.tryJoin(b) {
			sent = append(sent, c)
		}
	}
	b.addAwaited(-1)
	failure := s.fetchAnswers(ctx, sent, size, release)
	for _, c := range sent {
		if c.answer == nil {
			c.err = failure
			close(c.done)
		}
	}
}

// fetchAnswers makes calls until each request of a batch has its answer, or returns the refusal for those without one.
func (s *Service) fetchAnswers(ctx context.Context, sent []*batchedCall, size int, release func()) error {
	number := s.newNumber()
	for missing, unsent := len(sent), sent; missing > 0; unsent, size = nil, 0 {
		to := sent[0].to
		answers, err := s.callBatch(ctx, to, func(token []byte) []byte {
			head := shardedv1.KeyBatch{Token: token, Lineage: s.binding.groupLineage.Load(), Number: number}
			return appendCalls(head.AppendTo(buffers.Get(head.Size()+size)), unsent)
		})
		if err != nil && unsent == nil { // whatever has become of this call, the first one has arrived
			return inDoubt(err)
		} else if err != nil {
			return err
		}
		before := missing
		for i := range answers {
			if index := answers[i].Index; index < uint32(len(sent)) && sent[index].answer == nil {
				sent[index].answer = &answers[i]
				close(sent[index].done)
				missing--
			}
		}
		if missing == before {
			return inDoubt(refusef("%s has responded without an answer", to.ID))
		}
		if missing > 0 {
			release() // the lane does not wait for the slow requests
		}
	}
	return nil
}

// appendCalls adds calls to an encoded KeyBatch. It encodes a batch for each, since encoded messages merge.
func appendCalls(encoded []byte, calls []*batchedCall) []byte {
	var op shardedv1.Operation
	for _, c := range calls {
		op = shardedv1.Operation{Key: append(op.Key[:0], c.key...), ID: c.id, Timeout: encodeTimeout(c.timeout)}
		call := shardedv1.KeyCall{Operation: &op, Method: c.method, Request: c.request, IsRead: c.id == 0, Headers: c.headers}
		encoded = (&shardedv1.KeyBatch{Calls: []shardedv1.KeyCall{call}}).AppendTo(encoded)
	}
	return encoded
}

// callBatch makes one call of a batch. The error is a refusal.
func (s *Service) callBatch(ctx context.Context, to *member, encode func(token []byte) []byte) ([]shardedv1.KeyAnswer, error) {
	var response shardedv1.KeyAnswers
	var request []byte
	encoded, err := s.calls.call(ctx, to, batchMethod, func(token []byte) []byte {
		request = encode(token)
		return request
	})
	buffers.Put(request)
	if err == nil {
		err = response.UnmarshalLimits(encoded, messageLimits)
		buffers.Put(encoded)
	}
	if err != nil {
		return nil, s.refusalOfCall(to, err)
	}
	return response.Answers, errorOf(response.Outcome)
}

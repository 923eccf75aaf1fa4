package topic

import (
	"context"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	topicv1 "github.com/hearsay-gossip/hearsay/topic/internal/gen/hearsay/topic/v1"
)

// cursor sends an outbox to one member, a batch at a time.
type cursor struct {
	outbox       *outbox
	member       string
	generation   hearsay.Generation
	subscription uint64
	// position is the last message that was acknowledged or skipped. It is never below the floor.
	position  uint64
	isSending bool
	// failure is the error of the last call.
	failure error
	ctx     context.Context
	stop    context.CancelFunc
}

// track keeps a cursor for a peer while it is a live subscriber. The caller holds the hub's mutex.
func (o *outbox) track(p *peer) {
	subscription, isWanted := p.state.Subscriptions[o.topic]
	isWanted = isWanted && p.status.Live() && !p.hasFinished
	if at := slices.IndexFunc(o.cursors, func(c *cursor) bool { return c.member == p.id }); at >= 0 {
		c := o.cursors[at]
		if isWanted && c.subscription == subscription {
			return
		}
		if c.position < o.head() && (p.isMissing() || p.generation != c.generation) {
			o.noteLoss(loss{o.head(), c.member})
		}
		c.stop()
		o.cursors = slices.Delete(o.cursors, at, at+1)
		o.trim()
	}
	if isWanted {
		o.addCursor(p, subscription)
	}
}

func (o *outbox) addCursor(p *peer, subscription uint64) {
	c := &cursor{outbox: o, member: p.id, generation: p.generation, subscription: subscription, position: o.head()}
	if !o.hub.hasDiscovered && !slices.Contains(o.discovered, p.id) {
		o.discovered = append(o.discovered, p.id)
		c.position = o.floor
	}
	c.ctx, c.stop = context.WithCancel(o.hub.sending)
	o.cursors = append(o.cursors, c)
	o.skipped = max(o.skipped, c.position)
	o.hub.wake()
	c.start()
}

// start begins to send, if there is anything. The caller holds the hub's mutex.
func (c *cursor) start() {
	if !c.isSending && c.position < c.outbox.released {
		c.isSending = true
		c.outbox.hub.node.Go(c.send)
	}
}

func (c *cursor) send() {
	h := c.outbox.hub
	wait := firstRetry
	for batch, ok := c.next(); ok; batch, ok = c.next() {
		_, err := h.node.Call(c.ctx, deliverMethod, batch.request, c.member)
		c.finish(batch, err)
		if err == nil {
			wait = firstRetry
			continue
		}
		ctx, cancel := h.node.WithTimeout(c.ctx, wait)
		_ = h.node.WaitSignal(ctx, nil) // next checks why it has ended
		cancel()
		wait = min(2*wait, h.period)
	}
}

// next returns the batch to send, or ends the sending.
func (c *cursor) next() (encodedBatch, bool) {
	o := c.outbox
	o.hub.mu.Lock()
	defer o.hub.mu.Unlock()
	if c.position >= o.released || c.ctx.Err() != nil || o.hub.node.Err() != nil {
		c.isSending = false
		return encodedBatch{}, false
	}
	o.hub.report.batches++
	return o.batchAfter(c.position), true
}

func (c *cursor) finish(batch encodedBatch, err error) {
	o := c.outbox
	o.hub.mu.Lock()
	defer o.hub.mu.Unlock()
	c.failure = err
	if err == nil {
		c.position = max(c.position, batch.through)
		o.trim()
	}
}

// encodedBatch is a request with a range of messages.
type encodedBatch struct {
	after, through uint64
	generation     hearsay.Generation
	request        []byte
}

// batchAfter returns released messages from a position on. Subscribers that keep up share one encoding.
func (o *outbox) batchAfter(position uint64) encodedBatch {
	generation := o.hub.node.Generation()
	if last := o.lastBatch; last.request != nil && last.after == position && last.generation == generation {
		return last
	}
	batch := topicv1.Batch{Topic: o.topic, Generation: uint64(generation), Process: o.hub.process, After: position}
	cost := 0
	for _, e := range o.entries[position-o.floor : o.released-o.floor] {
		cost += e.record.cost()
		if cost > maxBatchBytes {
			break
		}
		batch.Records = append(batch.Records, e.record)
	}
	request := batch.AppendTo(make([]byte, 0, batch.Size()))
	o.lastBatch = encodedBatch{position, position + uint64(len(batch.Records)), generation, request}
	return o.lastBatch
}

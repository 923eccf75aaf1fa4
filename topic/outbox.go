package topic

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	topicv1 "github.com/hearsay-gossip/hearsay/topic/internal/gen/hearsay/topic/v1"
)

// outbox has the messages of one topic that some subscriber has not acknowledged. They are numbered from 1, and all
// subscribers share them. The methods that do not lock the hub's mutex need it.
type outbox struct {
	hub   *hub
	topic string
	// entries has the messages after floor, and bytes is their cost.
	entries []entry
	floor   uint64
	bytes   int
	ticks   int64
	cursors []*cursor

	// released is the last message that may be sent. Later ones, of heldBytes, wait for the end of a pause.
	released  uint64
	heldBytes int
	isPausing bool
	lastBatch encodedBatch
	// gathered is the number of messages that were held at the end of the last pause.
	gathered uint64

	// skipped is the last message that some subscriber will not be sent. The floor is gossiped until announced reaches it.
	skipped, announced uint64
	// discovered has the members that were offered the messages kept during discovery. A restart does not get them again.
	discovered []string
	lastLoss   loss
	flushes    []flush
}

type entry struct {
	record record
	// expiry is a value of outbox.ticks.
	expiry int64
}

// loss is a message that was given up.
type loss struct {
	sequence uint64
	receiver string
}

// flush waits for the floor to reach a message.
type flush struct {
	sequence uint64
	done     chan struct{}
}

// openOutbox returns the outbox of a topic, and the number of its last message.
func (h *hub) openOutbox(topic string) (o *outbox, head uint64, err error) {
	h.writing.Lock()
	defer h.writing.Unlock()
	h.mu.Lock()
	o, count, err := h.outboxes[topic], len(h.outboxes), h.err()
	h.mu.Unlock()
	switch {
	case err != nil, o != nil:
	case count == maxTopics:
		err = fmt.Errorf("the node has published to %d topics since it started: use fixed names, and put what varies into the message", maxTopics)
	default:
		err = h.SetFloorsEntry(topic, &topicv1.Floor{Process: h.process})
	}
	if err != nil {
		return nil, 0, err
	}
	if count == 0 {
		h.node.Go(h.discover)
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	if o == nil {
		o = &outbox{hub: h, topic: topic}
		h.outboxes[topic] = o
		for _, p := range inOrder(h.peers) {
			o.track(p)
		}
	}
	return o, o.head(), nil
}

// head returns the number of the last message.
func (o *outbox) head() uint64 { return o.floor + uint64(len(o.entries)) }

func (o *outbox) publish(r record) error {
	h := o.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := h.err(); err != nil {
		return err
	}
	if in := h.inboxes[o.topic]; in != nil {
		in.deliver(delivery{h.node.ID(), r})
	}
	o.makeRoom(r.cost())
	o.entries = append(o.entries, entry{r, o.ticks + retryPeriods})
	o.bytes += r.cost()
	o.heldBytes += r.cost()
	h.queuedBytes += r.cost()
	h.report.published++
	h.wake()
	if !o.isPausing || o.heldBytes >= fullBatchBytes {
		o.release()
	}
	return nil
}

// makeRoom gives up old messages. The limit of the node takes them from the largest outbox, to spare healthy topics.
func (o *outbox) makeRoom(cost int) {
	for o.bytes+cost > maxQueueBytes {
		o.giveUp(o.floor + 1)
	}
	if o.hub.queuedBytes+cost <= maxOutboxesBytes {
		return
	}
	outboxes := inOrder(o.hub.outboxes)
	for o.hub.queuedBytes+maxBatchBytes > maxOutboxesBytes {
		largest := slices.MaxFunc(outboxes, func(a, b *outbox) int { return a.bytes - b.bytes })
		largest.giveUp(largest.floor + 1)
	}
}

// release sends the held messages, and begins a pause in which the next ones gather.
func (o *outbox) release() {
	if o.released == o.head() {
		return
	}
	o.released, o.heldBytes = o.head(), 0
	for _, c := range o.cursors {
		c.start()
	}
	o.trim()
	if !o.isPausing && len(o.cursors) > 0 {
		o.isPausing = true
		o.hub.node.After(o.pause(), o.endPause)
	}
}

// pause returns the time between two batches. A steady trickle waits longer, because its calls cost more than its messages.
func (o *outbox) pause() time.Duration {
	pause := time.Duration(len(o.cursors)) * pausePerSubscriber
	if o.gathered > 0 && o.gathered < thinBatch {
		pause *= thinFactor
	}
	return min(pause, maxPause)
}

func (o *outbox) endPause() {
	o.hub.mu.Lock()
	defer o.hub.mu.Unlock()
	o.isPausing, o.gathered = false, o.head()-o.released
	o.release()
}

// trim discards the messages that all subscribers have.
func (o *outbox) trim() {
	if !o.hub.hasDiscovered {
		return
	}
	through := o.head()
	for _, c := range o.cursors {
		through = min(through, c.position)
	}
	o.discard(through)
}

// expire gives up the messages that have been tried for retryPeriods.
func (o *outbox) expire() {
	if len(o.entries) == 0 || !o.hub.hasDiscovered {
		return
	}
	o.hub.wake()
	o.ticks++
	count := 0
	for count < len(o.entries) && o.entries[count].expiry < o.ticks {
		count++
	}
	o.giveUp(o.floor + uint64(count))
}

// giveUp discards the messages up to a number, although subscribers lack them.
func (o *outbox) giveUp(through uint64) {
	if !o.hub.hasDiscovered {
		o.lastLoss = loss{through, "the subscribers that this node has yet to find"}
	}
	for _, c := range o.cursors {
		if c.position < through {
			o.hub.reportUndelivered(c, through-c.position)
			c.position = through
			o.skipped = max(o.skipped, through)
			o.noteLoss(loss{through, c.member})
		}
	}
	o.discard(through)
}

func (o *outbox) noteLoss(l loss) {
	if l.sequence >= o.lastLoss.sequence {
		o.lastLoss = l
	}
}

// lossAfter returns an error if a subscriber may lack discarded messages after a certain one.
func (o *outbox) lossAfter(since uint64) error {
	switch loss := o.lastLoss; {
	case loss.sequence > since:
		return fmt.Errorf("not all messages have reached %s: run hearsay doctor", loss.receiver)
	case o.head() > since && o.hub.node.View().Freshness == hearsay.FreshnessStale:
		return errors.New("this node has lost contact with other members, which may be subscribers: run hearsay doctor")
	}
	return nil
}

// discard raises the floor.
func (o *outbox) discard(through uint64) {
	for ; o.floor < through; o.floor++ {
		cost := o.entries[0].record.cost()
		o.bytes -= cost
		o.hub.queuedBytes -= cost
		o.entries[0] = entry{}
		o.entries = o.entries[1:]
	}
	if len(o.entries) == 0 {
		o.entries, o.lastBatch = nil, encodedBatch{}
	}
	for len(o.flushes) > 0 && o.flushes[0].sequence <= o.floor {
		close(o.flushes[0].done)
		o.flushes = o.flushes[1:]
	}
}

// announceFloor gossips the floor if a subscriber lacks messages below it. Gossip reaches it without a later message,
// and around a blocked link. The other subscribers are past the floor, so they get no notice.
func (o *outbox) announceFloor() {
	h := o.hub
	h.writing.Lock()
	defer h.writing.Unlock()
	h.mu.Lock()
	floor, isDue := o.floor, o.announced < min(o.skipped, o.floor)
	h.mu.Unlock()
	if !isDue {
		return
	}
	err := h.SetFloorsEntry(o.topic, &topicv1.Floor{Process: h.process, Sequence: floor})
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil {
		h.reportUnannounced(fmt.Sprintf("Subscribers of the topic %q", o.topic), err) // the next tick tries again
		return
	}
	o.announced = floor
}

// flush waits until the present messages are acknowledged or given up, and returns the number of the last one.
func (o *outbox) flush(ctx context.Context) (head uint64, err error) {
	h := o.hub
	h.mu.Lock()
	own := flush{o.head(), make(chan struct{})}
	o.flushes = append(o.flushes, own)
	o.release()
	o.discard(o.floor) // an empty outbox is flushed already
	h.mu.Unlock()
	if err = h.node.WaitSignal(ctx, own.done); err == nil {
		return own.sequence, nil
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	o.flushes = slices.DeleteFunc(o.flushes, func(f flush) bool { return f == own })
	for _, c := range o.cursors {
		if c.position < own.sequence {
			return 0, fmt.Errorf("%s has not acknowledged all messages: %w", c.member, err)
		}
	}
	return 0, fmt.Errorf("the node is still looking for its cluster's subscribers: %w", err)
}

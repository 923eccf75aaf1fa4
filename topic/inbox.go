package topic

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	topicv1 "github.com/hearsay-gossip/hearsay/topic/internal/gen/hearsay/topic/v1"
)

// inbox has the subscriptions of a node to one topic. Its methods need the hub's mutex.
type inbox struct {
	topic         string
	subscriptions []*subscription
	// owesNotice is set if a notice must precede the next message.
	owesNotice bool
}

func (in *inbox) deliver(d delivery) {
	for _, s := range in.subscriptions {
		s.push(d)
	}
}

func (in *inbox) notice() {
	in.owesNotice = false
	in.deliver(delivery{})
}

// oweNotice keeps the notice of settle from coming too late: a member that a new node sees for the first time may have
// restarted since the subscription. The caller holds mu.
func (h *hub) oweNotice() {
	for _, in := range h.inboxes {
		in.owesNotice = true
	}
}

// noticeAll gives a notice in all topics. The caller holds mu.
func (h *hub) noticeAll() {
	for _, in := range inOrder(h.inboxes) {
		in.notice()
	}
}

// handleBatch handles deliverMethod.
func (h *hub) handleBatch(ctx context.Context, request []byte) ([]byte, error) {
	var batch topicv1.Batch
	if err := unmarshal(&batch, request); err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	p, in := h.peers[hearsay.CallerID(ctx)], h.inboxes[batch.Topic]
	if in == nil {
		return nil, nil
	}
	// The notice about a crash must come before the messages of the next generation. The sender tries again.
	if !p.isAt(hearsay.Generation(batch.Generation)) {
		return nil, errors.New("the subscriber does not know this generation of the sender")
	}
	in.accept(p, &batch)
	return nil, nil
}

// accept queues the messages of a batch that are new, after a notice if earlier ones are missing.
func (in *inbox) accept(p *peer, batch *topicv1.Batch) {
	if p.skipTo(in.topic, batch.Process, batch.After) || in.owesNotice {
		in.notice()
	}
	known := min(p.positions[in.topic]-batch.After, uint64(len(batch.Records)))
	fresh := batch.Records[known:]
	for _, r := range fresh {
		in.deliver(delivery{p.id, r})
	}
	p.positions[in.topic] += uint64(len(fresh))
}

// subscribe adds a subscription, and gossips the first one of a topic.
func (h *hub) subscribe(topic string) (*subscription, error) {
	h.writing.Lock()
	defer h.writing.Unlock()
	s := &subscription{hub: h, topic: topic, ready: make(chan struct{}, 1)}
	isFirst, err := h.addSubscription(s)
	if isFirst {
		if err = h.SetSubscriptionsEntry(topic, h.rand.Uint64()); err != nil {
			h.removeSubscription(s)
		}
	}
	return s, err
}

func (h *hub) unsubscribe(s *subscription) {
	h.writing.Lock()
	defer h.writing.Unlock()
	if h.removeSubscription(s) {
		_ = h.RemoveSubscriptionsEntry(s.topic) // if the entry stays, batches still arrive and are ignored
	}
}

func (h *hub) addSubscription(s *subscription) (isFirst bool, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := h.err(); err != nil {
		return false, err
	}
	in := h.inboxes[s.topic]
	if in == nil {
		if len(h.inboxes) == maxTopics {
			return false, fmt.Errorf("the node already subscribes to %d topics: end some subscriptions", maxTopics)
		}
		in = &inbox{topic: s.topic}
		h.inboxes[s.topic] = in
		for _, p := range h.peers {
			p.skipToFloor(s.topic) // these messages are older than the subscription
		}
	}
	in.subscriptions = append(in.subscriptions, s)
	h.wake()
	return len(in.subscriptions) == 1, nil
}

func (h *hub) removeSubscription(s *subscription) (wasLast bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.wake()
	in := h.inboxes[s.topic]
	in.subscriptions = slices.DeleteFunc(in.subscriptions, func(other *subscription) bool { return other == s })
	if len(in.subscriptions) > 0 {
		return false
	}
	delete(h.inboxes, s.topic)
	for _, p := range h.peers {
		delete(p.positions, s.topic)
	}
	return true
}

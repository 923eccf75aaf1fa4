package topic

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	topicv1 "github.com/hearsay-gossip/hearsay/topic/internal/gen/hearsay/topic/v1"
)

// This file is the receiving side of a topic. It adds and removes subscriptions, and handles the batches that senders deliver by
// calls. Each sender numbers its messages, and peer.positions has the last number that this node has handled. So duplicates are
// dropped, and a gap becomes a notice, which tells a subscription that it may have missed messages.

// inbox has the subscriptions of a node to one topic. The caller of its methods holds hub.mu.
type inbox struct {
	topic string
	// subscriptions all get the same messages. The inbox is removed together with its last subscription.
	subscriptions []*subscription
	// owesNotice is set if a notice must precede the next message from another member. Any notice of the inbox clears it.
	owesNotice bool
}

// deliver queues a message or a notice in each subscription.
func (in *inbox) deliver(d delivery) {
	for _, s := range in.subscriptions {
		s.push(d)
	}
}

func (in *inbox) notice() {
	in.owesNotice = false
	// The zero delivery stands for a notice.
	in.deliver(delivery{})
}

// oweNotice puts a notice before the next message in all topics. It is called when a joining node sees a member for the first
// time. That member may have restarted, and lost messages, since the subscription began. noticeAfterJoin covers that loss too, but
// could come after the member's next message. The caller holds mu.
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

// handleBatch is the handler of deliverMethod. Success acknowledges the batch, and an error makes the sender try again.
func (h *hub) handleBatch(ctx context.Context, request []byte) ([]byte, error) {
	var batch topicv1.Batch
	if err := batch.Unmarshal(request); err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.peers[hearsay.CallerID(ctx)]
	in := h.inboxes[batch.Topic]
	if in == nil {
		return nil, nil // the subscription has ended
	}
	// The notice about a crash must come before the messages of the next generation. The sender tries again.
	if !p.hasGeneration(hearsay.Generation(batch.Generation)) {
		return nil, errors.New("the subscriber does not know this generation of the sender")
	}
	p.notePublisher() // the batch may have overtaken the gossip
	in.accept(p, &batch)
	return nil, nil
}

// accept queues the messages of a batch that are new, after a notice if earlier ones are missing.
//
// The sender may have given up these messages while they were on their way, so that a notice already covers them. On an overloaded
// link, that happens to every batch. So they are still delivered, and the notice is repeated for the gap after them.
func (in *inbox) accept(p *peer, batch *topicv1.Batch) {
	isGap := p.skipTo(in.topic, batch.Process, batch.After)
	if isGap || in.owesNotice {
		in.notice()
	}
	at := p.positions[in.topic]
	// These three count messages from batch.After, the number of the message before the batch.
	size := uint64(len(batch.Records))
	covered := at.covered - batch.After
	duplicates := max(at.delivered, batch.After) - batch.After
	if duplicates >= size {
		return
	}
	for _, r := range batch.Records[duplicates:] {
		in.deliver(delivery{p.id, r})
	}
	p.positions[in.topic] = position{delivered: batch.After + size, covered: batch.After + max(size, covered)}
	if covered > size {
		in.notice()
	}
}

// subscribe adds a subscription. For the first subscription to a topic, it gossips an entry that makes senders deliver here. The
// entry's random value lets them tell it from an earlier subscription.
func (h *hub) subscribe(topic string) (*subscription, error) {
	// h.writing orders the writes of this node's gossiped state.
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

// unsubscribe removes a subscription, and the gossiped entry if the topic has no other subscription.
func (h *hub) unsubscribe(s *subscription) {
	h.writing.Lock()
	defer h.writing.Unlock()
	if h.removeSubscription(s) {
		_ = h.RemoveSubscriptionsEntry(s.topic) // if the entry stays, batches still arrive and are ignored
	}
}

// addSubscription is the local part of subscribe. isFirst is false after an error.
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
			p.skipToFloor(s.topic) // what the sender has discarded is older than the subscription, and so no loss
		}
	}
	in.subscriptions = append(in.subscriptions, s)
	h.scheduleTick()
	return len(in.subscriptions) == 1, nil
}

// removeSubscription is the local part of unsubscribe.
func (h *hub) removeSubscription(s *subscription) (wasLast bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.scheduleTick()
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

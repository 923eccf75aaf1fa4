package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/errortext"
	topicv1 "github.com/hearsay-gossip/hearsay/topic/internal/gen/hearsay/topic/v1"
)

// leave delivers the queued messages, and gossips a farewell with the final floors. It fails only if messages are lost
// and their subscribers may not learn of that.
func (h *hub) leave(ctx context.Context) error {
	h.mu.Lock()
	h.isClosed = true
	outboxes := inOrder(h.outboxes)
	h.mu.Unlock()

	flushErr := h.flushAll(ctx, outboxes)
	h.stopSending()
	if err := h.sayFarewell(ctx, outboxes); err != nil {
		return cmp.Or(flushErr, h.unreportedLoss(outboxes))
	}
	return nil
}

// unreportedLoss returns an error if messages have been lost earlier, and the subscribers may not know that this node
// uses topics. They would not miss its farewell.
func (h *hub) unreportedLoss(outboxes []*outbox) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, o := range outboxes {
		if err := o.lossAfter(0); err != nil && !h.isKnown {
			return fmt.Errorf("topic: messages of %q may be lost: %w", o.topic, err)
		}
	}
	return nil
}

// flushAll returns the error of the first outbox that keeps messages.
func (h *hub) flushAll(ctx context.Context, outboxes []*outbox) error {
	ctx, cancel := h.within(ctx, flushPeriods)
	defer cancel()
	for _, o := range outboxes {
		if _, err := o.flush(ctx); err != nil {
			return fmt.Errorf("topic: messages of %q may be lost: %w", o.topic, errortext.Cause(err))
		}
	}
	return nil
}

// sayFarewell returns nil when all live members have the farewell. It should arrive before the news of the leave,
// which otherwise causes a notice.
func (h *hub) sayFarewell(ctx context.Context, outboxes []*outbox) error {
	h.refresh()
	if err := h.witness.announce(); err != nil {
		return err
	}
	farewell := &topicv1.Farewell{Generation: uint64(h.node.Generation()), Floors: map[string]*topicv1.Floor{}}
	h.mu.Lock()
	farewell.Recent, farewell.Unconfirmed = h.witness.recent(), len(outboxes) > 0 && !h.isKnown
	for _, o := range outboxes {
		farewell.Floors[o.topic] = &topicv1.Floor{Process: h.process, Sequence: o.head()}
	}
	h.mu.Unlock()
	if err := h.SetFarewell(farewell); err != nil {
		return err
	}
	if farewell.Generation == 0 {
		// Nobody hears of this leave. If the node waited, it could join too late for the farewell, but in time to announce its leave.
		return errors.New("no seed has answered")
	}
	limit := farewellPeriods * h.period
	if isFromNewPublisher(farewell) {
		ctx, limit = context.WithoutCancel(ctx), min(limit, maxOvertime)
	}
	ctx, cancel := h.node.WithTimeout(ctx, limit)
	defer cancel()
	_, err := h.node.WaitConverged(ctx)
	return err
}

// isFromNewPublisher reports whether a node has published, and some members may not know that it uses topics. If the news of its
// leave came first, they would not expect a farewell, and give no notice.
func isFromNewPublisher(farewell *topicv1.Farewell) bool {
	for _, floor := range farewell.Floors { // the order does not matter
		if floor.Sequence > 0 {
			return farewell.Unconfirmed
		}
	}
	return false
}

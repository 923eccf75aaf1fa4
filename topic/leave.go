package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	topicv1 "github.com/hearsay-gossip/hearsay/topic/internal/gen/hearsay/topic/v1"
)

// leave delivers the queued messages, and gossips a farewell with the final floors. It fails only if messages are lost
// and their subscribers may not learn of that.
func (h *hub) leave(ctx context.Context) error {
	h.mu.Lock()
	h.isClosed = true
	outboxes := inOrder(h.outboxes)
	h.mu.Unlock()

	ctx, cancel := h.within(ctx, leavePeriods)
	defer cancel()
	flushErr := h.flushAll(ctx, outboxes)
	h.stopSending()
	err := h.sayFarewell(ctx, outboxes)
	if err == nil || !h.hasPublished(outboxes) {
		h.finish()
		return nil
	}
	return cmp.Or(flushErr, h.unreportedLoss(outboxes))
}

// hasPublished reports whether this node has published messages or sightings, which a subscriber may lack.
func (h *hub) hasPublished(outboxes []*outbox) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.witness.sightings.Count > 0 || slices.ContainsFunc(outboxes, func(o *outbox) bool { return o.head() > 0 })
}

// unreportedLoss returns an error if messages have been lost earlier, and the subscribers may never hear of this node.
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
	farewell.Recent = h.witness.recent()
	for _, o := range outboxes {
		farewell.Floors[o.topic] = &topicv1.Floor{Process: h.process, Sequence: o.head()}
	}
	h.mu.Unlock()
	if err := h.SetFarewell(farewell); err != nil {
		return err
	}
	if farewell.Generation == 0 {
		return errors.New("no seed has answered")
	}
	ctx, cancel := h.within(ctx, farewellPeriods)
	defer cancel()
	_, err := h.node.WaitConverged(ctx)
	return err
}

package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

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
	if err := h.sayFarewell(ctx, outboxes); err == nil {
		h.finish()
		return nil
	}
	if h.mayBeOverlooked(outboxes) {
		return cmp.Or(flushErr, h.unreportedLoss(outboxes))
	}
	h.finish() // subscribers expect the farewell, or have missed nothing
	return flushErr
}

// mayBeOverlooked reports whether this node has published messages or sightings, and some members may not know that it uses topics.
func (h *hub) mayBeOverlooked(outboxes []*outbox) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	hasMessages := slices.ContainsFunc(outboxes, func(o *outbox) bool { return o.head() > 0 })
	return !h.isKnown && (hasMessages || h.witness.sightings.Count > 0)
}

// unreportedLoss returns an error if messages have been lost earlier. The subscribers may never hear of this node.
func (h *hub) unreportedLoss(outboxes []*outbox) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, o := range outboxes {
		if err := o.lossAfter(0); err != nil {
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
		return errors.New("no seed has answered")
	}
	ctx, cancel := h.within(ctx, farewellPeriods)
	defer cancel()
	_, err := h.node.WaitConverged(ctx)
	return err
}

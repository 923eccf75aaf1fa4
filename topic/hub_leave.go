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

// This file lets a node leave without losing messages, and without causing notices (warnings of missed messages) at subscribers.
// The node delivers what is queued, and then gossips a farewell: its last state, which has the number of its last message in each
// topic (the final floor). With the farewell, a subscriber knows exactly whether it has missed anything.
//
// If a member may lack a farewell that it needs, the node announces its leave as unfinished. Subscribers without the farewell then
// treat the leave like a crash.

// leave runs as a step of the node's Leave. It fails only if messages are lost and their subscribers may not learn of that.
func (h *hub) leave(ctx context.Context) error {
	h.mu.Lock()
	h.isClosed = true
	outboxes := inOrder(h.outboxes)
	h.mu.Unlock()

	ctx, cancel := h.withIntervals(ctx, leaveIntervals)
	defer cancel()
	flushErr := h.flushAll(ctx, outboxes)
	h.stopSending()
	err := h.sayFarewell(ctx, outboxes)
	// If the farewell has had its time and still failed, some member is out of reach, and may have missed a new publisher too.
	hasHadTime := ctx.Err() == nil
	isNeeded := h.hasPublished(outboxes)
	if hasHadTime && h.knowsNewPublishers() {
		isNeeded = true
	}
	if err == nil || !isNeeded {
		h.markFinished()
		return nil
	}
	return cmp.Or(flushErr, h.unreportedLoss(outboxes))
}

// hasPublished reports whether subscribers need this node's farewell. They do if it has published messages, or has reported
// processes that they may have missed (sightings.go).
func (h *hub) hasPublished(outboxes []*outbox) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	hasNews := h.sightings.published.Count > h.sightings.confirmed
	return hasNews || slices.ContainsFunc(outboxes, func(o *outbox) bool { return o.head() > 0 })
}

// knowsNewPublishers reports whether this node's farewell names other processes.
func (h *hub) knowsNewPublishers() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.sightings.recent()) > 0
}

// unreportedLoss returns an error if messages have been lost earlier, and the subscribers may never hear of this node.
func (h *hub) unreportedLoss(outboxes []*outbox) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, o := range outboxes {
		// Messages are numbered from 1, so 0 asks about all of them. Members that have confirmed this node's state see its
		// unfinished leave, and give the notice themselves.
		if err := o.lossAfter(0); err != nil && !h.isStateConfirmedByAll {
			return fmt.Errorf("topic: messages of %q may be lost: %w", o.topic, err)
		}
	}
	return nil
}

// flushAll waits for up to flushIntervals until the outboxes are empty. It returns an error for the first outbox that is not.
func (h *hub) flushAll(ctx context.Context, outboxes []*outbox) error {
	ctx, cancel := h.withIntervals(ctx, flushIntervals)
	defer cancel()
	for _, o := range outboxes {
		if _, err := o.flush(ctx); err != nil {
			return fmt.Errorf("topic: messages of %q may be lost: %w", o.topic, errortext.Cause(err))
		}
	}
	return nil
}

// sayFarewell gossips the farewell, and returns nil once all live members have it. It waits for that because the news of the
// leave causes a notice wherever it overtakes the farewell.
func (h *hub) sayFarewell(ctx context.Context, outboxes []*outbox) error {
	h.refresh()
	if err := h.sightings.advertise(); err != nil {
		return err
	}
	farewell := &topicv1.Farewell{Generation: uint64(h.node.Generation()), Floors: map[string]*topicv1.Floor{}}
	h.mu.Lock()
	farewell.Recent = h.sightings.recent()
	for _, o := range outboxes {
		farewell.Floors[o.topic] = &topicv1.Floor{Process: h.processID, Sequence: o.head()}
	}
	h.mu.Unlock()
	if err := h.SetFarewell(farewell); err != nil {
		return err
	}
	if farewell.Generation == 0 { // the node has never joined
		return errors.New("no seed has answered")
	}
	ctx, cancel := h.withIntervals(ctx, farewellIntervals)
	defer cancel()
	_, err := h.node.WaitConverged(ctx)
	return err
}

package topic

import (
	"context"
	"slices"

	"github.com/hearsay-gossip/hearsay"
)

// This file connects the hub to membership. It passes each change of another member, or of that member's gossiped topic state,
// to its peer (peer.go) and to the outboxes. It also covers the times in which this node knows too little of its cluster: while
// it joins, and while others consider it dead. A notice tells a subscription that it may have missed messages.

// eventBuffer is the number of membership events by which followReturns may fall behind.
const eventBuffer = 1024

// follow reads the present members, and starts the goroutines that keep the peers up to date until the node stops.
func (h *hub) follow() {
	next, _ := h.Follow() // the replica's feed of changes ends with the node, so it needs no stop
	h.nextChange = func() (string, bool) {
		change, ok := next()
		return change.Member, ok
	}
	h.refresh()
	// The view is pending while the node is still joining its cluster.
	isNew := h.node.View().Freshness == hearsay.FreshnessPending
	h.mu.Lock()
	h.isJoinNoticePending = isNew
	h.sightings.pending = nil // the first view can have removals that are an hour old, which are no news to report
	h.mu.Unlock()
	h.node.Go(func() {
		for range h.node.Views(context.Background()) {
			h.refresh()
		}
	})
	h.node.Go(h.followReturns)
	if isNew {
		h.node.Go(h.noticeAfterJoin)
	}
}

// noticeAfterJoin gives all subscriptions a notice once the other members know this newly started node. A sender that left before
// then did not wait for this node to get its final state, and may be forgotten by the time of the join.
func (h *hub) noticeAfterJoin() {
	if err := h.node.WaitJoined(context.Background()); err != nil {
		return
	}
	_ = h.awaitCluster() // a member that does not confirm is about to die, which gives another notice if it publishes
	h.mu.Lock()
	defer h.mu.Unlock()
	h.isJoinNoticePending = false
	h.noticeAll()
}

// followReturns gives a notice when this node learns that the others had declared it dead: a sender may have come and gone
// meanwhile. It does the same after lost events (Lagged), which may have included that news.
func (h *hub) followReturns() {
	for event := range h.node.Events(context.Background(), eventBuffer) {
		switch event.(type) {
		case hearsay.Returned, hearsay.Lagged:
			h.mu.Lock()
			h.noticeAll()
			h.mu.Unlock()
		}
	}
}

// refresh applies the changes of members and of their state.
func (h *hub) refresh() {
	h.mu.Lock()
	defer h.mu.Unlock()
	var changed []string
	for id, ok := h.nextChange(); ok; id, ok = h.nextChange() {
		changed = append(changed, id)
	}
	// Take only the first view that Views yields. Unlike the result of View, it is never newer than the state in the replica.
	for view := range h.node.Views(context.Background()) {
		for _, m := range view.Changes(h.view) {
			changed = append(changed, m.ID)
		}
		h.view = view
		break
	}
	slices.Sort(changed)
	for _, id := range slices.Compact(changed) {
		if id != h.node.ID() && h.view != nil {
			h.refreshPeer(id)
		}
	}
}

// refreshPeer applies what h.view and the replica say about one member. The caller holds mu.
func (h *hub) refreshPeer(id string) {
	member, isListed := h.view.Get(id)
	p := h.peers[id]
	wasListed := p != nil && p.status != hearsay.StatusUnknown
	switch {
	case !isListed && !wasListed:
		return
	case !isListed:
		member = hearsay.Member{Generation: p.generation} // with StatusUnknown
		h.noteForgotten(id)
	case p == nil:
		p = &peer{hub: h, id: id, positions: map[string]position{}}
		h.peers[id] = p
	case !wasListed:
		h.forgotten = slices.DeleteFunc(h.forgotten, func(other string) bool { return other == id })
	}
	p.update(member)
	for _, o := range inOrder(h.outboxes) {
		// Each outbox (the send queue of a topic) starts or stops sending to the member.
		o.track(p)
	}
}

// noteForgotten records that the view has dropped a member. The peers of the last maxForgotten such members are kept, so that a
// return is not taken for a first start.
func (h *hub) noteForgotten(id string) {
	h.forgotten = append(h.forgotten, id)
	if len(h.forgotten) > maxForgotten {
		delete(h.peers, h.forgotten[0])
		h.forgotten = h.forgotten[1:]
	}
}

// discover waits until the node knows the subscriptions of its cluster. Until then, the outboxes keep their messages for
// subscribers that are yet to be found. advertisePublisher starts it.
func (h *hub) discover() {
	if err := h.node.WaitJoined(context.Background()); err != nil {
		return
	}
	err := h.awaitCluster() // after a timeout, a subscriber that is found later gets a notice
	h.noteConvergence(err)
	h.refresh()

	h.mu.Lock()
	defer h.mu.Unlock()
	h.hasDiscovered = true
	h.isStateConfirmedByAll = err == nil
	for _, o := range inOrder(h.outboxes) {
		o.discovered = nil
		o.trim()
	}
	h.scheduleTick()
}

// awaitCluster waits until the view is no longer pending, and all members have the state of this node. It returns an error after
// discoveryIntervals.
func (h *hub) awaitCluster() error {
	ctx, cancel := h.withIntervals(context.Background(), discoveryIntervals)
	defer cancel()
	for view := range h.node.Views(ctx) {
		if view.Freshness != hearsay.FreshnessPending {
			break
		}
	}
	_, err := h.node.WaitConverged(ctx)
	return err
}

package topic

import (
	"context"
	"slices"

	"github.com/hearsay-gossip/hearsay"
)

const eventBuffer = 1024

// follow keeps the peers up to date until the node stops.
func (h *hub) follow() {
	next, _ := h.Follow() // it ends with the node
	h.nextChange = func() (string, bool) {
		change, ok := next()
		return change.Member, ok
	}
	h.refresh()
	isNew := h.node.View().Freshness == hearsay.FreshnessPending
	h.mu.Lock()
	h.isSettling = isNew
	h.witness.pending = nil // the removals in the first view may be an hour old
	h.mu.Unlock()
	h.node.Go(func() {
		for range h.node.Views(context.Background()) {
			h.refresh()
		}
	})
	h.node.Go(h.followReturns)
	if isNew {
		h.node.Go(h.settle)
	}
}

// settle gives a notice once the members know a new node. A sender that has left until then did not wait for it to get the farewell,
// and may be forgotten by the time of the join.
func (h *hub) settle() {
	if h.node.WaitJoined(context.Background()) != nil {
		return
	}
	_ = h.awaitCluster() // a member that does not confirm is about to die, which gives another notice
	h.mu.Lock()
	defer h.mu.Unlock()
	h.isSettling = false
	h.noticeAll()
}

// followReturns gives a notice when the others had declared this node dead. A sender may have come and gone meanwhile.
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
	// Unlike the result of View, the first of Views is never ahead of the replica.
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

func (h *hub) refreshPeer(id string) {
	member, isListed := h.view.Get(id)
	p := h.peers[id]
	switch {
	case isListed && p == nil:
		p = &peer{hub: h, id: id, positions: map[string]uint64{}}
		h.peers[id] = p
	case isListed && p.status == hearsay.StatusUnknown:
		h.forgotten = slices.DeleteFunc(h.forgotten, func(other string) bool { return other == id })
	case !isListed && (p == nil || p.status == hearsay.StatusUnknown):
		return
	case !isListed:
		member = hearsay.Member{Generation: p.generation}
		h.noteForgotten(id)
	}
	p.update(member)
	for _, o := range inOrder(h.outboxes) {
		o.track(p)
	}
}

// noteForgotten keeps a peer that the view has dropped, so that its return is not taken for a first start.
func (h *hub) noteForgotten(id string) {
	h.forgotten = append(h.forgotten, id)
	if len(h.forgotten) > maxForgotten {
		delete(h.peers, h.forgotten[0])
		h.forgotten = h.forgotten[1:]
	}
}

// discover waits until the node knows the subscriptions of its cluster. Until then, the outboxes keep their messages.
func (h *hub) discover() {
	if h.node.WaitJoined(context.Background()) != nil {
		return
	}
	err := h.awaitCluster() // a subscriber that is found later gets a notice
	h.refresh()

	h.mu.Lock()
	defer h.mu.Unlock()
	h.hasDiscovered, h.isKnown = true, err == nil
	for _, o := range inOrder(h.outboxes) {
		o.discovered = nil
		o.trim()
	}
	h.wake()
}

// awaitCluster waits for a while until the view is current, and all members have the state of this node.
func (h *hub) awaitCluster() error {
	ctx, cancel := h.within(context.Background(), discoveryPeriods)
	defer cancel()
	for view := range h.node.Views(ctx) {
		if view.Freshness != hearsay.FreshnessPending {
			break
		}
	}
	_, err := h.node.WaitConverged(ctx)
	return err
}

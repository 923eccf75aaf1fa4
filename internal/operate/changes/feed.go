package changes

import (
	"context"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
)

// MaxHold is the longest time for which a Feed holds back an incomplete member. The record of a new member and its
// metadata travel separately, and a node cannot tell a member whose labels are on their way from one that has none.
const MaxHold = time.Second

type roster = hearsay.RosterView[hearsay.Metadata]

// Feed collects the changes of the members of a node for one reader.
type Feed struct {
	node  hearsay.AnyNode
	ready chan struct{}

	mu     sync.Mutex
	roster *roster
	// held has the members of the roster that are incomplete.
	held map[string]*hold
	// net has the changes that the reader has not taken.
	net Net
}

// hold shows an incomplete member as it was before.
type hold struct {
	// before is nil for a new member.
	before *members.Member
	stop   func()
}

// attached is a node whose metadata hearsay.Rosters can read without a turn of the node's loop, which may hang.
type attached struct{ hearsay.AnyNode }

// AttachReplica does nothing: each node has its metadata from its start.
func (attached) AttachReplica(r hearsay.Replica) (hearsay.Replica, error) { return r, nil }

// Follow returns a feed with the changes from now on, of the members that match a filter. It ends with ctx or the node.
// Follow waits while the view is pending. The error is that of hearsay.AnyNode.WaitSignal.
func Follow(ctx context.Context, node hearsay.AnyNode, filter members.Filter) (*Feed, error) {
	return follow(ctx, node, Net{Filter: filter})
}

func follow(ctx context.Context, node hearsay.AnyNode, net Net) (*Feed, error) {
	rosters, err := hearsay.Rosters(ctx, attached{node}, node.Metadata())
	if err != nil {
		return nil, err
	}
	f := &Feed{node: node, ready: make(chan struct{}, 1), held: map[string]*hold{}, net: net}
	begun := make(chan struct{})
	node.Go(func() {
		for next := range rosters {
			if f.advance(next) {
				close(begun)
			}
		}
	})
	if err := node.WaitSignal(ctx, begun); err != nil {
		return nil, err
	}
	return f, nil
}

// Ready returns a channel that has a value after a change of a member or of the freshness.
func (f *Feed) Ready() <-chan struct{} { return f.ready }

// Take returns the net changes since the last call of Take or TakeAll, sorted by ID.
func (f *Feed) Take() []Change {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.net.Take()
}

// TakeAll is Take, and also returns the members after these changes.
func (f *Feed) TakeAll() ([]Change, List) {
	f.mu.Lock()
	defer f.mu.Unlock()
	present := []members.Member{}
	for r := range f.roster.Members() {
		if m := f.shown(r.ID); m != nil && f.net.Filter.Match(*m) {
			present = append(present, *m)
		}
	}
	return f.net.Take(), List{present, members.FreshnessOf(f.roster)}
}

// Freshness reports whether the members are current or stale.
func (f *Feed) Freshness() hearsay.Freshness {
	f.mu.Lock()
	defer f.mu.Unlock()
	return members.FreshnessOf(f.roster)
}

// shown returns a member as the reader will know it after Take, or nil.
func (f *Feed) shown(id string) *members.Member {
	if h := f.held[id]; h != nil {
		return h.before
	}
	if m, isLive := f.roster.Get(id); isLive {
		return new(members.Describe(m.Member, m.State))
	}
	return nil
}

// advance notes the changes from the last roster to the next one.
func (f *Feed) advance(next *roster) (isFirst bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if isFirst = f.roster == nil; !isFirst {
		if next.Stale() != f.roster.Stale() {
			f.wakeReader()
		}
		for _, id := range next.Changed() {
			before := f.shown(id)
			if m, isLive := next.Get(id); isLive && f.isIncomplete(before, m) {
				f.hold(id, before)
			} else {
				f.note(id, before, next)
			}
		}
	}
	f.roster = next
	return isFirst
}

// isIncomplete reports whether the next roster probably has more to say about a member.
func (f *Feed) isIncomplete(before *members.Member, m hearsay.RosterMember[hearsay.Metadata]) bool {
	lacksMetadata := isBare(members.Describe(m.Member, m.State))
	if before == nil || before.Generation != m.Generation {
		return lacksMetadata || m.Status == hearsay.StatusJoining
	}
	// The replica can be ahead of the view. A member that has just died or restarted is then in the roster without
	// its state, although it has removed no label.
	return lacksMetadata && !isBare(*before) && m.State != f.node.Metadata().Shared(m.ID, uint64(m.Generation))
}

// hold holds a member back until it is complete, or for MaxHold.
func (f *Feed) hold(id string, before *members.Member) {
	if f.held[id] != nil {
		return
	}
	h := &hold{before: before}
	f.held[id], h.stop = h, f.node.After(MaxHold, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.held[id] == h {
			f.note(id, before, f.roster)
		}
	})
}

// note passes the change of a member to the reader.
func (f *Feed) note(id string, before *members.Member, now *roster) {
	if h := f.held[id]; h != nil {
		h.stop()
		delete(f.held, id)
	}
	c := Change{Before: before}
	if m, isLive := now.Get(id); isLive {
		c.Member = members.Describe(m.Member, m.State)
	} else if before != nil {
		c.Member = f.gone(*before)
	} else {
		return
	}
	if f.net.Add(c) {
		f.wakeReader()
	}
}

func (f *Feed) wakeReader() {
	select {
	case f.ready <- struct{}{}:
	default:
	}
}

// gone returns a member that the roster has lost, with the status that says why.
func (f *Feed) gone(last members.Member) members.Member {
	latest, _ := f.node.View().Get(last.ID)
	switch {
	case !latest.Status.Live():
		last.Status, last.Returning = latest.Status, latest.Returning
	case last.Status == hearsay.StatusLeaving: // it is back already
		last.Status = hearsay.StatusRemoved
	default:
		last.Status = hearsay.StatusDead
	}
	last.Health, last.Accusers, last.Evidence, last.Unreachable = hearsay.HealthUnreported, nil, "", false
	return last
}

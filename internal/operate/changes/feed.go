package changes

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
)

// MaxHold is the longest time for which a Feed holds back an incomplete member. The record of a new member and its
// metadata travel separately, and a node cannot tell a member whose labels are on their way from one that has none.
const MaxHold = time.Second

// returnHold is how long a Feed holds back the return of a dead member, unless the view becomes current. When a partition
// heals, a member can answer before it learns that others have declared it dead. It then steps out, which is no second death.
const returnHold = 5 * time.Second

// stepOutHold is how long a Feed holds back the absence of a member that steps out. Such a member runs, and has learned that
// others have declared it dead, maybe long after the reader has seen that death and its return. Catching up takes it half a
// second, and at most 5 s with the default probe interval. It stays out for longer only if its link is faulty.
const stepOutHold = 5 * time.Second

// Feed collects the changes of the members of a node for one reader.
type Feed struct {
	node  hearsay.AnyNode
	ready chan struct{}
	// reportsAllDeaths: see FollowDeaths.
	reportsAllDeaths bool
	// holdsStepOuts is false for the event stream, whose reader also gets the views, and must not lag behind them.
	holdsStepOuts bool

	mu     sync.Mutex
	latest members.Update
	// dead has the members of a stale roster that are dead for the reader.
	dead map[string]bool
	// relistings is the result of Relistings.
	relistings int
	// held has the members of the roster that are incomplete or whose return is uncertain, and those that have just stepped out.
	held map[string]*hold
	// net has the changes that the reader has not taken.
	net Net
}

// hold shows a member as it was before.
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
// A member that steps out has Died only after stepOutHold, and the node itself has then Left.
// Follow waits while the view is pending. The error is that of hearsay.AnyNode.WaitSignal.
func Follow(ctx context.Context, node hearsay.AnyNode, filter members.Filter) (*Feed, error) {
	return follow(ctx, &Feed{node: node, net: Net{Filter: filter, Self: node.ID()}, holdsStepOuts: true})
}

// FollowDeaths is Follow for a reader that needs deaths in a stale view too. Such a member has Died once, and Joined if it
// returns. It stays in the List for as long as it is among the last good members.
func FollowDeaths(ctx context.Context, node hearsay.AnyNode, filter members.Filter) (*Feed, error) {
	return follow(ctx, &Feed{node: node, net: Net{Filter: filter, Self: node.ID()}, holdsStepOuts: true, reportsAllDeaths: true})
}

// follow starts a feed that has only its node and its options.
func follow(ctx context.Context, f *Feed) (*Feed, error) {
	node := f.node
	updates, err := members.Updates(ctx, attached{node})
	if err != nil {
		return nil, err
	}
	f.ready, f.held, f.dead = make(chan struct{}, 1), map[string]*hold{}, map[string]bool{}
	begun := make(chan struct{})
	node.Go(func() {
		for next := range updates {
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
	ids := slices.Collect(maps.Keys(f.held)) // the roster lacks those that have stepped out
	for r := range f.latest.Roster.Members() {
		ids = append(ids, r.ID)
	}
	slices.Sort(ids)
	present := []members.Member{}
	for _, id := range slices.Compact(ids) {
		if m := f.shown(id); m != nil && f.net.Filter.Match(*m) {
			present = append(present, *m)
		}
	}
	return f.net.Take(), List{present, members.FreshnessOf(f.latest.Roster)}
}

// Relistings counts how often the List has gained or lost a member after its death. No Change tells that.
func (f *Feed) Relistings() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.relistings
}

// Freshness reports whether the members are current or stale.
func (f *Feed) Freshness() hearsay.Freshness {
	f.mu.Lock()
	defer f.mu.Unlock()
	return members.FreshnessOf(f.latest.Roster)
}

// shown returns a member as the reader will know it after Take, or nil.
func (f *Feed) shown(id string) *members.Member {
	if h := f.held[id]; h != nil {
		return h.before
	}
	if m, isLive := f.latest.Roster.Get(id); isLive {
		return new(members.Describe(m.Member, m.State))
	}
	return nil
}

// advance notes the changes from the last roster to the next one.
func (f *Feed) advance(next members.Update) (isFirst bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.latest.Roster == nil {
		f.begin(next)
		return true
	}
	ids := next.Changed
	if next.Roster.Stale() != f.latest.Roster.Stale() {
		f.wakeReader()
		ids = f.withDead(ids) // their returns may be held
	}
	for _, id := range ids {
		before := f.shown(id)
		m, isListed := next.Roster.Get(id)
		isLive := isListed && !f.isDeadIn(next, id)
		isSameProcess := before != nil && before.Generation == m.Generation
		switch {
		case isLive && f.dead[id] && isSameProcess && next.Roster.Stale():
			f.hold(id, before, returnHold)
		case isLive && f.isIncomplete(before, m):
			f.hold(id, before, MaxHold)
		case !isLive && f.isSteppingOut(before, next):
			f.hold(id, before, stepOutHold)
		default:
			f.note(id, before, next)
		}
	}
	f.latest = next
	return false
}

// withDead returns the sorted union of some IDs and those of the dead members.
func (f *Feed) withDead(ids []string) []string {
	all := slices.AppendSeq(slices.Clone(ids), maps.Keys(f.dead))
	slices.Sort(all)
	return slices.Compact(all)
}

// begin takes the first roster. The reader would take its dead members for live ones, so their deaths are changes.
func (f *Feed) begin(first members.Update) {
	f.latest = first
	for _, id := range first.Changed {
		if f.isDeadIn(first, id) {
			f.note(id, f.shown(id), first)
		}
	}
}

func (f *Feed) isDeadIn(u members.Update, id string) bool { return f.reportsAllDeaths && u.IsDead(id) }

// isSteppingOut reports whether a member that is live for the reader is dead in the next view only until it has caught up.
func (f *Feed) isSteppingOut(before *members.Member, next members.Update) bool {
	if !f.holdsStepOuts || before == nil || f.dead[before.ID] {
		return false
	}
	m, _ := next.View.Get(before.ID)
	return m.Returning && m.Generation == before.Generation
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

// hold holds a member back until the next call of note, at most for limit.
func (f *Feed) hold(id string, before *members.Member, limit time.Duration) {
	if f.held[id] != nil {
		return
	}
	h := &hold{before: before}
	f.held[id], h.stop = h, f.node.After(limit, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.held[id] == h {
			f.note(id, before, f.latest)
		}
	})
}

// note passes the change of a member to the reader.
func (f *Feed) note(id string, before *members.Member, now members.Update) {
	if h := f.held[id]; h != nil {
		h.stop()
		delete(f.held, id)
	}
	m, isListed := now.Roster.Get(id)
	after := members.Describe(m.Member, m.State)
	wasLive := before != nil && !f.dead[id]
	isLive := isListed && !f.isDeadIn(now, id)
	switch {
	case wasLive && isLive:
		f.add(Change{Before: before, Member: after})
	case wasLive:
		f.add(Change{Before: before, Member: f.gone(*before)})
	case isLive:
		f.add(Change{Member: after})
	}

	wasSelected := before != nil && f.net.Filter.Match(*before)
	isSelected := isListed && f.net.Filter.Match(after)
	hasJoined := isLive && isSelected
	if !wasLive && !hasJoined && wasSelected != isSelected {
		f.relistings++
		f.wakeReader()
	}
	if isListed && !isLive {
		f.dead[id] = true
	} else {
		delete(f.dead, id)
	}
}

func (f *Feed) add(c Change) {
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

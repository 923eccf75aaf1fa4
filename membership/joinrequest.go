package membership

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/hearsay-gossip/hearsay/wire"
)

// JoinRequest is a request to join the clusters of other nodes, in addition to the seeds.
// Coordinator.RequestJoin creates it.
//
// The node contacts its addresses at once, and again until their tables equal its own. Each
// answer that shows a difference starts a comparison.
type JoinRequest struct {
	seeds seedList
	// endsAt is the end of a request of Rejoin (isRejoin). Other requests end with EndJoin.
	endsAt   Instant
	isRejoin bool
	// isRestart: the addresses are those of the last run. A node with partners first gets the table from one
	// member, and then contacts those that it still misses.
	isRestart bool
}

const (
	// rejoinPeriods is how many periods a node looks for the members of its last run.
	rejoinPeriods = 5
	// maxRejoinAddresses limits RejoinAddresses. Nodes that restart find each other if the
	// graph of their addresses is connected. A random graph of 1,000,000 nodes with 32
	// edges per node is.
	maxRejoinAddresses = 32
)

// RequestJoin contacts nodes at the given addresses, at most 1,024, and merges their
// clusters with that of this node. It may be called at any time, and several requests can
// be open. Call EndJoin after the last use of the request.
func (c *Coordinator) RequestJoin(now Instant, addresses []netip.AddrPort) *JoinRequest {
	c.begin(now)
	r := &JoinRequest{endsAt: Never}
	r.seeds.set(c.now, addresses, c.cfg.ownAddress)
	for i := range r.seeds.list {
		r.seeds.list[i].isRequested, r.seeds.list[i].isReported = true, true
	}
	c.lifecycle.requests = append(c.lifecycle.requests, r)
	return r
}

// EndJoin ends a request. The node no longer contacts its addresses.
func (c *Coordinator) EndJoin(now Instant, r *JoinRequest) {
	c.begin(now)
	r.endsAt = c.now
}

// Rejoin makes the node look for members at earlier addresses, for five protocol periods. After
// a restart, call it before Join, with the result of RejoinAddresses. A node without seeds is
// alone only after this time. Of addresses that did not answer, it then contacts up to eight as long as
// it is alone.
func (c *Coordinator) Rejoin(now Instant, addresses []netip.AddrPort) {
	r := c.RequestJoin(now, addresses)
	r.endsAt, r.isRejoin = now.Add(rejoinPeriods*c.cfg.ProbeInterval), true
	r.isRestart = c.stage == stageNew
}

// RejoinAddresses returns the addresses of up to 32 live members for a later Rejoin. Larger
// clusters have a different random choice at each node, which changes only with the members.
func RejoinAddresses(v *View) []netip.AddrPort {
	type peer struct {
		rank    uint64
		address netip.AddrPort
	}
	var peers []peer
	for m := range v.Members() {
		if m.ID != v.Self && len(m.Endpoints) > 0 {
			peers = append(peers, peer{wire.Key(v.Self + "\n" + m.ID), m.Endpoints[0].Address})
		}
	}
	slices.SortFunc(peers, func(a, b peer) int { return cmp.Compare(a.rank, b.rank) })
	addresses := make([]netip.AddrPort, 0, maxRejoinAddresses)
	for _, p := range peers[:min(len(peers), maxRejoinAddresses)] {
		addresses = append(addresses, p.address)
	}
	return addresses
}

// Answered reports whether a node has answered, or all addresses are this node's own.
func (r *JoinRequest) Answered() bool {
	return r.seeds.remoteCount() == 0 || slices.ContainsFunc(r.seeds.list, func(s seed) bool { return s.key != 0 })
}

// Done reports whether the request is complete: a node has answered, and the clusters of
// all nodes that have answered are merged with that of this node. The view then has their
// members, and this node has their state. Nodes that have not answered a second Join do not
// delay the result.
func (r *JoinRequest) Done() bool {
	return r.Answered() && !slices.ContainsFunc(r.seeds.list, func(s seed) bool {
		return !s.isSelf && !s.isMerged && (s.key != 0 || s.attempts < 2)
	})
}

// seedLists iterates over the seeds of the node, and then those of each request.
func (l *lifecycle) seedLists(yield func(*seedList) bool) {
	if !yield(&l.seeds) {
		return
	}
	for _, r := range l.requests {
		if !yield(&r.seeds) {
			return
		}
	}
}

// stepRequests removes the requests that have ended, and sends the Joins of the others. It
// returns the time of the next call.
func (l *lifecycle) stepRequests() Instant {
	next, count := Never, len(l.requests)
	var unanswered []seed
	l.requests = slices.DeleteFunc(l.requests, func(r *JoinRequest) bool {
		isOver := l.now >= r.endsAt
		if isOver && r.isRejoin && !r.Answered() {
			unanswered = append(unanswered, r.seeds.list...)
		}
		return isOver
	})
	if len(l.requests) < count {
		l.startAlone()
		l.seeds.remember(l.now, unanswered)
	}
	if l.stage == stageLeaving || l.stage == stageStopped {
		return next
	}
	for _, r := range l.requests {
		if r.isRestart && l.stage != stageContacting && l.cfg.Partners {
			if l.isInCrowd() || !l.isJoined && l.now < l.joining.askedAt.Add(l.cfg.ProbeInterval) {
				r.endsAt = l.now.Add(rejoinPeriods * l.cfg.ProbeInterval)
				continue
			}
			l.dropMembers(r)
		}
		next = min(next, r.endsAt, l.contactDue(&r.seeds))
	}
	return next
}

// dropMembers removes the addresses from a request at which the node has found a member in another way. Each
// would cost a connection.
func (l *lifecycle) dropMembers(r *JoinRequest) {
	r.isRestart = false
	r.seeds.list = slices.DeleteFunc(r.seeds.list, func(s seed) bool {
		e := l.table.LookupAddress("", s.address)
		return s.key == 0 && e != nil && e.Live()
	})
}

// mergeWithSeed handles the answer of a requested seed to a node that has joined. It
// compares the tables until they are equal, and reports whether they are.
//
// Tables that change all the time are rarely equal. They count as merged after
// patiencePeriods.
func (l *lifecycle) mergeWithSeed(from *sender, s *seed) bool {
	limit := s.answeredAt.Add(patiencePeriods * l.cfg.ProbeInterval)
	if l.agrees(from.envelope.Digest) || l.now >= limit {
		s.isMerged, s.dueAt = true, Never
		return true
	}
	if l.state.gaps.len() == 0 { // otherwise the missing state was already requested
		l.sync.startComparison(l.replyTo(from))
	}
	// The comparison takes two round trips.
	roundTrip := l.now.Sub(s.lastAt)
	s.dueAt = min(limit, l.now.Add(2*roundTrip+l.cfg.GossipInterval/eagerGap+l.now.Sub(s.answeredAt)/4))
	return false
}

// refreshNow makes the next step publish all changes of the view.
func (v *visibility) refreshNow() { v.refreshAt, v.lossAt = v.now, v.now }

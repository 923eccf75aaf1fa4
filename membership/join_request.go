package membership

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/wire"
)

// JoinRequest is a request to join the clusters of other nodes, in addition to the seeds.
// Coordinator.RequestJoin creates it.
//
// The node contacts its addresses until they answer, and then wants these nodes to agree with its table.
type JoinRequest struct {
	seeds     seedList
	agreement *agreement
	kind      requestKind
	// endsAt is the end of a request of Rejoin. Other requests end with EndJoin.
	endsAt Instant
}

// requestKind is the reason for a JoinRequest.
type requestKind uint8

const (
	requestOfUser requestKind = iota
	// requestToRejoin looks for members at earlier addresses.
	requestToRejoin
	// requestAfterRestart does so at those of the last run. A node with partners first gets the table from one
	// member, and then contacts those that it still misses.
	requestAfterRestart
)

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
//
// A node that has never seen another member stops, with the event Superseded, if a process with its ID runs in
// such a cluster, unless it has Config.Takeover.
func (c *Coordinator) RequestJoin(now Instant, addresses []netip.AddrPort) *JoinRequest {
	c.begin(now)
	r := &JoinRequest{agreement: &c.agreement, endsAt: Never}
	r.seeds.set(c.now, addresses, c.cfg.ownAddress)
	for i := range r.seeds.list {
		r.seeds.list[i].origin, r.seeds.list[i].isReported = seedRequested, true
	}
	c.lifecycle.requests = append(c.lifecycle.requests, r)
	return r
}

// EndJoin cancels a request. The node no longer contacts its addresses.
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
	r.endsAt, r.kind = now.Add(rejoinPeriods*c.cfg.ProbeInterval), requestToRejoin
	if c.stage == stageNew {
		r.kind = requestAfterRestart
		c.lease.saved.addresses = slices.Clone(addresses)
		c.lease.beginWaitForSaved()
	}
}

// RejoinAddresses returns the addresses of up to 32 live members for a later Rejoin. Larger
// clusters have a different random choice at each node, which changes only with the members.
func RejoinAddresses(v *View) []netip.AddrPort {
	byRank := make(map[uint64]netip.AddrPort, v.Len())
	for m := range v.Members() {
		if m.ID != v.Self && len(m.Endpoints) > 0 {
			byRank[wire.Key(v.Self+"\n"+m.ID)] = m.Endpoints[0].Address
		}
	}
	addresses := make([]netip.AddrPort, 0, maxRejoinAddresses)
	for _, rank := range slices.Sorted(maps.Keys(byRank))[:min(len(byRank), maxRejoinAddresses)] {
		addresses = append(addresses, byRank[rank])
	}
	return addresses
}

// Answered reports whether a node has answered, or all addresses are this node's own.
func (r *JoinRequest) Answered() bool {
	return r.seeds.remoteCount() == 0 || slices.ContainsFunc(r.seeds.list, func(s seed) bool { return s.key != 0 })
}

// IsOwn reports whether all addresses are this node's own.
func (r *JoinRequest) IsOwn() bool { return r.seeds.remoteCount() == 0 }

// Done reports whether the request is complete: a node has answered, and the clusters of
// all nodes that have answered are merged with that of this node. The view then has their
// members, and this node has their state. Nodes that have not answered a second Join do not
// delay the result.
func (r *JoinRequest) Done() bool {
	return r.Answered() && !slices.ContainsFunc(r.seeds.list, func(s seed) bool {
		isMerged := s.dueAt == Never && r.agreement.hasMergedWith(s.key)
		return !s.isSelf() && !isMerged && (s.key != 0 || s.attempts < 2)
	})
}

// stepRequests removes the requests that have ended, and sends the Joins of the others. It
// returns the time of the next call.
func (l *lifecycle) stepRequests() Instant {
	next, count := Never, len(l.requests)
	var unanswered []seed
	l.requests = slices.DeleteFunc(l.requests, func(r *JoinRequest) bool {
		isOver := l.now >= r.endsAt
		if isOver && r.kind != requestOfUser && !r.Answered() {
			unanswered = append(unanswered, r.seeds.list...)
		}
		return isOver
	})
	if len(l.requests) < count {
		l.startAlone()
		l.seeds.remember(l.now, unanswered)
		l.agreement.keepNamed(l.isRequested)
	}
	if l.stage == stageLeaving || l.stage == stageStopped {
		return next
	}
	for _, r := range l.requests {
		if r.kind == requestAfterRestart && l.stage != stageContacting && l.cfg.Partners {
			if _, askedAt := l.agreement.lastAsked(); !l.pace.MayContact(pace.ExtraPeer) || !l.isJoined && l.now < askedAt.Add(l.cfg.ProbeInterval) {
				r.endsAt = l.afterPeriods(rejoinPeriods)
				continue
			}
			l.dropMembers(r)
		}
		next = min(next, r.endsAt, l.contactDue(&r.seeds))
	}
	return next
}

// isRequested reports whether a node has answered an open request.
func (l *lifecycle) isRequested(key uint64) bool {
	return l.findSeed(func(s *seed) bool { return s.origin == seedRequested && s.key == key }) != nil
}

// dropMembers removes the addresses from a request at which the node has found a member in another way. Each
// would cost a connection.
func (l *lifecycle) dropMembers(r *JoinRequest) {
	r.kind = requestToRejoin
	r.seeds.list = slices.DeleteFunc(r.seeds.list, func(s seed) bool {
		e := l.table.LookupAddress("", s.address)
		return s.key == 0 && e != nil && e.Live()
	})
}

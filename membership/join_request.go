package membership

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file lets a node join through addresses that are not its configured seeds: those that a user names (RequestJoin), and those
// at which it has seen members before (Rejoin). Each request treats its addresses as a seed list of its own. When one answers,
// lifecycle.compareWithSeed stops the Join messages to it, and has the two member tables merged.

// JoinRequest is a request to join the clusters of other nodes, in addition to the seeds.
// Coordinator.RequestJoin creates it.
//
// The node contacts the addresses until they answer, and then exchanges members with the nodes there until they have the same.
type JoinRequest struct {
	// seeds has one element for each address.
	seeds seedList
	// agreement is the part of the node that merges the tables, and knows when that is done.
	agreement *agreement
	// kind says who has made the request.
	kind requestKind
	// endsAt is when stepRequests removes the request. For a request of a user, it is Never until EndJoin is called.
	endsAt Instant
}

type requestKind uint8

const (
	// requestOfUser comes from RequestJoin.
	requestOfUser requestKind = iota
	// requestToRejoin comes from Rejoin on a node that is running.
	requestToRejoin
	// requestAfterRestart comes from Rejoin before Join, with the addresses of the saved membership. If each peer needs a
	// connection (Config.Partners), the node first gets the table from one member, and then contacts only the addresses not in it.
	requestAfterRestart
)

const (
	// rejoinPeriods is the number of probe intervals for which a request of Rejoin lasts.
	rejoinPeriods = 5
	// maxRejoinAddresses limits RejoinAddresses. Nodes that restart together find each other if the graph of who has saved whose
	// address is connected. With 32 random edges per node, even a graph of 1,000,000 nodes is connected.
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
		r.seeds.list[i].origin = seedRequested
		r.seeds.list[i].skipsWarning = true
	}
	c.lifecycle.requests = append(c.lifecycle.requests, r)
	return r
}

// EndJoin cancels a request. The node no longer contacts its addresses.
func (c *Coordinator) EndJoin(now Instant, r *JoinRequest) {
	c.begin(now)
	r.endsAt = c.now
}

// Rejoin makes the node look for members at earlier addresses, for five probe intervals. After
// a restart, call it before Join, with the result of RejoinAddresses. A node without seeds starts
// alone only after this time. If no address has answered, it keeps trying up to eight of them for as long as it is alone.
func (c *Coordinator) Rejoin(now Instant, addresses []netip.AddrPort) {
	r := c.RequestJoin(now, addresses)
	r.endsAt = now.Add(rejoinPeriods * c.cfg.ProbeInterval)
	r.kind = requestToRejoin
	if c.stage == stageNew {
		r.kind = requestAfterRestart
		c.saved.addresses = slices.Clone(addresses)
		c.saved.beginWait()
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
// members, and this node has their state. An address that does not answer delays the result only until its second Join is sent.
func (r *JoinRequest) Done() bool {
	return r.Answered() && !slices.ContainsFunc(r.seeds.list, r.waitsFor)
}

// waitsFor reports whether one of the request's addresses keeps it from being done.
func (r *JoinRequest) waitsFor(s seed) bool {
	isMerged := s.dueAt == Never && r.agreement.hasMergedWith(s.key)
	isSilent := s.key == 0 && s.attempts >= 2 // the key, a hash of the node's ID, is known from its first answer
	return !s.isSelf() && !isMerged && !isSilent
}

// stepRequests sends the Joins that are due for all requests, and returns when it must be called again.
func (l *lifecycle) stepRequests() Instant {
	l.removeEndedRequests()
	if l.stage == stageLeaving || l.stage == stageStopped {
		return Never
	}
	next := Never
	for _, r := range l.requests {
		if r.kind == requestAfterRestart && l.stage != stageContacting && l.cfg.Partners {
			isFetchingTable := !l.isJoined && l.now < l.agreement.last.askedAt.Add(l.cfg.ProbeInterval)
			// Under the load of a mass start, pace forbids connections beyond the node's few regular peers (ExtraPeer).
			if isFetchingTable || !l.pace.MayContact(pace.ExtraPeer) {
				r.endsAt = l.afterPeriods(rejoinPeriods) // the request is on hold, so its time does not run
				continue
			}
			l.dropMembers(r)
		}
		nextJoinAt := l.contactDue(&r.seeds)
		next = min(next, l.endOf(r), nextJoinAt)
	}
	return next
}

// endOf returns when a request ends. One of Rejoin lasts while it stands in for unknown seeds, and the node has not found enough
// of its cluster for a current view. Otherwise members that restart at different times could stay in separate groups.
func (l *lifecycle) endOf(r *JoinRequest) Instant {
	if r.kind != requestOfUser && l.lacksSeeds && l.view.Freshness == FreshnessPending {
		return Never
	}
	return r.endsAt
}

// removeEndedRequests removes the requests whose time is over. If nobody has answered a request of Rejoin, some of its addresses
// are kept as seeds, because those members may start later.
func (l *lifecycle) removeEndedRequests() {
	hasEnded := func(r *JoinRequest) bool { return l.now >= l.endOf(r) }
	if !slices.ContainsFunc(l.requests, hasEnded) {
		return
	}
	var unanswered []seed
	for _, r := range l.requests {
		if hasEnded(r) && r.kind != requestOfUser && !r.Answered() {
			unanswered = append(unanswered, r.seeds.list...)
		}
	}
	l.requests = slices.DeleteFunc(l.requests, hasEnded)
	l.startAloneIfNoSeed()
	l.seeds.remember(l.now, unanswered)
	l.agreement.keepNamed(l.isRequested) // stop merging with the nodes of the ended requests
}

// isRequested reports whether the node with the key has answered at an address of an open request.
func (l *lifecycle) isRequested(key uint64) bool {
	return l.findSeed(func(s *seed) bool { return s.origin == seedRequested && s.key == key }) != nil
}

// dropMembers removes those unanswered addresses from a request at which the table already has a live member. Each would cost a
// needless connection. The request then goes on as an ordinary requestToRejoin.
func (l *lifecycle) dropMembers(r *JoinRequest) {
	r.kind = requestToRejoin
	r.seeds.list = slices.DeleteFunc(r.seeds.list, func(s seed) bool {
		e := l.table.LookupAddress("", s.address)
		return s.key == 0 && e != nil && e.Live()
	})
}

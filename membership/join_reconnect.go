package membership

import (
	"net/netip"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// A running node probes and gossips only with live members, so two groups of nodes that have lost each other, or never met, would
// stay apart. This file has the four ways in which a node looks beyond its live members:
//
//   - reconnect tries dead members and missing seeds, slowly and for ever. That heals partitions.
//   - searchSeeds tries missing configured seeds quickly, to reach a restarted seed before it founds a cluster of its own.
//   - seekLoneSeeds does the same more often, for seeds that hardly wait to be found.
//   - askBalancers asks again at seed addresses that can lead to more than one node.
//
// A seed is tried with a Join message. If its answer shows another member table, the tables are merged (compareWithSeed). A Join
// "loops back" if this node receives it itself. A key is the hash of a node ID. join_seed.go describes the kinds of seed.

const (
	// reconnectShare is the number of attempts per target and probe interval that all members make together.
	reconnectShare = 1.0 / 4
	// maxReconnects limits the attempts of all members together in one probe interval, whatever the size of the cluster.
	maxReconnects = 2.0
	// maxColdSeeds limits the seeds that a node contacts in each probe interval of a cold start, when the seeds are starting too.
	maxColdSeeds = 8
	// coldPeriods is for how many probe intervals it does so.
	coldPeriods = foundingPeriods - 1
)

// reconnectTarget is a node that reconnect may try. Exactly one field is set.
type reconnectTarget struct {
	// member is a member that this node shows as dead.
	member *records.Entry
	// seed is a seed at whose address no live member is known.
	seed *seed
}

// reconnect is called in each probe interval, and makes this node's share of the cluster's attempts, as Serf does. A dead member
// gets a probe that tells it of its death, which it refutes if it is running.
func (l *lifecycle) reconnect() {
	if l.stage != stageUp {
		return
	}
	targets, unreached := l.reconnectTargets()
	if len(targets) == 0 {
		return
	}
	// Seeds that start together can begin several clusters. They must merge before their views become current, which is after
	// foundingPeriods. So in a cold start the seeds are contacted every time, and not at random.
	for _, target := range targets[:min(len(targets), maxColdSeeds)] {
		if l.now < l.joining.coldUntil && target.seed != nil && target.seed.lastAt != l.now {
			l.contactSeed(target.seed)
		}
	}
	share := min(float64(len(targets))*reconnectShare, maxReconnects) / float64(max(l.table.LiveCount()-unreached, 1))
	for ; share > 0; share-- {
		if share < 1 && l.random.peers.Float64() >= share {
			return
		}
		l.stats.ReconnectAttempts++
		target := targets[l.random.peers.IntN(len(targets))]
		if target.member != nil {
			l.updates.greet(target.member)
		} else if target.seed.lastAt != l.now { // otherwise the seed has just been sent a Join
			l.contactSeed(target.seed)
		}
	}
}

// reconnectTargets returns the targets, in a slice that is valid until the next call. For an isolated node, which receives nothing
// from any member, the members that are live in its table are targets too. unreached is their number.
func (l *lifecycle) reconnectTargets() (targets []reconnectTarget, unreached int) {
	clear(l.targets)
	targets = l.targets[:0]
	for _, e := range l.table.Gone() {
		if _, ok := l.peers.route(e); ok && e.Verdict() != hearsayv1.VerdictRemoved {
			targets = append(targets, reconnectTarget{member: e})
		}
	}
	if l.partition.IsIsolated() {
		unreached = len(l.table.Peers())
		for _, e := range l.table.Peers() {
			targets = append(targets, reconnectTarget{member: e})
		}
	}
	hasDead := len(targets) > 0
	for i := range l.seeds.list {
		if s := &l.seeds.list[i]; l.isDisconnectedSeed(s, hasDead) {
			targets = append(targets, reconnectTarget{seed: s})
		}
	}
	l.targets = targets
	return targets, unreached
}

// isDisconnectedSeed reports whether a seed may lead to a node with which this node has no contact. hasDead says whether any member
// is shown as dead, and matters only for discovered seeds. The function fills in seed.key if the member table has the address.
func (l *lifecycle) isDisconnectedSeed(s *seed, hasDead bool) bool {
	switch {
	case s.identity == seedSelf:
		return false
	case l.partition.IsIsolated() || len(l.table.Peers()) == 0:
		return true // a node without contact tries everything, even a seed whose Join has looped back
	case s.isSelf():
		return false
	case s.origin == seedDiscovered && !hasDead:
		return false
	case s.origin == seedDiscovered:
		// A member may seem dead only because its record has a false address, and still answer where it did before.
		e := l.table.Lookup(s.key)
		// The empty network name matches every transport.
		return e == nil || !e.ListensAt("", s.address)
	}
	if s.key == 0 { // the seed has never answered, but may have become known as a member through another seed
		if e := l.table.LookupAddress("", s.address); e != nil {
			s.key = e.Key()
		}
	}
	if s.key == l.key {
		return false // the seed was the process whose ID this node has taken over
	}
	return s.key == 0 || l.livePeer(s.key) == nil
}

// seedSearch is the state of searchSeeds. A restarted seed may know no other node. It waits for foundingPeriods probe intervals to
// be contacted, and then takes itself for a new cluster. So the members must find it within that time.
type seedSearch struct {
	// dueAt is the time of an extra round before the next probe interval, or Never.
	dueAt Instant
	// next is the index of the seed after which the next round begins, so that all seeds get their turn.
	next int
	// loneAt is the earliest time of the next round of seekLoneSeeds.
	loneAt Instant
}

const (
	// seedSeekers is about how many members of a large cluster take part in a round.
	seedSeekers = 24
	// maxSoughtSeeds limits the Joins of one member in a round. Seeds that restart together find each other, so it is enough to find
	// one of them.
	maxSoughtSeeds = 3
)

// searchSeeds runs one round of Joins to absent seeds. It is called in each probe interval, and at seedSearch.dueAt.
func (l *lifecycle) searchSeeds() {
	l.search.dueAt = Never
	if l.stage != stageUp || !l.hasAbsentSeed() || !l.takesPartInSearch() {
		return
	}
	l.contactInTurn(l.isAbsentSeed)
	l.hurrySearch()
}

// contactInTurn sends Joins to the next maxSoughtSeeds seeds that are sought.
func (l *lifecycle) contactInTurn(isSought func(*seed) bool) {
	search, seeds := &l.search, l.seeds.list
	asked := 0
	for range seeds {
		search.next = (search.next + 1) % len(seeds)
		if s := &seeds[search.next]; isSought(s) {
			l.contactSeed(s)
			asked++
			if asked == maxSoughtSeeds {
				break
			}
		}
	}
}

// loneRounds is the number of rounds of seekLoneSeeds in a probe interval. A lone member listens for one and a half rounds.
const loneRounds = 5

// seekLoneSeeds carries out SeekSeedsOften, and returns when it must be called again.
func (l *lifecycle) seekLoneSeeds() Instant {
	isStaying := l.stage == stageContacting || l.stage == stageJoining || l.stage == stageUp
	if !l.hints.seeksSeedsOften || !isStaying || l.findSeed(l.mayStartLone) == nil {
		return Never
	}
	if l.now >= l.search.loneAt {
		l.search.loneAt = l.now.Add(l.cfg.ProbeInterval / loneRounds)
		if l.takesPartInSearch() {
			l.contactInTurn(l.mayStartLone)
		}
	}
	return l.search.loneAt
}

// mayStartLone reports whether a new process at a seed's address could be deciding right now that it has no cluster. That includes
// a seed that seems live, because a restart can be faster than the detection of a crash.
func (l *lifecycle) mayStartLone(s *seed) bool {
	switch {
	case s.origin != seedConfigured || s.identity != seedOther:
		return false
	case l.stage != stageUp:
		return !s.isAnswered
	case l.isAbsentSeed(s):
		return true
	}
	e := l.livePeer(s.key)
	return e != nil && slices.Contains(l.hints.loneStarters, e.ID()) && l.pace.MayContact(pace.OthersThanSeed)
}

// takesPartInSearch decides whether this node takes part in a round. In a small cluster all members do, because only one of them may
// have the seed in its configuration. In a larger cluster it is a random draw, so that the seed is not flooded.
func (l *lifecycle) takesPartInSearch() bool {
	live := l.view.Len()
	return live <= seedSeekers || l.random.peers.IntN(live) < seedSeekers
}

// hurrySearch schedules an extra round after one gossip interval if the only configured seed is on localhost. Such a seed does not
// wait to be found when it restarts.
func (l *lifecycle) hurrySearch() {
	seeds := l.seeds.list
	isLocal := countFunc(seeds, func(s seed) bool { return s.origin != seedDiscovered }) == 1 && seeds[0].address.Addr().IsLoopback()
	if isLocal {
		l.search.dueAt = min(l.search.dueAt, l.now.Add(l.cfg.GossipInterval))
	}
}

func (l *lifecycle) hasAbsentSeed() bool {
	for i := range l.seeds.list {
		if l.isAbsentSeed(&l.seeds.list[i]) {
			return true
		}
	}
	return false
}

// isAbsentSeed reports whether a configured seed is no live member. If each peer needs a connection (Config.Partners), a seed that
// is only suspected counts too. Over UDP that is unnecessary, because the probes that follow a suspicion reach the new process.
func (l *lifecycle) isAbsentSeed(s *seed) bool {
	if s.origin == seedDiscovered || s.isSelf() {
		return false
	}
	if l.isDisconnectedSeed(s, false) {
		return true
	}
	e := l.livePeer(s.key)
	return l.cfg.Partners && e != nil && e.Accused()
}

// seedBalancers is the state of askBalancers. If a seed address is a TCP load balancer, each connection to it can lead to another
// node, or to this node itself. One answer therefore does not show that all nodes behind it are in one cluster.
//
// A round has two halves: the node closes its connections to such seeds, and a moment later sends Joins, which open new ones.
type seedBalancers struct {
	// rounds counts the finished rounds. The first round only starts the timer.
	rounds int
	// dueAt is when the next half of a round is due.
	dueAt Instant
	// closed has the addresses whose connections the first half has closed. It is empty between rounds.
	closed []netip.AddrPort
}

const (
	// quickBalancerRounds is the number of rounds that are half a probe interval apart. They fill the time before a node takes
	// itself for a new cluster.
	quickBalancerRounds = 2 * foundingPeriods
	// maxBalancerDoublings is how often the time between later rounds doubles, which gives 32 probe intervals.
	maxBalancerDoublings = 6
)

// askBalancers does the half of a round that is due, and returns when it must be called again. To close a connection, it adds the
// address to forgotten, which Coordinator.Forgotten hands to the transport.
func (l *lifecycle) askBalancers(forgotten *mailbox[netip.AddrPort]) Instant {
	b := &l.balancers
	switch {
	case len(l.cfg.ReliableNetworks) == 0 || l.stage != stageUp:
		return Never
	case l.now < b.dueAt:
		return b.dueAt
	case len(b.closed) > 0:
		for i := range l.seeds.list {
			if s := &l.seeds.list[i]; slices.Contains(b.closed, s.address) {
				l.contactSeed(s)
			}
		}
		b.closed = nil
	case b.rounds > 0 && l.pace.MayContact(pace.OthersThanSeed) && l.takesPartInSearch():
		for i := range l.seeds.list {
			if s := &l.seeds.list[i]; len(b.closed) < maxSoughtSeeds && l.mayBeBalancer(s) && !l.awaitsAnswer(s) {
				b.closed = append(b.closed, s.address)
				forgotten.add(s.address)
			}
		}
		if len(b.closed) > 0 {
			b.dueAt = l.now.Add(time.Millisecond) // a Join from this same Tick would still use the old connection
			return b.dueAt
		}
	}
	// Without jitter, a round-robin balancer could pair the same nodes in every round.
	wait := l.cfg.ProbeInterval / 2 << min(max(b.rounds-quickBalancerRounds, 0), maxBalancerDoublings)
	b.rounds++
	b.dueAt = l.now.Add(wait/2 + time.Duration(l.random.jitter.Int64N(int64(wait))))
	return b.dueAt
}

// mayBeBalancer reports whether a configured seed has led to this node or to a member, although no node advertises that address.
func (l *lifecycle) mayBeBalancer(s *seed) bool {
	leadsIntoCluster := s.loopsBack() || l.livePeer(s.key) != nil
	if s.origin != seedConfigured || !leadsIntoCluster {
		return false
	}
	return !l.cfg.ownAddress(s.address) && l.table.LookupAddress("", s.address) == nil
}

// awaitsAnswer reports whether the Join of an earlier round may still be answered, so that its connection must stay open.
func (l *lifecycle) awaitsAnswer(s *seed) bool {
	isUnanswered := s.attempts > 0 && s.identity != seedLoopedBack
	return l.balancers.rounds > 1 && isUnanswered && s.lastAt > l.afterPeriods(-silentPeriods)
}

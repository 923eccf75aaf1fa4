package membership

import (
	"math"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/state"
)

// broadcaster spreads updates by gossip (SWIM §4.1; docs/internals/gossip.md). An update is a changed member record, an
// accusation (one member's suspicion of another), or a write of member state, for which gossip_state.go has the details. Other parts
// queue an update with broadcast. It then goes out in three ways, until it has been sent often enough:
//
//   - The eager push sends it to a few peers at once.
//   - A gossip round sends it to a few peers in each gossip interval.
//   - It is piggybacked on probes and acks (fill).
//
// Members form a ring in the order of their keys, the hashes of their IDs. Most receivers are random, but one in each push or round
// is a successor, one of the next members on the ring, so that chance leaves nobody out. Coordinator.Tick calls step.
type broadcaster struct {
	base
	// records queues the records and accusations. It has only their IDs; the content is read from the member table when it is sent.
	records sendqueue.Queue
	// states queues the members whose state has changed.
	states sendqueue.Queue
	// stateMarks says, by the key of each member in states, which of its writes are to be sent.
	stateMarks map[uint64]*stateMark
	eager      eagerPush
	// successorTurn selects the successor for the next send. It restarts at the nearest when scheduleRound schedules a round.
	successorTurn int
	// zoneTurn is like successorTurn, for the successors within this node's zone.
	zoneTurn int
	// gossipAt is the time of the next gossip round. It has no meaning while no update waits.
	gossipAt Instant
	// deathHurryAt is the earliest time at which a death or removal may bring a gossip round forward again.
	deathHurryAt Instant
	// writeHurryAt is the earliest time at which a write of member state may bring a gossip round forward again.
	writeHurryAt Instant
	// delta is a buffer for addState.
	delta state.Delta
}

// eagerPush is the state of the push that sends new updates to a few peers at once.
type eagerPush struct {
	// isPending is true if an update waits for a push.
	isPending bool
	// nextAt is the earliest time of the next push.
	nextAt Instant
	// isBurst is true from when burstSize records wait, until a new update of any kind finds none waiting after burstUntil.
	isBurst bool
	// burstUntil is the earliest end of the burst.
	burstUntil Instant
}

const (
	// gossipFanout is the number of peers in each gossip round.
	gossipFanout = 3
	// eagerFanout is the number of peers that receive a new update at once.
	eagerFanout = 4
	// eagerGap divides the gossip interval to give the least time between two eager pushes. Changes that arrive in many datagrams
	// then leave in few, some milliseconds later.
	eagerGap = 40
	// firstRoundFraction divides the gossip interval to give the longest time from an update to its first gossip round. The few
	// members that the eager pushes have missed then get it soon.
	firstRoundFraction = 4
	// burstSize is the number of waiting updates that make a burst: more than fit into a few datagrams, as when all nodes start
	// together. Bytes then matter more than latency, so each update is sent less often, and a received duplicate counts as a send.
	burstSize = 24
	// burstSends is how often an update is sent in a burst. More sends would mostly reach nodes that have the update, whereas
	// anti-entropy sends only what is missing.
	burstSends = 3
	// sparedSends is by how much the sends to successors let a node stay below retransmitLimit.
	sparedSends = 2
	// minSends is the floor for that reduction. In a small cluster, a node may be the only link between the others.
	minSends = 6
	// maxMisses is the number of updates that do not fit before a message counts as full. A smaller update may follow a larger one.
	maxMisses = 4
)

// retransmitLimit returns how often each node sends an update at most, in a cluster of n members: ⌈ln n⌉+4.
// Infection-style dissemination needs λ·ln n sends (SWIM §4.1). Anti-entropy repairs the rest.
func retransmitLimit(n int) int {
	return int(math.Ceil(math.Log(float64(max(n, 1))))) + 4
}

// reducedLimit applies sparedSends to a result of retransmitLimit.
func reducedLimit(full int) int { return max(full-sparedSends, min(full, minSends)) }

// recordLimits returns how often a record is sent at present, and the full limit, which applies to accusations and urgent updates.
func (c *broadcaster) recordLimits() (limit, full int) {
	full = retransmitLimit(c.table.LiveCount())
	if c.eager.isBurst {
		return min(full, burstSends), full
	}
	return reducedLimit(full), full
}

// broadcast queues the record of id.Subject or, if id.Accuser is set, an accusation against it. source is the key of the peer from
// which the update came, or 0 for this node. An urgent update, such as this node's refutation, has priority in the queue.
func (c *broadcaster) broadcast(id sendqueue.ID, source uint64, urgent bool) {
	if c.cfg.Observer {
		return // an observer passes nothing on
	}
	var record *records.Entry
	if id.Accuser == 0 {
		record = c.table.Lookup(id.Subject)
	}
	// isStart matches the records that a member publishes when it starts. While this node's seed says that it is busy with many
	// joins, package pace forbids contact with anyone else.
	isOwnStart := record != nil && record.Key() == c.key && isStart(record)
	if isOwnStart && !c.pace.MayContact(pace.OthersThanSeed) {
		return // all copies would go to the busy seed, which has the record
	}
	if record != nil && !record.Live() {
		c.scheduleRound(&c.deathHurryAt)
	} else {
		c.scheduleRound(nil)
	}
	c.endBurstIfOver()
	c.records.Add(id, source, urgent)
	if c.records.Len() >= burstSize {
		c.eager.isBurst = true
		c.eager.burstUntil = c.now.Add(2 * c.cfg.GossipInterval)
	}
	if record == nil || !c.canWaitForRound(record) {
		c.eager.isPending = true
	}
}

// endBurstIfOver is called before any update is queued, so that a past burst does not slow it down.
func (c *broadcaster) endBurstIfOver() {
	if c.records.Len() == 0 && c.now >= c.eager.burstUntil {
		c.eager.isBurst = false
	}
}

// canWaitForRound reports whether a record needs no eager push.
func (c *broadcaster) canWaitForRound(e *records.Entry) bool {
	if e.Status() == StatusJoining {
		return true // the member is usually Up a few round trips later, and one update then covers both changes
	}
	// While the cluster grows quickly, a round announces several new members in one datagram.
	// The wait ForMoreStarts is above 0 only during such growth.
	return isStart(e) && c.pace.Wait(pace.ForMoreStarts, 0) > 0
}

// scheduleRound is called before an update is queued. If no other update waits, it schedules a gossip round soon. The time is
// random, so that nodes that receive an update together do not repeat it together.
//
// An important update also brings forward a round that is already scheduled, but only once per gossip interval: otherwise a thousand
// deaths would shorten every interval. hurryAt points to the field that enforces this, and is nil for other updates.
func (c *broadcaster) scheduleRound(hurryAt *Instant) {
	isScheduled := c.waiting() > 0
	mayHurry := hurryAt != nil && c.now >= *hurryAt
	if isScheduled && !mayHurry {
		return
	}
	if hurryAt != nil {
		*hurryAt = c.now.Add(c.cfg.GossipInterval)
	}
	within := int64(c.cfg.GossipInterval / firstRoundFraction)
	first := c.now.Add(time.Duration(c.random.jitter.Int64N(within)) + 1)
	if !isScheduled || first < c.gossipAt {
		c.gossipAt = first
	}
	c.successorTurn = 0
	c.zoneTurn = 0
}

// waiting returns the number of waiting updates, of records and of state.
func (c *broadcaster) waiting() int { return c.records.Len() + c.states.Len() }

// step sends the eager push and the gossip round if they are due. It returns when it must be called again.
func (c *broadcaster) step() Instant {
	if c.waiting() == 0 {
		c.eager.isPending = false
		return Never
	}
	if c.eager.isPending && c.now >= c.eager.nextAt {
		gap, fanout := c.cfg.GossipInterval/eagerGap, eagerFanout
		if c.eager.isBurst {
			gap *= 4
			fanout = (fanout + 1) / 2
		}
		// Package pace lengthens the waits between pushes and between rounds while many nodes start.
		gap = c.pace.Wait(pace.BetweenPushes, gap)
		c.eager.isPending = false
		c.eager.nextAt = c.now.Add(gap)
		c.push(fanout)
	}
	if c.isRoundOverloaded() { // the round is late, so the host lacks CPU: send less, and less often
		c.gossipAt = c.now.Add(max(c.cfg.GossipInterval, c.cfg.ProbeInterval/2))
		c.push(1)
	} else if c.now >= c.gossipAt {
		c.gossipAt = c.now.Add(c.pace.Wait(pace.BetweenRounds, c.cfg.GossipInterval))
		c.gossipRound()
	}
	next := c.gossipAt
	if c.eager.isPending {
		next = min(next, c.eager.nextAt)
	}
	return next
}

// gossipRound sends updates to gossipFanout peers.
func (c *broadcaster) gossipRound() { c.push(gossipFanout) }

// push sends the waiting updates to count peers: one successor if count is above 1, and otherwise random members. Suspected members
// are skipped, because datagrams would pile up at a paused process. In a cluster with zones, member state gets datagrams of its own,
// which stay in this zone. Records ignore zones, because they must reveal a broken one.
func (c *broadcaster) push(count int) {
	if c.states.Len() > 0 && c.peers.spreadsByZone() {
		c.pushInZone(count)
		if c.records.Len() == 0 {
			return
		}
	}
	var successor *records.Entry
	if count > 1 {
		successor = c.nextSuccessor()
	}
	if successor != nil && !successor.Accused() {
		c.sendToPeer(successor)
		count--
	}
	skip := func(e *records.Entry) bool { return e == successor || e.Status() == StatusSuspect }
	for _, e := range c.peers.pickPeers(count, skip) {
		c.sendToPeer(e)
	}
}

// nextSuccessor returns one of this node's successors, in turn, or nil.
func (c *broadcaster) nextSuccessor() *records.Entry {
	keys := c.peers.successorKeys()
	if len(keys) == 0 {
		return nil
	}
	key := keys[c.successorTurn%len(keys)]
	c.successorTurn++
	return c.livePeer(key)
}

// sendToPeer sends a member as many of the waiting updates as fit into one datagram.
func (c *broadcaster) sendToPeer(e *records.Entry) {
	to, ok := c.peers.route(e)
	if !ok || c.waiting() == 0 {
		return
	}
	d := c.newEnvelope(to)
	c.fill(d, e)
	if !d.empty() {
		c.post(d)
	}
}

// sendProbe sends a probe, with updates in the rest of the datagram. An untrusted member gets no
// updates: its record may be forged, with the address of a host outside the cluster.
func (c *broadcaster) sendProbe(to destination, sequence uint32) {
	d := c.openProbe(to, sequence)
	switch e := c.table.Lookup(to.key); {
	case e == nil || c.table.IsTrusted(e):
		c.postFilled(d, e)
	case e.Live():
		c.post(d) // if the member exists, it learns of accusations from others, or after it has answered
	default:
		c.postAccusationsAndVerdict(d, e) // a dead member must learn of its death to refute it
	}
}

// greet sends a member a probe that only invites an answer. The failure detector does not wait for the ack.
func (c *broadcaster) greet(e *records.Entry) {
	if to, ok := c.peers.route(e); ok {
		c.sendProbe(to, c.random.sequence())
	}
}

// postFilled calls fill, and sends the message.
func (c *broadcaster) postFilled(d *draft, to *records.Entry) {
	c.fill(d, to)
	c.post(d)
}

// fill adds updates to the rest of a message. Any accusations against the receiver, or the verdict that it is dead, come first, so
// that it can refute them. to is the receiver's entry in the member table, or nil.
func (c *broadcaster) fill(d *draft, to *records.Entry) {
	mustRefute := to != nil && hasSomethingToRefute(to)
	if !mustRefute && c.waiting() == 0 {
		return // the usual case
	}
	d.measure(c.budget(d.to))
	if mustRefute {
		d.addAccusationsAndVerdict(to)
	}
	c.records.Begin(c.recordLimits())
	c.states.Begin(c.stateLimits())
	switch {
	case c.states.Len() == 0:
		c.fillRecords(d)
	case c.records.Len() == 0:
		c.fillStates(d)
	default:
		// pack gives each of the two half of the room first, so that neither starves the other.
		pack(d, c.fillRecords, c.fillStates)
	}
	c.states.End()
	c.records.End()
}

// hasSomethingToRefute reports whether a member is suspected, dead or removed.
func hasSomethingToRefute(e *records.Entry) bool { return !e.Live() || e.Accused() }

// fillRecords adds records and accusations, beginning with those that were sent least often. It reads their content from the table,
// so an outdated update goes out in its present form or not at all.
func (c *broadcaster) fillRecords(d *draft) {
	for misses := 0; misses < maxMisses; {
		r := c.records.Take()
		if r == nil {
			return
		}
		e := c.table.Lookup(r.ID.Subject)
		switch {
		case e == nil:
			c.records.Drop(r.ID)
		case r.Source != 0 && r.Source == d.to.key:
			// The update came from the receiver.
			r.IsSent = r.ID.Accuser == 0 && e.Live() && c.isKnownToAll(e, r.Source)
		case r.ID.Accuser != 0:
			if a, isAccuser := e.Accusation(r.ID.Accuser); !isAccuser {
				c.records.Drop(r.ID)
			} else {
				r.IsSent = d.addAccusation(&a)
				if !r.IsSent {
					misses++
				}
			}
		case e.Key() == d.to.key && e.Live():
			// The receiver knows its own record.
		default:
			r.IsSent = d.addEntry(e)
			if !r.IsSent {
				misses++
			}
		}
	}
}

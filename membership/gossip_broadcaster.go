package membership

import (
	"maps"
	"math"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/state"
)

// broadcaster sends updates: changed records and accusations, and changes of replicated
// state. An update goes to a few peers at once, then to others in each gossip interval,
// and with every probe and ack, until it was sent often enough (SWIM §4.1).
type broadcaster struct {
	base
	records sendqueue.Queue
	// states are the members whose replicated state has changed. stateMarks has the
	// version from which on each is sent.
	states     sendqueue.Queue
	stateMarks map[uint64]*stateMark
	eager      eagerPush
	// successorTurn counts the updates that were sent to successors, and zoneTurn those to the successors in the zone.
	successorTurn, zoneTurn int

	// gossipAt is the time of the next gossip round. lossAt and writeAt are the
	// earliest times at which a lost member, and a write of state, may bring it forward
	// again.
	gossipAt, lossAt, writeAt Instant
	// delta is reused by fill.
	delta state.Delta
}

// eagerGap limits eager pushes to one in this fraction of the gossip interval. A burst
// of changes that arrives one datagram at a time then leaves in few datagrams, a few
// milliseconds later.
const eagerGap = 40

// eagerPush is the state of the push that sends new updates to a few peers at once.
type eagerPush struct {
	isPending bool
	// nextAt is the earliest time of the next push.
	nextAt Instant
	// isBurst: more updates came together than can be sent in full. It lasts until the
	// queue is empty and burstUntil has passed.
	isBurst    bool
	burstUntil Instant
}

// burstSize is the number of waiting updates that make a burst: more than fit a few
// datagrams. In a burst, for example when all nodes start together, each update is sent
// fewer times, and received duplicates count as sends. Otherwise each update is sent in
// full, because then latency matters more than bytes.
const burstSize = 24

// retransmitLimit returns how many times each node sends an update: ⌈ln n⌉+4.
// Infection-style dissemination needs λ·ln n sends (SWIM §4.1). Anti-entropy repairs
// the rest.
func retransmitLimit(n int) int {
	return int(math.Ceil(math.Log(float64(max(n, 1))))) + 4
}

// burstSends is the retransmit limit in a burst. Pushing everything in full would send
// most nodes most updates several times. Comparing tables sends only the missing ones.
const burstSends = 3

// sparedSends is how many sends of an update successors make unnecessary. A node that is
// the only link between a few others needs minSends.
const (
	sparedSends = 2
	minSends    = 6
)

// sendLimits returns the retransmit limit of updates now, and the full limit. Anti-entropy repairs what spared sends
// leave out.
func (c *broadcaster) sendLimits(isBurst, maySpare bool) (limit, full int) {
	full = retransmitLimit(c.table.LiveCount())
	switch {
	case isBurst:
		return min(full, burstSends), full
	case maySpare:
		return max(full-sparedSends, min(full, minSends)), full
	}
	return full, full
}

// broadcast queues an update for the peers and lets the eager push send it. source is
// the key of the peer that sent it, or 0 for this node.
//
// A record with status Joining waits for the gossip round. The node is usually Up a few
// round trips later, and then one update is enough for both.
func (c *broadcaster) broadcast(id sendqueue.ID, source uint64, urgent bool) {
	if c.cfg.Observer {
		return // an observer passes nothing on
	}
	var record *records.Entry
	if id.Accuser == 0 {
		record = c.table.Lookup(id.Subject)
	}
	if record != nil && record.Key() == c.key && !c.pace.MayContact(pace.OthersThanSeed) && isStart(record) {
		return // all copies would go to the seed, which has the record
	}
	if record != nil && !record.Live() {
		c.scheduleRound(&c.lossAt)
	} else {
		c.scheduleRound(nil)
	}
	if c.records.Len() == 0 && c.now >= c.eager.burstUntil {
		c.eager.isBurst = false
	}
	c.records.Add(id, source, urgent)
	if c.records.Len() >= burstSize {
		c.eager.isBurst, c.eager.burstUntil = true, c.now.Add(2*c.cfg.GossipInterval)
	}
	if record != nil && (record.Status() == StatusJoining || c.isOneOfManyStarts(record)) {
		return
	}
	c.eager.isPending = true
}

// isOneOfManyStarts reports whether a record can wait for the gossip round, which passes on several starts in one datagram.
func (c *broadcaster) isOneOfManyStarts(e *records.Entry) bool {
	return isStart(e) && c.pace.Wait(pace.ForMoreStarts, 0) > 0
}

// firstRoundFraction: after an update, the first gossip round starts within this
// fraction of the gossip interval, with jitter. The few peers that the eager push
// missed then get it soon.
const firstRoundFraction = 4

// scheduleRound schedules the first gossip round if no update was waiting. Its phase is
// random, so that nodes that receive one update together do not repeat it together.
//
// Important updates, such as a death, also bring forward a round that minor ones have
// scheduled. again is the earliest time at which that is allowed, and moves on by one
// interval. Without this limit a thousand deaths would shorten every interval. It is
// nil for minor updates.
func (c *broadcaster) scheduleRound(again *Instant) {
	begun := c.waiting() > 0
	if begun && (again == nil || c.now < *again) {
		return
	}
	if again != nil {
		*again = c.now.Add(c.cfg.GossipInterval)
	}
	within := int64(c.cfg.GossipInterval / firstRoundFraction)
	first := c.now.Add(time.Duration(c.random.jitter.Int64N(within)) + 1)
	if !begun || first < c.gossipAt {
		c.gossipAt = first
	}
	c.successorTurn, c.zoneTurn = 0, 0
}

// step sends the updates that are due: the eager push to a few peers, and the gossip
// round to a few others. It returns the time of its next call.
func (c *broadcaster) step() Instant {
	if c.waiting() == 0 {
		c.eager.isPending = false
		return Never
	}
	if c.eager.isPending && c.now >= c.eager.nextAt {
		gap, fanout := c.cfg.GossipInterval/eagerGap, c.cfg.EagerFanout
		if c.eager.isBurst {
			gap, fanout = 4*gap, (fanout+1)/2
		}
		gap = c.pace.Wait(pace.BetweenPushes, gap)
		c.eager.isPending, c.eager.nextAt = false, c.now.Add(gap)
		c.push(fanout)
	}
	if c.isRoundOverloaded() {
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

// gossipRound sends updates to GossipFanout peers.
func (c *broadcaster) gossipRound() { c.push(c.cfg.GossipFanout) }

// push sends updates to count peers: a successor on the ring, and random others. If only
// one peer is allowed, it is random. If state spreads by zone, it gets datagrams of its own. Suspects get
// none: see detector.noteEnvelope.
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
	for _, e := range c.peers.pickPeers(count, func(e *records.Entry) bool { return e == successor || e.Status() == StatusSuspect }) {
		c.sendToPeer(e)
	}
}

// pushInZone sends state to count members of the own zone. Records ignore zones, because they must find broken ones.
func (c *broadcaster) pushInZone(count int) {
	var successor *records.Entry
	if count > 1 || c.cfg.Partners {
		successor = c.peers.zoneSuccessor(c.zoneTurn)
		c.zoneTurn++
	}
	hasSent := false
	if successor != nil {
		hasSent = c.sendStates(successor)
		count--
	}
	for _, e := range c.peers.pickInZone(c.cfg.Zone, count, successor) {
		hasSent = c.sendStates(e) || hasSent
	}
	if !hasSent {
		c.countEmptyRound()
	}
}

// countEmptyRound counts a send of each waiting state. Otherwise it would wait for ever in a zone of one or two.
func (c *broadcaster) countEmptyRound() {
	c.states.Begin(c.stateLimits())
	for r := c.states.Take(); r != nil; r = c.states.Take() {
		r.IsSent = true
	}
	c.states.End()
}

// sendStates sends the waiting state that fits one datagram, and reports whether there was any for this member.
func (c *broadcaster) sendStates(e *records.Entry) bool {
	to, ok := c.peers.route(e)
	if !ok {
		return false
	}
	d := c.open(to)
	d.measure(c.budget(d.to))
	c.states.Begin(c.stateLimits())
	c.fillStates(d)
	c.states.End()
	if d.empty() {
		return false
	}
	c.post(d)
	return true
}

func (c *broadcaster) stateLimits() (limit, full int) {
	return c.sendLimits(c.states.Len() >= burstSize, !c.hasLosses())
}

// nextSuccessor returns one of this node's successors, in turn, or nil.
func (c *broadcaster) nextSuccessor() *records.Entry {
	keys := c.peers.successorKeys()
	if len(keys) == 0 {
		return nil
	}
	key := keys[c.successorTurn%len(keys)]
	c.successorTurn++
	return c.member(key)
}

// sendToPeer sends the waiting updates that fit one datagram.
func (c *broadcaster) sendToPeer(e *records.Entry) {
	to, ok := c.peers.route(e)
	if !ok || c.waiting() == 0 {
		return
	}
	d := c.open(to)
	c.fill(d, e)
	if !d.empty() {
		c.post(d)
	}
}

// maxMisses is the number of updates in a row that do not fit before an envelope counts
// as full. A smaller one may follow a larger one.
const maxMisses = 4

// fillRecords adds records and accusations, least sent first. It reads their content from the table, so an
// outdated update goes out in its present form or not at all.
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
			// The receiver sent it.
		case r.ID.Accuser != 0:
			if a, stands := e.Accusation(r.ID.Accuser); !stands {
				c.records.Drop(r.ID)
			} else {
				r.IsSent = d.addAccusation(&a)
				if !r.IsSent {
					misses++
				}
			}
		case e.Key() == d.to.key && e.Live():
			// The receiver's own record.
		default:
			r.IsSent = d.addEntry(e)
			if !r.IsSent {
				misses++
			}
		}
	}
}

// sendProbe sends a probe, with updates in the rest of the datagram.
func (c *broadcaster) sendProbe(to destination, sequence uint32) {
	d := c.openProbe(to, sequence)
	switch e := c.table.Lookup(to.key); {
	case e == nil || !c.table.IsDoubted(e):
		c.postFilled(d, e)
	case e.Live():
		// The address may belong to a host outside the cluster. A live member is informed of
		// accusations by others, or after its answer.
		c.post(d)
	default:
		c.postAccusationsAndVerdict(d, e)
	}
}

// greet sends a probe whose failure has no consequence, if there is a route to the member.
func (c *broadcaster) greet(e *records.Entry) {
	if to, ok := c.peers.route(e); ok {
		c.sendProbe(to, c.random.sequence())
	}
}

// postFilled fills the rest of an envelope with updates and sends it. to is the entry of
// its receiver, or nil.
func (c *broadcaster) postFilled(d *draft, to *records.Entry) {
	c.fill(d, to)
	c.post(d)
}

// fill fills the rest of an envelope: first with the accusations and the verdict
// against its receiver, so that it can refute, then with updates. to is the entry of the
// receiver, or nil.
func (c *broadcaster) fill(d *draft, to *records.Entry) {
	accused := to != nil && (!to.Live() || to.Accused())
	if !accused && c.waiting() == 0 {
		return // the usual case
	}
	d.measure(c.budget(d.to))
	if accused {
		d.addAccusationsAndVerdict(to)
	}
	c.records.Begin(c.sendLimits(c.eager.isBurst, true))
	c.states.Begin(c.stateLimits())
	switch {
	case c.states.Len() == 0:
		c.fillRecords(d)
	case c.records.Len() == 0:
		c.fillStates(d)
	default:
		pack(d, c.fillRecords, c.fillStates)
	}
	c.states.End()
	c.records.End()
}

const (
	// contentSends is the number of times that each node sends a state change with its
	// content. The next sends only announce the version. Members that do not have it request
	// it, and most already do.
	contentSends = 1
	// announcedSize is the size from which a change is announced. An announcement with its
	// request and answer costs about as much as a smaller change.
	announcedSize = 100
)

// stateMark says which part of a member's state is an update: everything above since.
// The mark moves on while the member keeps writing, or the update would grow without
// limit. Writes above nextSince came after the last move. When the rest was sent often
// enough, since becomes nextSince.
type stateMark struct {
	since, nextSince uint64
	sends            int
}

// broadcastState queues a member's state above a version for the peers. source is the
// key of the peer that sent it, or 0 for this node.
func (c *broadcaster) broadcastState(owner, above, source uint64) {
	e := c.table.Lookup(owner)
	if c.cfg.Observer || e == nil || !e.Live() || above >= e.StateVersion() {
		return
	}
	c.scheduleRound(&c.writeAt)
	name := sendqueue.ID{Subject: owner}
	m := c.stateMarks[owner]
	if m == nil || !c.states.Has(name) {
		if m == nil {
			m = &stateMark{}
			c.stateMarks[owner] = m
		}
		*m = stateMark{since: above, nextSince: max(above, e.StateVersion())}
	}
	m.since = min(m.since, above)
	c.states.Add(name, source, false)
	c.eager.isPending = true
}

// waiting returns the number of waiting updates, of records and of state.
func (c *broadcaster) waiting() int { return c.records.Len() + c.states.Len() }

// lossPeriods is the number of periods after an unanswered probe in which a node assumes that datagrams get lost.
const lossPeriods = 10

// hasLosses reports whether datagrams get lost. No send of state is spared then: announcements are small, and
// anti-entropy takes seconds.
func (c *broadcaster) hasLosses() bool {
	return c.probeResults.missedAt != 0 && c.probeResults.missedAt > c.afterPeriods(-lossPeriods)
}

// fillStates adds state, that of the member that was sent least first. A datagram to another zone has only
// what is small, or the announcement of it, and does not count as a send. That helps if the writer cannot reach the zone.
func (c *broadcaster) fillStates(d *draft) {
	isFar := c.peers.isInOtherZone(d.to.key)
	for misses := 0; misses < maxMisses; {
		r := c.states.Take()
		if r == nil {
			return
		}
		e, m := c.table.Lookup(r.ID.Subject), c.stateMarks[r.ID.Subject]
		switch {
		case e == nil || e.State() == nil || !e.Live() || m == nil || m.since >= e.State().LatestVersion():
			c.states.Drop(r.ID)
			delete(c.stateMarks, r.ID.Subject)
		case r.Source != 0 && r.Source == d.to.key || e.Key() == d.to.key:
			// The receiver sent it or wrote it.
		case !c.addState(d, e, m.since, isFar || r.Sends >= contentSends):
			misses++
		case isFar:
			d.stateDeltas[len(d.stateDeltas)-1].End = 0 // no invitation to request it at once
		default:
			r.IsSent = true
			m.sends++
			if m.sends >= c.states.Limit() {
				m.since, m.nextSince, m.sends = m.nextSince, max(m.nextSince, e.StateVersion()), 0
			}
		}
	}
}

// addState adds the state of a member above a version, or as much as fits, and reports whether it did. With mayAnnounce,
// it only announces state that is not small.
func (c *broadcaster) addState(d *draft, e *records.Entry, since uint64, mayAnnounce bool) bool {
	if !e.State().DeltaSince(since, d.room-stateEndBytes, &c.delta) {
		return false
	}
	c.delta.LatestVersion = max(c.delta.LatestVersion, e.StateVersion())
	if mayAnnounce && c.delta.Size() > announcedSize {
		c.delta.Changes, c.delta.To = c.delta.Changes[:0], c.delta.From
	}
	d.addState(&c.delta)
	if c.delta.To < c.delta.LatestVersion && e.ContiguousVersion() == c.delta.LatestVersion {
		d.stateDeltas[len(d.stateDeltas)-1].End = hearsayv1.StateEndCut
	}
	return true
}

// sweepStateMarks removes the marks of state that no longer waits.
func (c *broadcaster) sweepStateMarks() {
	if len(c.stateMarks) > 2*c.states.Len()+64 {
		maps.DeleteFunc(c.stateMarks, func(owner uint64, _ *stateMark) bool { return !c.states.Has(sendqueue.ID{Subject: owner}) })
		c.stateMarks = maps.Collect(maps.All(c.stateMarks)) // a map keeps the memory of a burst
	}
}

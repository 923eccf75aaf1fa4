package membership

import (
	"maps"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
)

// This file is the part of the broadcaster (gossip_broadcaster.go) that gossips member state, the data that each member, its
// "owner", publishes about itself. The owner numbers its writes with rising versions, so an update is "the writes above version v".
//
// Gossip delivers each update many times, which is wasteful for large writes. Those are mostly "announced": the message has only the
// new version, and a receiver that lacks the write requests it (state_gap.go). In a cluster with zones, gossip of state stays within
// the zone, and the owner delivers each write to the other zones (gossip_courier.go). A key is the hash of a node ID.

const (
	// contentSends is how often each node sends a large write with its content. Further sends only announce it.
	contentSends = 1
	// announcedSize is the size in bytes above which a write is large. An announcement, a request and an answer cost about as much.
	announcedSize = 100
	// lossPeriods is the number of probe intervals after an unanswered probe for which a node assumes that datagrams get lost.
	lossPeriods = 10
)

// stateMark says which writes of one owner are still gossiped. The mark must advance while the owner keeps writing, or the update
// would grow without limit.
type stateMark struct {
	// since is the version above which writes are sent.
	since uint64
	// nextSince is the owner's latest version when sends was 0. It replaces since when the writes up to it were sent often enough.
	nextSince uint64
	// sends counts the sends since the mark last advanced.
	sends int
}

// broadcastState queues the owner's writes above a version. source is the key of the peer that sent them, or 0 for this node.
func (c *broadcaster) broadcastState(owner, above, source uint64) {
	e := c.table.Lookup(owner)
	hasNews := e != nil && e.Live() && above < e.StateVersion()
	if c.cfg.Observer || !hasNews {
		return
	}
	c.scheduleRound(&c.writeHurryAt)
	c.endBurstIfOver()
	id := sendqueue.ID{Subject: owner}
	m := c.stateMarks[owner]
	if m == nil || !c.states.Has(id) {
		if m == nil {
			m = &stateMark{}
			c.stateMarks[owner] = m
		}
		*m = stateMark{since: above, nextSince: max(above, e.StateVersion())}
	}
	m.since = min(m.since, above)
	c.states.Add(id, source, false)
	c.eager.isPending = true
}

// stateLimits returns how often a write is sent at present, and the full retransmit limit.
func (c *broadcaster) stateLimits() (limit, full int) {
	full = retransmitLimit(c.table.LiveCount())
	switch {
	case c.states.Len() >= burstSize:
		return min(full, burstSends), full
	case c.seesPacketLoss(): // further announcements are cheap, and a repair by anti-entropy takes seconds
		return full, full
	}
	return reducedLimit(full), full
}

// seesPacketLoss reports whether a probe has lately remained unanswered.
func (c *broadcaster) seesPacketLoss() bool {
	return c.ackMissedAt != 0 && c.ackMissedAt > c.afterPeriods(-lossPeriods)
}

// pushInZone sends the waiting state to count members of this node's zone. One is a successor, which follows this node in the order
// of keys, so that chance leaves nobody out. The others are random.
func (c *broadcaster) pushInZone(count int) {
	var successor *records.Entry
	// Config.Partners is set if each peer needs a connection.
	if count > 1 || c.cfg.Partners {
		successor = c.peers.zoneSuccessor(c.zoneTurn)
		c.zoneTurn++
	}
	hasSent := false
	if successor != nil {
		hasSent = c.trySendStates(successor)
		count--
	}
	for _, e := range c.peers.pickInZone(c.cfg.Zone, count, successor) {
		if c.trySendStates(e) {
			hasSent = true
		}
	}
	if !hasSent {
		c.countEmptyRound()
	}
}

// countEmptyRound counts a round without any receiver as a send of each waiting update. In a zone of one or two members, there may
// be nobody who needs an update, and it would stay queued for ever.
func (c *broadcaster) countEmptyRound() {
	c.states.Begin(c.stateLimits())
	for r := c.states.Take(); r != nil; r = c.states.Take() {
		r.IsSent = true
	}
	c.states.End()
}

// trySendStates sends the waiting state that fits one datagram, and reports whether there was any for this member.
func (c *broadcaster) trySendStates(e *records.Entry) bool {
	to, ok := c.peers.route(e)
	if !ok {
		return false
	}
	d := c.newEnvelope(to)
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

// fillStates adds waiting state to a message, beginning with the updates that were sent least often.
//
// A message that goes to another zone anyway, such as a probe, gets only small writes and announcements. That does not count as a
// send. It helps if the owner cannot reach that zone.
func (c *broadcaster) fillStates(d *draft) {
	isToOtherZone := c.peers.isInOtherZone(d.to.key)
	for misses := 0; misses < maxMisses; {
		r := c.states.Take()
		if r == nil {
			return
		}
		e, m := c.table.Lookup(r.ID.Subject), c.stateMarks[r.ID.Subject]
		hasState := e != nil && e.Live() && e.State() != nil
		if !hasState || m == nil || m.since >= e.State().LatestVersion() {
			c.states.Drop(r.ID)
			delete(c.stateMarks, r.ID.Subject)
			continue
		}
		isFromReceiver := r.Source != 0 && r.Source == d.to.key
		if isFromReceiver || e.Key() == d.to.key {
			r.IsSent = c.isKnownToAll(e, r.Source) // otherwise the update would wait for a receiver forever
			continue
		}
		form := withContent
		if isToOtherZone || r.Sends >= contentSends {
			form = announceIfLarge
		}
		fits := c.addState(d, e, m.since, form)
		switch {
		case !fits:
			misses++
		case isToOtherZone:
			d.lastDelta().End = hearsayv1.StateEndNone // the receiver should wait for the owner's delivery, and not fetch it from here
		default:
			r.IsSent = true
			m.countSend(c.states.Limit(), e.StateVersion())
		}
	}
}

// countSend counts one send, and advances the mark after limit sends. latest is the owner's latest version.
func (m *stateMark) countSend(limit int, latest uint64) {
	m.sends++
	if m.sends >= limit {
		*m = stateMark{since: m.nextSince, nextSince: max(m.nextSince, latest)}
	}
}

// stateForm is how addState adds writes to a message.
type stateForm uint8

const (
	withContent     stateForm = iota // as much content as fits
	announceIfLarge                  // no content if it exceeds announcedSize
)

// addState adds the writes of e above the version since, and reports whether there was room. If it leaves writes out although this
// node has them all, it sets StateEndCut, which tells the receiver to request the rest here at once.
func (c *broadcaster) addState(d *draft, e *records.Entry, since uint64, form stateForm) bool {
	fits := e.State().DeltaSince(since, d.room-stateEndBytes, &c.delta)
	if !fits {
		return false
	}
	c.delta.LatestVersion = max(c.delta.LatestVersion, e.StateVersion())
	if form == announceIfLarge && c.delta.Size() > announcedSize {
		c.delta.Changes = c.delta.Changes[:0]
		c.delta.To = c.delta.From
	}
	d.addState(&c.delta)
	if c.delta.To < c.delta.LatestVersion && e.ContiguousVersion() == c.delta.LatestVersion {
		d.lastDelta().End = hearsayv1.StateEndCut
	}
	return true
}

// sweepStateMarks is called in each probe interval. It removes the marks of updates that have left the queue, once they are many.
func (c *broadcaster) sweepStateMarks() {
	if len(c.stateMarks) > 2*c.states.Len()+64 {
		maps.DeleteFunc(c.stateMarks, func(owner uint64, _ *stateMark) bool { return !c.states.Has(sendqueue.ID{Subject: owner}) })
		c.stateMarks = maps.Collect(maps.All(c.stateMarks)) // copied, because a Go map does not shrink
	}
}

// isKnownToAll reports whether the only live members are this node, the owner of an update, and the peer that has sent it.
func (c *broadcaster) isKnownToAll(owner *records.Entry, source uint64) bool {
	sender := c.table.Lookup(source)
	if sender == nil {
		return false
	}
	informed := 2
	if sender != owner && sender.Live() {
		informed++
	}
	return c.table.LiveCount() <= informed
}

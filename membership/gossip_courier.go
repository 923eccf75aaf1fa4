package membership

import (
	"cmp"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// courier delivers this node's writes of its member state to the other zones. Traffic between zones is slow and often billed, so
// state is gossiped only within a zone. The courier sends each write to one member of every other zone, which gossips it there.
// The write travels in a probe, so that it is acknowledged. Without an ack, the courier tries another member of that zone.
//
// Writes are numbered with rising versions. stateRelay calls deliver after each write, and Coordinator.Tick calls step.
type courier struct {
	base
	// updates puts the writes into a message.
	updates *broadcaster
	// deliveries has one element for each other zone that existed at the last write.
	deliveries []delivery
	// isPending is true if there are writes that have not been sent at all.
	isPending bool
	// since is the version just before these unsent writes.
	since uint64
	// nextAt is the earliest time at which new writes are sent. The short pause lets writes in quick succession share a message.
	nextAt Instant
}

// delivery is the state of the courier for one zone.
type delivery struct {
	zone string
	// to is the key (the hash of the ID) of the member that gets the writes for as long as it answers, or 0 if none is chosen.
	to uint64
	// since is the version above which writes are unacknowledged.
	since uint64
	// firstSequence is the sequence number of the first probe with these writes. Later probes count up from it.
	firstSequence uint32
	// sequence is the sequence number of the last probe.
	sequence uint32
	// dueAt is when the unacknowledged writes go to another member. It is Never if no ack is awaited.
	dueAt Instant
	// attempts counts the timeouts since the last ack.
	attempts int
}

// deliveryAttempts is the number of attempts after which a write is left to anti-entropy. With 20 % packet loss, all attempts fail
// for one write in ten million.
const deliveryAttempts = 10

// deliver queues this node's writes above a version.
func (c *courier) deliver(above uint64) {
	if !c.isPending || above < c.since {
		c.isPending = true
		c.since = above
	}
}

// step sends the new writes, and repeats unacknowledged writes. It returns when it must be called again.
func (c *courier) step() Instant {
	if !c.isPending && len(c.deliveries) == 0 {
		return Never
	}
	next := Never
	if c.isPending && c.now >= c.nextAt {
		c.isPending = false
		c.nextAt = c.now.Add(c.cfg.GossipInterval / eagerGap)
		c.sendToAll()
	} else if c.isPending {
		next = c.nextAt
	}
	for i := range c.deliveries {
		d := &c.deliveries[i]
		if c.now >= d.dueAt {
			c.repeat(d)
		}
		next = min(next, d.dueAt)
	}
	return next
}

// sendToAll brings deliveries in line with the current zones, and sends the new writes to each.
func (c *courier) sendToAll() {
	if !c.peers.spreadsByZone() {
		c.deliveries = nil
		return
	}
	zones := c.peers.zones.others
	c.deliveries = slices.DeleteFunc(c.deliveries, func(d delivery) bool { return !slices.Contains(zones, d.zone) })
	for _, zone := range zones {
		if !slices.ContainsFunc(c.deliveries, func(d delivery) bool { return d.zone == zone }) {
			c.deliveries = append(c.deliveries, delivery{zone: zone, dueAt: Never})
		}
	}
	for i := range c.deliveries {
		d := &c.deliveries[i]
		if d.dueAt == Never || c.since < d.since {
			d.since = c.since
		}
		c.send(d, c.since)
	}
}

// repeat sends the unacknowledged writes to another member of the zone, or gives up.
func (c *courier) repeat(d *delivery) {
	silent := c.livePeer(d.to)
	d.to = 0
	d.dueAt = Never
	d.attempts++
	if d.attempts == deliveryAttempts {
		d.attempts = 0
		return
	}
	if e := c.pick(d.zone, silent); e != nil {
		d.to = e.Key()
	}
	c.send(d, d.since)
}

// pick returns a member of a zone, if possible one that needs no new connection. silent is the member that has just failed to
// answer, or nil. It is returned only if there is no other.
func (c *courier) pick(zone string, silent *records.Entry) *records.Entry {
	picks := c.peers.pickInZone(zone, 1, silent)
	if len(picks) == 0 {
		picks = c.peers.pickAny(1, func(e *records.Entry) bool { return e == silent || e.Zone() != zone })
	}
	if len(picks) == 0 {
		return silent
	}
	return picks[0]
}

// send sends the writes above a version, as far as they fit into a datagram. The receiver requests the rest.
func (c *courier) send(d *delivery, above uint64) {
	self, e := c.table.Self(), c.livePeer(d.to)
	if e == nil || e.Zone() != d.zone {
		e = c.pick(d.zone, nil)
	}
	if e == nil || !self.Live() {
		return
	}
	to, ok := c.peers.route(e)
	d.to = e.Key()
	if !ok {
		d.to = 0
		return
	}
	d.sequence++
	if d.dueAt == Never {
		d.firstSequence = c.random.sequence()>>1 + 1 // halved, so that counting up does not wrap to 0, which means "no sequence"
		d.sequence = d.firstSequence
		d.dueAt = c.now.Add(c.ackTimeout(e))
	}
	probe := c.openProbe(to, d.sequence)
	probe.measure(c.budget(probe.to))
	if c.now.Sub(self.VerdictChangedAt()) < c.cfg.ProbeInterval || !c.isJoined {
		probe.addEntry(self) // this node has just started or returned, and the receiver needs its record to accept state
	}
	c.updates.addState(probe, self, above, withContent)
	c.post(probe)
}

// ackTimeout returns how long to wait for the ack of a member.
func (c *courier) ackTimeout(e *records.Entry) time.Duration {
	return max(c.zoneWait(e), c.retryDelay()/4)
}

// handleAck looks at each received ack. An ack of the last probe completes a delivery, because the member then knows the latest
// version and requests whatever it has missed. An ack of an earlier probe shows that the member runs, and restarts the timeout.
func (c *courier) handleAck(from *sender) {
	ack := from.envelope.Ack
	for i := range c.deliveries {
		d := &c.deliveries[i]
		isFromReceiver := d.to == from.envelope.Sender && from.isKnownProcess
		// Unsigned subtraction makes this firstSequence <= ack <= sequence.
		isInRange := ack-d.firstSequence <= d.sequence-d.firstSequence
		if d.dueAt == Never || !isFromReceiver || !isInRange {
			continue
		}
		d.attempts = 0
		d.dueAt = c.now.Add(c.ackTimeout(from.entry))
		if ack == d.sequence {
			d.dueAt = Never
		}
	}
}

// zoneWait returns the time to allow for a round trip to a member in another zone: two gossip intervals until it has been measured.
func (c *core) zoneWait(e *records.Entry) time.Duration {
	return cmp.Or(c.distanceWait(e), 2*c.cfg.GossipInterval)
}

// crossingWait returns how long to wait for a write that e, a member of another zone, already knows, before fetching it from there.
// The writer's courier is probably delivering it to this zone, which takes several round trips if the write is large.
func (c *core) crossingWait(e *records.Entry) time.Duration {
	return c.retryDelay() + 4*c.zoneWait(e)
}

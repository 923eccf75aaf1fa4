package membership

import (
	"cmp"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// courier delivers the node's own writes to one member of each other zone, which passes them on there. So a write
// crosses each border once. It travels in a probe, and goes to another member if there is no ack.
type courier struct {
	base
	updates *broadcaster
	// deliveries has one element for each zone to which the node has written.
	deliveries []delivery
	// The writes above since wait for the next send, which may follow from nextAt on.
	isPending bool
	since     uint64
	nextAt    Instant
}

// delivery is the way of the node's writes into one zone.
type delivery struct {
	zone string
	// to is the member that gets them, as long as it answers, or 0.
	to uint64
	// The writes above since have no ack. They were sent in the probes from firstSequence to sequence, and go to another
	// member at dueAt, which is Never if there are none. attempts counts the members since the last ack.
	since                   uint64
	firstSequence, sequence uint32
	dueAt                   Instant
	attempts                int
}

// deliveryAttempts is the number of members that are tried before a zone is left to anti-entropy. With 20 % loss, all
// miss a write once in ten million times.
const deliveryAttempts = 10

// deliver notes that the node has written above a version.
func (c *courier) deliver(above uint64) {
	if !c.isPending || above < c.since {
		c.isPending, c.since = true, above
	}
}

// step sends the new writes, and repeats those without an ack. It returns the time of the next call.
func (c *courier) step() Instant {
	if !c.isPending && len(c.deliveries) == 0 {
		return Never
	}
	next := Never
	if c.isPending && c.now >= c.nextAt {
		c.isPending, c.nextAt = false, c.now.Add(c.cfg.GossipInterval/eagerGap)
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

// sendToAll sends the new writes to each zone.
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

// repeat sends the writes without an ack to another member.
func (c *courier) repeat(d *delivery) {
	silent := c.member(d.to)
	d.to, d.dueAt = 0, Never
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

// pick returns a member of a zone, if possible not the silent one, and one that needs no new connection.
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

// send sends the writes above a version, as far as they fit into a datagram. The member requests the rest.
func (c *courier) send(d *delivery, above uint64) {
	self, e := c.table.Self(), c.member(d.to)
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
		d.firstSequence = c.random.sequence()>>1 + 1
		d.sequence, d.dueAt = d.firstSequence, c.now.Add(c.patience(e))
	}
	probe := c.openProbe(to, d.sequence)
	probe.measure(c.budget(probe.to))
	if c.now.Sub(self.VerdictChangedAt()) < c.cfg.ProbeInterval || !c.isJoined {
		probe.addEntry(self) // the member may not know this node yet
	}
	c.updates.addState(probe, self, above, false)
	c.post(probe)
}

// patience returns the time to wait for the ack of a member.
func (c *courier) patience(e *records.Entry) time.Duration {
	return max(c.zoneWait(e), c.retryDelay()/4)
}

// handleAck handles an ack. One for an earlier probe shows that the member is there, and requests what it has missed.
func (c *courier) handleAck(from *sender) {
	for i := range c.deliveries {
		d, ack := &c.deliveries[i], from.envelope.Ack
		if d.dueAt == Never || d.to != from.envelope.Sender || !from.isCurrent || ack-d.firstSequence > d.sequence-d.firstSequence {
			continue
		}
		d.attempts, d.dueAt = 0, c.now.Add(c.patience(from.entry))
		if ack == d.sequence {
			d.dueAt = Never
		}
	}
}

// zoneWait is distanceWait for a member in another zone. It guesses until that is measured.
func (c *core) zoneWait(e *records.Entry) time.Duration {
	return cmp.Or(c.distanceWait(e), 2*c.cfg.GossipInterval)
}

// crossingWait returns how long a node waits for a write of which another zone knows. The writer is delivering it to
// this zone, and the first member may have to request the rest.
func (c *core) crossingWait(e *records.Entry) time.Duration {
	return c.retryDelay() + 4*c.zoneWait(e)
}

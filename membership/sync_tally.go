package membership

import (
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// tally counts the peers with the same digest as this node. Such a peer has received every change that this
// node has seen, and its users see the same members.
//
// It stores no set of peers. An epoch begins with each change of this node's digest, and Entry.Mark has the last
// epoch in which the peer agreed.
type tally struct {
	digest      uint64
	epoch       uint32
	agreedCount int

	// isAwaited: all members are wanted, and only answers to the roll call count. isPaused: a checklist asks them instead.
	isAwaited, isPaused bool
	probeSeries         probeSeries

	log digestLog
}

// count returns the number of peers that agree with the table.
func (c *tally) count(table *records.Table) int {
	if digest := table.Digest(); digest != c.digest || c.epoch == 0 {
		c.digest, c.epoch, c.agreedCount = digest, c.epoch+1, 0
	}
	return c.agreedCount
}

// hasAgreed reports whether a member needs no question in this epoch.
func (c *tally) hasAgreed(e *records.Entry) bool { return e.IsMarked(c.epoch) || !e.Live() }

// note records the digest of a live peer. It does not agree if its view differs from its table.
func (c *tally) note(now Instant, table *records.Table, from *sender) {
	digest := from.envelope.Digest
	if hasFlag(from, hearsayv1.EnvelopeFlagViewDiffers) {
		digest = 0
	}
	c.log.add(now, from.entry.Key(), digest, table.Digest())
	count, isFresh := c.count(table), !c.isAwaited || c.probeSeries.isAnswer(from.envelope.Ack)
	if isFresh && digest == c.digest && from.entry.Mark(c.epoch) {
		c.agreedCount = count + 1
	}
}

const (
	// maxDigests is the size of a digestLog. Digests count for digestPeriods.
	maxDigests    = 128
	digestPeriods = 10
)

// digestLog has the digests that this node received last.
type digestLog struct {
	digests [maxDigests]peerDigest
	// next is the index of the oldest digest.
	next int
	// own is this node's digest, since ownAt or earlier.
	own   uint64
	ownAt Instant
}

// peerDigest is the digest of a peer's table at some time.
type peerDigest struct {
	key, digest uint64
	at          Instant
}

// add replaces the oldest digest, or the last one if it is of the same peer.
func (l *digestLog) add(now Instant, key, digest, own uint64) {
	if own != l.own {
		l.own, l.ownAt = own, now
	}
	last := (l.next + maxDigests - 1) % maxDigests
	if l.digests[last].key != key {
		last, l.next = l.next, (l.next+1)%maxDigests
	}
	l.digests[last] = peerDigest{key, digest, now}
}

// lastingFrom returns the time from which a difference to the table is more than a change on its way.
func (a *agreement) lastingFrom() Instant {
	if a.tally.log.own != a.table.Digest() {
		return Never
	}
	return a.tally.log.ownAt.Add((pendingPeriods + 1) * a.cfg.ProbeInterval)
}

// compareDigests compares the last digest of each live member with that of the table. It returns the number of equal
// ones, and the members with a lasting difference.
func (a *agreement) compareDigests(now Instant) (equal int, differing []string) {
	l, table, period := &a.tally.log, a.table, a.cfg.ProbeInterval
	seen := make(map[uint64]bool, maxDigests)
	for i := range l.digests {
		d := &l.digests[(l.next-1-i+2*maxDigests)%maxDigests] // the newest first
		switch e := table.Lookup(d.key); {
		case now.Sub(d.at) > digestPeriods*period || seen[d.key] || e == nil || !e.Live():
		case d.digest == table.Digest():
			equal++
		case d.at >= a.lastingFrom():
			differing = append(differing, e.ID())
		}
		seen[d.key] = true
	}
	return equal, differing
}

// Agreement is the result of Coordinator.Agreement.
type Agreement struct {
	// Members is the number of members that this node received a datagram from in the
	// last ten probe intervals, at most 128. A member does not count while the last change may be on its way to it.
	Members int `json:"members"`
	// Ratio is the part of them that see the same members as this node, and have the same
	// state, 0 to 1. Without members it is 1.
	Ratio float64 `json:"ratio"`
}

// Agreement compares this node with the members that sent a datagram in the last ten
// periods. It sends nothing. AwaitConverged gives a certain answer.
func (c *Coordinator) Agreement(now Instant) Agreement {
	equal, differing := c.agreement.compareDigests(now)
	switch members := equal + len(differing); {
	case members == 0:
		return Agreement{Ratio: 1}
	case c.views.differs() && (len(c.view.Quarantines) > 0 || now >= c.agreement.lastingFrom()):
		return Agreement{Members: members}
	default:
		return Agreement{Members: members, Ratio: float64(equal) / float64(members)}
	}
}

// AwaitConverged sets whether the driver waits for a Converged event. With true, the node
// probes all members, and emits the event as soon as all of them have answered that they
// agree. If its table keeps changing, it emits the event when they have all that was there at the call.
// A member that crashed a moment ago delays the event until it is detected.
// Each call with true begins the wait anew, and causes another event. Without AwaitConverged, the event depends on
// datagrams that members send for other reasons.
func (c *Coordinator) AwaitConverged(now Instant, on bool) {
	c.begin(now)
	c.agreement.wantAll(on)
	c.views.await(on)
	c.checklist.reset()
}

package membership

import (
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// This file measures convergence. Every message carries a digest, the hash of its sender's member table and member state. A member
// "agrees" if it has this node's digest, and its view shows the application what is in its table. agreement.handleDigest passes each
// member's digest to tally.note. The tally gives the exact answer that the Converged event needs, and the digestLog gives the cheap
// estimate that Coordinator.Agreement returns.

// tally counts the members that agree. The count starts again whenever this node's digest changes, which begins a new "epoch". So
// that no set must be cleared then, each member's table entry is marked with the last epoch in which it agreed (Entry.TryMark).
type tally struct {
	// digest is this node's digest in the current epoch.
	digest uint64
	// epoch is the number of the current epoch. It is 0 before the first, because an unmarked entry has the mark 0.
	epoch uint32
	// agreedCount is the number of members that have agreed in the current epoch.
	agreedCount int
	// isAwaited is true during AwaitConverged. Only acks of probeSeries count then, because other messages may predate the call.
	isAwaited bool
	// isPaused is true while a checklist (sync_checklist.go) has taken over that wait, and sends the probes.
	isPaused bool
	// ignoresQuarantines is true if quarantines do not hold up the wait (sync_tolerance.go).
	ignoresQuarantines bool
	// hasIgnoredQuarantine is true if agreedCount includes a member only because of that.
	hasIgnoredQuarantine bool
	probeSeries          probeSeries
	// log has the latest digests.
	log digestLog
}

// restart begins a new epoch, in which nobody has agreed yet.
func (c *tally) restart() {
	c.epoch++
	c.agreedCount = 0
	c.hasIgnoredQuarantine = false
}

// count returns the number of members that agree. It first begins a new epoch if the table has changed.
func (c *tally) count(table *records.Table) int {
	if digest := table.Digest(); digest != c.digest || c.epoch == 0 {
		c.digest = digest
		c.restart()
	}
	return c.agreedCount
}

// hasAgreed reports whether a member needs no further probe in this epoch, because it has agreed or is gone.
func (c *tally) hasAgreed(e *records.Entry) bool { return e.IsMarked(c.epoch) || !e.Live() }

// note records the digest in a message from a live member.
func (c *tally) note(now Instant, table *records.Table, from *sender) {
	digest := from.envelope.Digest
	if hasFlag(from, hearsayv1.EnvelopeFlagViewDiffers) {
		digest = 0 // equal to no table
	}
	c.log.add(now, from.entry.Key(), digest, table.Digest())
	c.count(table) // it notices a new epoch
	isFresh := !c.isAwaited || c.probeSeries.isAnswer(from.envelope.Ack)
	switch {
	case !isFresh: // the message may predate the wait
	case digest == c.digest:
		c.mark(table, from.entry)
	case from.envelope.Digest == c.digest && c.tolerates(from):
		c.mark(table, from.entry)
		c.hasIgnoredQuarantine = true
	}
}

// tolerates reports whether the wait accepts the way in which the view of a sender differs from its table.
func (c *tally) tolerates(from *sender) bool {
	return c.ignoresQuarantines && hasFlag(from, hearsayv1.EnvelopeFlagOnlyQuarantines)
}

// mark counts a member as agreeing with the table as it is now.
func (c *tally) mark(table *records.Table, e *records.Entry) {
	count := c.count(table)
	if e.TryMark(c.epoch) {
		c.agreedCount = count + 1
	}
}

const (
	maxDigests = 128
	// digestPeriods is the number of probe intervals for which a logged digest counts.
	digestPeriods = 10
)

// digestLog has the latest digest of each member that this node has heard lately.
type digestLog struct {
	// digests is ordered by arrival, the oldest first.
	digests []peerDigest
	// own is this node's digest at the last call of add.
	own uint64
	// ownAt is when add first saw that value of own.
	ownAt Instant
}

type peerDigest struct {
	// key is the hash of the sender's ID.
	key uint64
	// digest is the sender's digest, or 0 if its view differed from its table.
	digest uint64
	// at is when it arrived.
	at Instant
}

// add logs the digest of the member with the key; own is this node's digest.
func (l *digestLog) add(now Instant, key, digest, own uint64) {
	if own != l.own {
		l.own = own
		l.ownAt = now
	}
	for i := len(l.digests) - 1; i >= 0; i-- { // frequent senders are at the end
		if l.digests[i].key == key {
			l.digests = slices.Delete(l.digests, i, i+1)
			break
		}
	}
	if len(l.digests) == maxDigests {
		l.digests = slices.Delete(l.digests, 0, 1)
	}
	l.digests = append(l.digests, peerDigest{key, digest, now})
}

// propagationDeadline returns the time by which this node's last change should be in the views of all members. A digest that differs after
// that time is a lasting difference. It allows for pendingPeriods, the probe intervals for which a view may hold back a death.
func (a *agreement) propagationDeadline() Instant {
	if a.tally.log.own != a.table.Digest() {
		return Never
	}
	return a.tally.log.ownAt.Add((pendingPeriods + 1) * a.cfg.ProbeInterval)
}

// compareDigests looks at the logged digest of each live member. It returns how many equal this node's digest, and the IDs of
// the members with a lasting difference.
func (a *agreement) compareDigests(now Instant) (equal int, differing []string) {
	l, table, period := &a.tally.log, a.table, a.cfg.ProbeInterval
	for _, d := range slices.Backward(l.digests) {
		e := table.Lookup(d.key)
		isOutdated := now.Sub(d.at) > digestPeriods*period
		switch {
		case isOutdated || e == nil || !e.Live():
			// The digest says nothing about the cluster as it is now.
		case d.digest == table.Digest():
			equal++
		case d.at >= a.propagationDeadline():
			differing = append(differing, e.ID())
		}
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
// probe intervals. It sends nothing. AwaitConverged gives a certain answer.
func (c *Coordinator) Agreement(now Instant) Agreement {
	equal, differing := c.agreement.compareDigests(now)
	// If this node's own view lastingly differs from its table, equal digests do not mean equal views. A quarantine, which
	// overrides what the view shows of its target, causes such a difference.
	isLasting := len(c.view.Quarantines) > 0 || now >= c.agreement.propagationDeadline()
	switch members := equal + len(differing); {
	case members == 0:
		return Agreement{Ratio: 1}
	case c.views.differs() && isLasting:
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
	c.agreement.setAwaitingConvergence(on)
	c.views.setAwaitingConvergence(on)
	c.checklist.reset()
}

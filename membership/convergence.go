package membership

import (
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/records"
	"github.com/hearsay-gossip/hearsay/internal/suspicion"
)

// convergence counts the peers with the same digest as this node. Such a peer has
// received every change that this node has seen, and its users see the same members.
//
// It stores no set of peers. An epoch begins with each change of this node's digest,
// and Entry.Mark has the last epoch in which the peer agreed.
type convergence struct {
	digest      uint64
	epoch       uint32
	agreedCount int
	// isReported: there was a Converged event in this epoch.
	isReported bool
	// isAwaited: the driver waits for the event. Then this node probes the peers that have
	// not agreed, the next time at probeAt. The probes have the next sequences from
	// firstSequence on, and only their acks count.
	isAwaited     bool
	probeAt       Instant
	firstSequence uint32
	probeCount    uint32
	// awaitedSince is the time of the first call that waits for the next event, or Never.
	awaitedSince Instant

	log digestLog
}

// setDigest starts an epoch if the digest of this node has changed.
func (c *convergence) setDigest(digest uint64) {
	if digest != c.digest || c.epoch == 0 {
		c.digest = digest
		c.restart()
	}
}

// restart starts an epoch: all peers must agree again.
func (c *convergence) restart() {
	c.agreedCount, c.isReported = 0, false
	c.epoch++
}

// received records the digest of a peer, or 0 if its view differs from its table. ack is the
// sequence that its envelope answers.
func (c *convergence) received(now Instant, e *records.Entry, digest uint64, ack uint32) {
	c.log.add(now, e.Key(), digest)
	counts := !c.isAwaited || ack-c.firstSequence < c.probeCount
	if counts && digest == c.digest && e.Mark(c.epoch) {
		c.agreedCount++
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
}

// peerDigest is the digest of a peer's table at some time.
type peerDigest struct {
	key, digest uint64
	at          Instant
}

// add replaces the oldest digest, or the last one if it is of the same peer.
func (l *digestLog) add(now Instant, key, digest uint64) {
	last := (l.next + maxDigests - 1) % maxDigests
	if l.digests[last].key != key {
		last, l.next = l.next, (l.next+1)%maxDigests
	}
	l.digests[last] = peerDigest{key, digest, now}
}

// agreement compares the last digest of each live member with the digest of the table. No
// member agrees if this node's view differs from its table.
func (l *digestLog) agreement(now Instant, table *records.Table, viewDiffers bool, maxAge time.Duration) Agreement {
	result, equal := Agreement{Ratio: 1}, 0
	seen := make(map[uint64]bool, maxDigests)
	for i := range l.digests {
		d := &l.digests[(l.next-1-i+2*maxDigests)%maxDigests] // the newest first
		if d.key == 0 || now.Sub(d.at) > maxAge || seen[d.key] || suspicion.Lookup(table, d.key) == nil {
			continue
		}
		seen[d.key] = true
		result.Members++
		if d.digest == table.Digest() && !viewDiffers {
			equal++
		}
	}
	if result.Members > 0 {
		result.Ratio = float64(equal) / float64(result.Members)
	}
	return result
}

// Agreement is the result of Coordinator.Agreement.
type Agreement struct {
	// Members is the number of members that this node received a datagram from in the
	// last ten probe intervals, at most 128.
	Members int `json:"members"`
	// Ratio is the part of them that see the same members as this node, and have the same
	// state, 0 to 1. Without members it is 1.
	Ratio float64 `json:"ratio"`
}

// Agreement compares this node with the members that sent a datagram in the last ten
// periods. It sends nothing. A change that is still on its way lowers the result.
// AwaitConverged gives a certain answer.
func (c *Coordinator) Agreement(now Instant) Agreement {
	return c.views.convergence.log.agreement(now, c.table, c.viewDiffers(), digestPeriods*c.cfg.ProbeInterval)
}

// AwaitConverged sets whether the driver waits for a Converged event. With true, the node
// probes all members, and emits the event as soon as all of them have answered that they
// agree. A member that crashed a moment ago therefore delays the event until it is detected.
// Each call with true causes another event. Without AwaitConverged, the event depends on
// datagrams that members send for other reasons.
func (c *Coordinator) AwaitConverged(now Instant, on bool) {
	c.begin(now)
	v := &c.views.convergence
	v.isAwaited = on
	if !on {
		v.awaitedSince = Never
		return
	}
	v.awaitedSince = min(v.awaitedSince, c.now)
	v.restart()
	v.probeAt, v.firstSequence, v.probeCount = c.now, c.random.sequence(), 0
}

// noteDigest records the digest in the header of an envelope from a live peer.
func (v *visibility) noteDigest(from *sender) {
	digest := from.envelope.Digest
	if from.envelope.Flags&uint32(hearsayv1.EnvelopeFlagViewDiffers) != 0 {
		digest = 0
	}
	v.convergence.setDigest(v.table.Digest())
	v.convergence.received(v.now, from.entry, digest, from.envelope.Ack)
}

// While the driver waits, this node probes an eighth of all peers in each gossip
// interval, within these limits.
const (
	digestProbeShare = 8
	minDigestProbes  = 32
	maxDigestProbes  = 256
)

// stepConvergence emits Converged when all peers agree and users have seen every
// change. It returns the time of the next call.
func (v *visibility) stepConvergence(wall time.Time) Instant {
	c, peers := &v.convergence, len(v.table.Peers())
	c.setDigest(v.table.Digest())
	if c.isReported || !v.isJoined || v.stage == stageStopped {
		return Never
	}
	if c.agreedCount == peers {
		if !v.isDirty && !v.viewDiffers() && v.topology.isCurrent() {
			c.isReported = true
			if c.awaitedSince != Never {
				v.stats.ConvergenceWaits.add(v.now.Sub(c.awaitedSince))
				c.awaitedSince = Never
			}
			v.emit(Converged{Version: v.view.Version, Hash: v.view.Hash, Members: v.view.Len(), At: wall})
		}
		return Never
	}
	if !c.isAwaited {
		return Never
	}
	if v.now >= c.probeAt {
		c.probeAt = v.now.Add(v.cfg.GossipInterval)
		count := min(max(peers/digestProbeShare, minDigestProbes), maxDigestProbes)
		for _, e := range v.pickAny(count, func(e *records.Entry) bool { return e.IsMarked(c.epoch) || !e.Live() }) {
			if to, ok := v.route(e); ok {
				v.updates.sendProbe(to, c.firstSequence+c.probeCount)
				c.probeCount++
			}
		}
	}
	return c.probeAt
}

package membership

import (
	"cmp"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// sweep quickly finds members that have failed together, as in the loss of a rack. Regular probes would find them one after
// another, and each declared death would move work to members that have failed too.
//
// The members form a ring, ordered by key (the hash of the ID). A node's successors are the members that follow it on the
// ring. When a node learns of two failures at about the same time, it probes its successors in batches of one, two, four and
// so on, until one responds. All nodes do so, and cover the ring with about one probe for each member. Coordinator.Tick
// drives the sweep through stepSweep.
type sweep struct {
	// lastFailed is the key of the latest member to become a suspect, or 0.
	lastFailed uint64
	// failedAt is when lastFailed became a suspect.
	failedAt Instant
	// isWanted is true if a sweep has been asked for and has not begun.
	isWanted bool
	// restUntil is the earliest start of the next sweep. At most one begins in a probe interval.
	restUntil Instant
	// successors has the keys of the members to probe, the nearest first. It is nil if no sweep is running.
	successors []uint64
	// probed is the number of successors that the batches so far have covered.
	probed int
	// nextAt is when the current batch times out and the next is due.
	nextAt Instant
}

const (
	// correlatedFailurePeriods is the number of probe intervals within which two failures count as simultaneous. A member's predecessor
	// on the ring probes it that often.
	correlatedFailurePeriods = 2
	// maxSweepProbes limits a sweep, so that half of the prober's capacity remains for other probes.
	maxSweepProbes = maxPendingProbes/2 - 1
	// minoritySuccessors is the number of consecutive silent successors from which a node concludes that it is on the smaller
	// side of a partition. Such a run is rare unless most members are silent, and shows long before the node suspects enough
	// members to count them.
	minoritySuccessors = 7
	// narrowLead is the largest lead of unsuspected members over suspects that two more failures would reverse.
	narrowLead = 3
)

// noteFailure records that e has become a suspect, and asks for a sweep if another member became a suspect just before and
// has not refuted.
func (d *detector) noteFailure(e *records.Entry) {
	s := &d.sweep
	if last := d.trackingOf(s.lastFailed); s.lastFailed != e.Key() && last.isSuspect && s.failedAt > d.afterPeriods(-correlatedFailurePeriods) {
		s.isWanted = true
	}
	s.lastFailed = e.Key()
	s.failedAt = d.now
}

// noteAck ends the sweep if the ack comes from a successor that it has probed. That member is running, and sweeps the next
// part of the ring itself.
func (s *sweep) noteAck(key uint64) {
	if slices.Contains(s.successors[:s.probed], key) {
		s.successors = nil
		s.probed = 0
	}
}

// stepSweep sends the probes that are due, and returns the time of the next call.
func (d *detector) stepSweep() Instant {
	s := &d.sweep
	if s.successors == nil && s.isWanted && d.now >= s.restUntil {
		s.isWanted = false
		s.restUntil = d.afterPeriods(1)
		if d.mayAccuse() && !d.partition.IsIsolated() && d.pace.MayInfer(pace.PoorLink) {
			s.successors = d.unsuspectedSuccessors()
			s.nextAt = d.now
			d.reprobeIfNarrowMajority()
		}
	}
	if s.successors != nil && d.now >= s.nextAt {
		d.probeSuccessors()
	}
	switch {
	case s.successors != nil:
		return s.nextAt
	case s.isWanted:
		return max(s.restUntil, d.now)
	}
	return Never
}

// reprobeIfNarrowMajority probes all unsuspected members of a small cluster if they, with this node, equal or barely outnumber the suspects.
// A partition loses half of the gossip, and a node that has missed one accusation could wrongly believe that it is on the
// larger side.
func (d *detector) reprobeIfNarrowMajority() {
	unsuspected := d.sweep.successors
	suspects := countFunc(d.table.Peers(), (*records.Entry).Accused)
	lead := 1 + len(unsuspected) - suspects
	isNarrow := lead >= 0 && lead <= narrowLead
	coversCluster := len(unsuspected)+suspects >= len(d.table.Peers())
	if suspects < 2 || !isNarrow || !coversCluster {
		return
	}
	for _, key := range unsuspected {
		d.probe(d.livePeer(key))
	}
}

// probeSuccessors probes twice as many successors as the last time, or ends the sweep if none is left.
func (d *detector) probeSuccessors() {
	s := &d.sweep
	if s.probed >= minoritySuccessors {
		d.partition.NoteMinority(d.now)
	}
	if s.probed == len(s.successors) {
		s.successors = nil
		s.probed = 0
		return
	}
	d.rtt.EndBackOff()
	count := s.probed + 1
	if d.peers.usesOverlay() {
		// Each node probes only its few overlay peers (peers_ring.go). The successor of a failed peer is rarely
		// among them, so other nodes must find it.
		count = overlayRings
	}
	batch := s.successors[s.probed:min(s.probed+count, len(s.successors))]
	s.probed = s.probed + len(batch)
	s.nextAt = d.now.Add(d.rtt.Timeout())
	for _, key := range batch {
		if e := d.livePeer(key); e != nil && !e.Accused() {
			s.nextAt = max(s.nextAt, d.now.Add(d.distanceWait(e)))
			d.probe(e)
			d.prober.reserveProbe(e) // in case the limit on new contacts has prevented the probe
		}
	}
}

// unsuspectedSuccessors returns the keys of up to maxSweepProbes successors, the nearest first. It skips members that are
// already under suspicion, and members that this node does not probe directly.
func (d *detector) unsuspectedSuccessors() (keys []uint64) {
	byDistance := func(a, b uint64) int { return cmp.Compare(a-d.key, b-d.key) } // wraps around the ring
	for _, e := range d.table.Peers() {
		at, _ := slices.BinarySearchFunc(keys, e.Key(), byDistance)
		if at >= maxSweepProbes || e.Accused() || d.trackingOf(e.Key()).isPortClosed {
			continue
		}
		if d.peers.isDirect(e) && d.peers.getsProbes(e) {
			keys = slices.Insert(keys[:min(len(keys), maxSweepProbes-1)], at, e.Key())
		}
	}
	return keys
}

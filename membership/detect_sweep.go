package membership

import (
	"cmp"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// sweep finds all members that have failed together, as in the loss of a rack. Regular probes would find them one after
// another, and each verdict would move work to members that have failed too.
//
// When a node learns of two failures at about the same time, it probes its successors on the ring until one answers: one,
// then two, then four. All nodes do that, so they cover the whole ring with about one probe for each member.
type sweep struct {
	// lastFailed is the member that has failed last, at failedAt.
	lastFailed uint64
	failedAt   Instant
	// isWanted: another sweep begins at restUntil.
	isWanted  bool
	restUntil Instant
	// successors has the keys for the sweep that runs, the nearest first. It is nil if none runs. The first probed of them have
	// had their turn, and more follow at nextAt.
	successors []uint64
	probed     int
	nextAt     Instant
}

const (
	// Failures within togetherPeriods are one event. The predecessor of a member probes it that often.
	togetherPeriods = 2
	// maxSweepProbes leaves half of the prober's room to other probes.
	maxSweepProbes = maxPendingProbes/2 - 1
	// minoritySuccessors silent members in a row are rare unless most members are silent. A small part of a large cluster
	// learns its side from this sample, long before it suspects enough members to count them.
	minoritySuccessors = 7
	// narrowLead is the lead of a side that two more failures would reverse.
	narrowLead = 3
)

// noteFailure asks for a sweep if another member has just failed, and has not refuted.
func (d *detector) noteFailure(e *records.Entry) {
	s := &d.sweep
	if last := d.tracked(s.lastFailed); s.lastFailed != e.Key() && last.isSuspect && s.failedAt > d.afterPeriods(-togetherPeriods) {
		s.isWanted = true
	}
	s.lastFailed, s.failedAt = e.Key(), d.now
}

// noteAck ends a sweep that has reached a member. That member sweeps the next part of the ring.
func (s *sweep) noteAck(key uint64) {
	if slices.Contains(s.successors[:s.probed], key) {
		s.successors, s.probed = nil, 0
	}
}

// stepSweep sends the probes that are due, and returns the time of the next call.
func (d *detector) stepSweep() Instant {
	s := &d.sweep
	if s.successors == nil && s.isWanted && d.now >= s.restUntil {
		s.isWanted, s.restUntil = false, d.afterPeriods(1)
		if d.mayAccuse() && !d.partition.IsIsolated() && d.pace.IsEvidence(pace.OfPoorLink) {
			s.successors, s.nextAt = d.unsuspectedSuccessors(), d.now
			d.recount()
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

// recount probes all unsuspected members of a small cluster if they are only just the larger side. A split loses half of
// the gossip, and a node that has missed one accusation would take the wrong side for the larger one.
func (d *detector) recount() {
	unsuspected := d.sweep.successors
	suspects := countFunc(d.table.Peers(), (*records.Entry).Accused)
	lead := 1 + len(unsuspected) - suspects
	if suspects < 2 || lead < 0 || lead > narrowLead || len(unsuspected)+suspects < len(d.table.Peers()) {
		return
	}
	for _, key := range unsuspected {
		d.probe(d.member(key))
	}
}

// probeSuccessors probes twice as many successors as the last time, or ends the sweep if none is left.
func (d *detector) probeSuccessors() {
	s := &d.sweep
	if s.probed >= minoritySuccessors {
		d.partition.NoteMinority(d.now)
	}
	if s.probed == len(s.successors) {
		s.successors, s.probed = nil, 0
		return
	}
	d.rtt.EndBackOff()
	count := s.probed + 1
	if d.peers.usesOverlay() { // the member behind a failed partner is rarely a partner, so others must find it
		count = overlayRings
	}
	batch := s.successors[s.probed:min(s.probed+count, len(s.successors))]
	s.probed, s.nextAt = s.probed+len(batch), d.now.Add(d.rtt.Timeout())
	for _, key := range batch {
		if e := d.member(key); e != nil && !e.Accused() {
			s.nextAt = max(s.nextAt, d.now.Add(d.distanceWait(e)))
			d.probe(e)
			d.prober.deferProbe(e) // if it has got none
		}
	}
}

// unsuspectedSuccessors returns the keys of the next members on the ring that this node probes, and has no suspicion against.
func (d *detector) unsuspectedSuccessors() (keys []uint64) {
	byDistance := func(a, b uint64) int { return cmp.Compare(a-d.key, b-d.key) } // wraps around the ring
	for _, e := range d.table.Peers() {
		at, _ := slices.BinarySearchFunc(keys, e.Key(), byDistance)
		if at < maxSweepProbes && !e.Accused() && !d.tracked(e.Key()).isPortClosed && d.peers.isDirect(e) && d.peers.getsProbes(e) {
			keys = slices.Insert(keys[:min(len(keys), maxSweepProbes-1)], at, e.Key())
		}
	}
	return keys
}

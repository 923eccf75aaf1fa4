package sharded

import (
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// deathEvidence tells whether a leaseholder can have taken this member for dead during a lapse: a gap in its contact with
// the majority. If none has, no change was confirmed without this member, and its replicas are still complete.
//
// A death begins with a suspicion, which reaches a majority. So there was no death if most members are still the same
// processes, and none of them has told this member of a suspicion. That is the case if all members were paused, or all
// lacked a majority. Only gossipMode.beginCheck uses it.
type deathEvidence struct {
	// last is the last topology in which the member had contact, or nil.
	last *topology
	// incarnation is the member's last known incarnation. It rises when the member refutes a suspicion.
	incarnation uint32
	// suspectedAt is when the member last knew of a suspicion against it, or zero.
	suspectedAt time.Time
}

// follow takes the next topology. It returns the count of lapses at the previous one with contact, and whether a
// leaseholder may have taken the member for dead since. A member that has contact again has heard and refuted all
// suspicions.
func (s *deathEvidence) follow(top *topology) (lapses uint32, mayHaveDied bool) {
	self, _ := top.view.Get(top.self)
	if self.Incarnation != s.incarnation || len(self.Accusers) > 0 {
		s.incarnation = self.Incarnation
		s.suspectedAt = top.now
	}
	last := s.last
	if top.isInContact {
		s.last = top
	}
	if last == nil {
		return 0, true
	}
	if last.lapses == top.lapses {
		return last.lapses, false
	}
	wasSuspected := !s.suspectedAt.Before(last.now.Add(-top.timing.suspicionLag()))
	return last.lapses, wasSuspected || !areMostLive(last.view, top.view)
}

// areMostLive reports whether more than half of the processes that were live in one view are live in a later one.
func areMostLive(before, now *hearsay.View) bool {
	count := 0
	for m := range before.Members() {
		if same, _ := now.Get(m.ID); same.Status.Live() && same.Generation == m.Generation {
			count++
		}
	}
	return 2*count > before.Len()
}

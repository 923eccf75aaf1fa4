package sharded

import (
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// standing tells whether a holder can have shown this member as dead during a lapse. That takes an accusation, which reaches a
// majority. So no holder has, if most members are still the same processes, and none of them knows of one. That is the case
// if all members have stood still, or have lacked a majority. Only Service.check uses it.
type standing struct {
	// last is the last topology in contact, or nil.
	last        *topology
	incarnation uint32
	accusedAt   time.Time
}

// follow returns the Contact.Lapses of the last topology in contact before this one, and whether a holder may have shown the
// member as dead since. A member that is in contact has answered all accusations.
func (s *standing) follow(top *topology) (lapses uint32, mayHaveDied bool) {
	if self, _ := top.view.Get(top.self); self.Incarnation != s.incarnation || len(self.Accusers) > 0 {
		s.incarnation, s.accusedAt = self.Incarnation, top.now
	}
	last := s.last
	if top.isInContact {
		s.last = top
	}
	if last == nil {
		return 0, true
	}
	return last.lapses, last.lapses != top.lapses && (!s.accusedAt.Before(last.now.Add(-top.timing.accusationLag())) || !areMostLive(last.view, top.view))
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

package state

import "time"

// Prune drops the contents whose DropAfter has passed, where deadFor is the
// time since the owner's death. It appends them to out with Deleted set. It
// returns the value of deadFor at which the next content expires, or a negative
// one if there is none.
func (s *Store) Prune(deadFor time.Duration, out []Change) ([]Change, time.Duration) {
	var expired []*register
	next := time.Duration(-1)
	if s.expiringCount == 0 {
		return out, next
	}
	for r := range s.registers.all() {
		if r.DropAfter == 0 {
			continue
		}
		switch after := time.Duration(r.DropAfter) * time.Second; {
		case after <= deadFor:
			expired = append(expired, r)
		case next < 0 || after < next:
			next = after
		}
	}
	s.isPruned = s.isPruned || len(expired) > 0
	return s.dropAll(expired, out), next
}

// Revive records that the owner is alive again. If contents were pruned, the
// store resets its contiguous version, so that it receives them again. It
// reports whether it did so.
func (s *Store) Revive() bool {
	if !s.isPruned {
		return false
	}
	s.isPruned = false
	s.resetContiguous()
	return true
}

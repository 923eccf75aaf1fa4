package clusterstate

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
)

// calmSeconds is the time for which the cluster must be whole until all earlier writes count as arrived.
const calmSeconds = 300

// tidying drops what a store keeps only for writes that may still be on their way: the resets of counters whose writers have not
// taken them, the records of inherited parts, and the guard of a fork.
type tidying struct {
	// calmFor counts the seconds in which the cluster has been whole.
	calmFor int
	// spent has the resets that were spent calmSeconds ago. hasInherited is about the time since then.
	spent        map[*ledger.Entry]bool
	hasInherited bool
	// nextShedding is the second from which a full store may look for room again.
	nextShedding int
	// sheddable is about the memory that it would find.
	sheddable int
}

// isWhole reports whether no member seems to be cut off. After a restart of all, it is unknown which of the dead take part.
func (s *Store) isWhole() bool {
	for range s.node.View().Dead() {
		return false
	}
	return s.isViewCurrent() && len(s.strangers) == 0 && !slices.ContainsFunc(s.neighbours, func(n *neighbour) bool { return n.problem != nil })
}

// tidy runs once a second.
func (s *Store) tidy() {
	if s.refusal != nil || !s.ledger.IsLoaded {
		return
	}
	if s.seconds%10 == 0 {
		s.sheddable = 0
		if s.isNearlyFull() {
			s.sheddable = ledger.MemoryOf(s.expiredAlone()) + ledger.MemoryOf(s.orphanedResets())
		}
	}
	s.calmFor++
	if !s.isWhole() {
		s.calmFor, s.spent = 0, nil
	} else if s.calmFor%calmSeconds == 0 {
		s.tidyCounters()
		s.reviewGuard()
	}
}

func (s *Store) tidyCounters() {
	var old []*ledger.Entry
	young := map[*ledger.Entry]bool{}
	for _, e := range s.snapshot().SpentResets(func(uint64) bool { return true }) {
		if s.spent[e] {
			old = append(old, e)
		} else {
			young[e] = true
		}
	}
	s.ledger.End(old)
	if !s.hasInherited {
		s.ledger.ForgetInheritances(s.node.Now().UnixMilli())
	}
	s.spent, s.hasInherited = young, false
}

func (s *Store) isNearlyFull() bool {
	return s.ledger.Memory()-s.sheddable > s.config.Memory-s.config.Memory/10
}

// shed makes room in a full store, and reports whether it has. It looks at all entries, so it rests until the next second.
func (s *Store) shed() bool {
	if s.seconds < s.nextShedding {
		return false
	}
	before := s.ledger.Memory()
	s.readParticipants()
	s.renewAfterGap()
	s.endExpired(s.expiredAlone())
	s.ledger.End(s.orphanedResets())
	s.ledger.ForgetInheritances(s.node.Now().UnixMilli())
	s.nextShedding, s.sheddable = s.seconds+1, 0
	return s.ledger.Memory() < before
}

// orphanedResets returns the spent resets that no running member will take.
func (s *Store) orphanedResets() []*ledger.Entry {
	takesResets := map[uint64]bool{}
	for _, p := range s.participants {
		takesResets[p.writer] = !p.isReleased()
	}
	return s.snapshot().SpentResets(func(writer uint64) bool { return !takesResets[writer] })
}

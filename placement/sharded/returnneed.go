package sharded

import "github.com/hearsay-gossip/hearsay"

// needsReturn reports whether this member delays its return although the others cannot do its work: they are too few for the
// replicas, or wait for data that only it has.
func (s *Service) needsReturn(top *topology) bool {
	if !top.isReturning || !s.config.keepsSets() || !top.isStoreUsable {
		return false
	}
	if top.view.Freshness != hearsay.FreshnessCurrent { // it may overlook members
		return false
	}
	hasOnlyCopies := s.config.WaitForData && s.config.Placement.Copies == 1 && !s.hasNothing()
	return hasOnlyCopies || top.countAnswering() < s.minReplicas()
}

// countAnswering returns the number of eligible members that nobody accuses. Few members take long to declare one dead.
func (top *topology) countAnswering() (count int) {
	for id := range top.eligible {
		m, _ := top.view.Get(id)
		if len(m.Accusers) == 0 {
			count++
		}
	}
	return count
}

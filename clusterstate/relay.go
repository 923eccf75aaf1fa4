package clusterstate

import "slices"

// isRelayed reports whether a neighbour that answers no calls gets the changes of this store through another neighbour.
// If the link of that one fails too, it publishes a detour, and no longer counts.
func (s *Store) isRelayed(target *neighbour) bool {
	return target.isFailing() && slices.ContainsFunc(s.neighbours, func(relay *neighbour) bool {
		return relay.isChosen && relay.problem == nil && s.sendsTo(relay.id, target.id)
	})
}

// sendsTo reports whether the member state shows a working link from one participant to another.
func (s *Store) sendsTo(sender, receiver string) bool {
	detours := s.detoursOf(sender)
	mayFail := slices.Contains(detours, receiver) || len(detours) == maxDetours
	if mayFail {
		return false
	}
	return slices.Contains(s.detoursOf(receiver), sender) || s.areAdjacent(sender, receiver)
}

func (s *Store) detoursOf(id string) []string {
	m, _ := s.node.View().Get(id)
	return s.participationOf(m).Detours
}

// areAdjacent reports whether two other participants are next to each other on a ring.
func (s *Store) areAdjacent(a, b string) bool {
	for ring := range rings {
		gap := s.rank(a, ring) - s.rank(b, ring)
		if gap == 1 || gap == -1 {
			return true
		}
	}
	return false
}

// rank counts the participants between this member and another one on a ring.
func (s *Store) rank(id string, ring int) (count int) {
	limit := s.participants[id].ahead[ring]
	for _, p := range s.participants {
		if p.ahead[ring] < limit {
			count++
		}
	}
	return count
}

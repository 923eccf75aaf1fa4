package voters

import "slices"

// Candidate is a member that votes, or could.
type Candidate struct {
	// Replica is the member's Raft ID.
	Replica uint64
	// Zone is the member's zone. Voters are spread over zones.
	Zone string
	// IsPersistent is true if the member's Raft log outlasts a clean stop.
	IsPersistent bool
}

// The sizes of a group that tolerates failures. An even number would tolerate no more than the odd one below it.
const (
	Small = 3
	large = 5
)

// Choose returns the Raft IDs of the five, three or one members that should vote, or none if both lists are empty. It is
// a pure function, so other members can predict the Raft leader's choice.
//
// healthy has the running candidates. reserves has the present voters that are absent or draining, but may return. Both
// lists are in the order of preference. Reserves keep their votes as far as needed to have three voters, so failures
// alone never shrink a group to one.
func Choose(healthy, reserves []Candidate) []uint64 {
	// With enough persistent candidates, only they vote, so that the group outlasts a stop of all members.
	if len(persistent(healthy))+len(persistent(reserves)) >= Small {
		healthy = persistent(healthy)
		reserves = persistent(reserves)
	}
	chosen := spread(healthy)
	if len(chosen) < large || hasDominantZone(chosen) {
		chosen = append(chosen, reserves...)
		if len(chosen) >= Small {
			chosen = chosen[:Small]
		} else if len(chosen) > 1 {
			chosen = chosen[:1]
		}
	}
	ids := make([]uint64, len(chosen))
	for i, c := range chosen {
		ids[i] = c.Replica
	}
	return ids
}

func persistent(all []Candidate) []Candidate {
	return slices.DeleteFunc(slices.Clone(all), func(c Candidate) bool { return !c.IsPersistent })
}

// spread returns up to five candidates, each from a zone that has the fewest so far.
func spread(all []Candidate) (chosen []Candidate) {
	rest := slices.Clone(all)
	inZone := map[string]int{}
	for len(rest) > 0 && len(chosen) < large {
		next := slices.MinFunc(rest, func(a, b Candidate) int { return inZone[a.Zone] - inZone[b.Zone] })
		inZone[next.Zone]++
		chosen = append(chosen, next)
		rest = slices.DeleteFunc(rest, func(c Candidate) bool { return c.Replica == next.Replica })
	}
	return chosen
}

// hasDominantZone reports whether one zone has a majority, although three voters could survive the loss of any zone.
func hasDominantZone(chosen []Candidate) bool {
	inZone := map[string]int{}
	most := 0
	for _, c := range chosen {
		inZone[c.Zone]++
		most = max(most, inZone[c.Zone])
	}
	return len(inZone) >= Small && 2*most > len(chosen)
}

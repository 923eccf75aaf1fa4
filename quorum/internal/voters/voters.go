package voters

import "slices"

// Candidate is a member that votes, or could.
type Candidate struct {
	Replica      uint64
	Zone         string
	IsPersistent bool
}

// The sizes of a group that tolerates failures. An even number would tolerate no more than the odd one below it.
const (
	Small = 3
	large = 5
)

// Choose returns the Raft IDs of five, three or one voters, or none without any candidate. Both lists are in the order of
// preference. reserves are the voters that are absent or draining, but may be back. They keep their places as far as
// needed for three, so failures never leave a single voter.
func Choose(healthy, reserves []Candidate) []uint64 {
	if len(persistent(healthy))+len(persistent(reserves)) >= Small { // then the group outlasts a stop of all members
		healthy, reserves = persistent(healthy), persistent(reserves)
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
	rest, inZone := slices.Clone(all), map[string]int{}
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
	inZone, most := map[string]int{}, 0
	for _, c := range chosen {
		inZone[c.Zone]++
		most = max(most, inZone[c.Zone])
	}
	return len(inZone) >= Small && 2*most > len(chosen)
}

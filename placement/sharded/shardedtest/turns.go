package shardedtest

import (
	"cmp"
	"slices"
)

// turns orders the operations that need a value, so that the judge does not try their subsets. Without an excuse, a
// value that is not empty never comes back. So all reads of it, and then the append to it, precede any other change.
// The reads can take effect in the order in which they began.
type turns map[*sighting][]*record

// turnsOf returns the turns for the values whose whole life is outside the excuses.
func turnsOf(records []*record, sightings map[string]*sighting, excuses []period) turns {
	t, lives := turns{}, map[*sighting]period{}
	add := func(value *sighting, r *record, during period) {
		if value == nil {
			return
		}
		life := cmp.Or(lives[value], period{value.writer.from, value.at})
		lives[value] = period{min(life.from, during.from), max(life.to, during.to)}
		t[value] = append(t[value], r)
	}
	for _, r := range slices.SortedFunc(slices.Values(records), func(a, b *record) int { return cmp.Compare(a.from, b.from) }) {
		if r.Kind == Read && r.outcome == done {
			add(valueOf(r, sightings), r, r.period)
		}
	}
	for _, r := range records {
		if seen := sightings[r.Word]; seen != nil {
			add(seen.before, r, period{r.from, max(r.to, seen.at)})
		}
	}
	for value, life := range lives {
		if slices.ContainsFunc(excuses, life.overlaps) {
			delete(t, value)
		}
	}
	return t
}

// keep makes the step of an operation impossible while it is the turn of another.
func (t turns) keep(r *record, s step) step {
	return func(g register) (register, bool) {
		if waiting := t[g.value][g.turn:]; len(waiting) > 0 {
			if waiting[0] != r {
				return g, false
			}
			g.turn++
		}
		next, ok := s(g)
		if next.value != g.value {
			next.turn = 0
		}
		return next, ok
	}
}

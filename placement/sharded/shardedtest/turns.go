package shardedtest

import (
	"cmp"
	"slices"
)

// turns fixes, for each value of a key, the order of the operations that depend on that value. This spares the
// linearizability check (judge.go) from trying all their orders. A *sighting stands for a value.
//
// Each write is unique, so a value that is not empty never comes back, except in an excuse: an interval in which the key
// may lose changes. So all reads of a value, and then the append to it, precede any other change. The reads can take effect
// in the order in which they began.
type turns map[*sighting][]*record

// turnsOf returns the turns for the values whose whole life, from their write to their last use, is outside the excuses.
func turnsOf(records []*record, sightings map[string]*sighting, excuses []interval) turns {
	t, lives := turns{}, map[*sighting]interval{}
	add := func(value *sighting, r *record, during interval) {
		if value == nil {
			return
		}
		life := cmp.Or(lives[value], interval{value.writer.from, value.at})
		lives[value] = interval{min(life.from, during.from), max(life.to, during.to)}
		t[value] = append(t[value], r)
	}
	for _, r := range slices.SortedFunc(slices.Values(records), func(a, b *record) int { return cmp.Compare(a.from, b.from) }) {
		if r.Kind == Read && r.outcome == done {
			add(valueOf(r, sightings), r, r.interval)
		}
	}
	for _, r := range records {
		if seen := sightings[r.Word]; seen != nil {
			add(seen.before, r, interval{r.from, max(r.to, seen.at)})
		}
	}
	for value, life := range lives {
		if slices.ContainsFunc(excuses, life.overlaps) {
			delete(t, value)
		}
	}
	return t
}

// keep wraps the step of an operation, so that it is impossible while another operation is next for the register's value.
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

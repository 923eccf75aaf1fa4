package check

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/sim"
)

// perProcess has a value for the running process of each node. The value is zero
// again after a restart. The zero perProcess is ready to use.
type perProcess[T any] struct {
	values map[*sim.Node]*processValue[T]
}

type processValue[T any] struct {
	start int
	value T
}

func (p *perProcess[T]) of(n *sim.Node) *T {
	v := p.values[n]
	if v == nil || v.start != n.Starts() {
		if p.values == nil {
			p.values = make(map[*sim.Node]*processValue[T])
		}
		v = &processValue[T]{start: n.Starts()}
		p.values[n] = v
	}
	return &v.value
}

// memberIndex numbers the members, so that values per member fit in a slice. This
// saves memory in clusters of a thousand nodes, which each know a thousand members.
type memberIndex map[string]int

// element returns the element of a member. It grows the slice as needed.
func element[T any](index memberIndex, values *[]T, id string) *T {
	i, known := index[id]
	if !known {
		i = len(index)
		index[id] = i
	}
	if i >= len(*values) {
		*values = slices.Grow(*values, len(index)-len(*values))[:len(index)]
	}
	return &(*values)[i]
}

// interner keeps one copy of equal strings.
type interner map[string]string

func (in interner) string(text []byte) string {
	kept, known := in[string(text)]
	if !known {
		kept = string(text)
		in[kept] = kept
	}
	return kept
}

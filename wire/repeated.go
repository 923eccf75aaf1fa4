package wire

import (
	"cmp"
	"slices"
)

// Grow returns the full slice s with capacity for one more element and for the following
// ones. rest starts at the tag of the first new element. Grow counts the elements in rest
// and limits their number to the budget. An element takes size bytes. The first one is
// already charged.
func Grow[T any](s []T, rest []byte, tag uint64, size int, budget *Budget) []T {
	return GrowBy(s, 1, 1+budget.fits(count(rest, tag)-1, size), size, budget)
}

// GrowBy returns s with capacity for n more elements. The budget already includes charged
// elements. GrowBy at least doubles the capacity if the budget allows it, so that adding
// elements one by one does not copy s each time. The total of all allocations is less than
// three times the memory limit.
func GrowBy[T any](s []T, charged, n, size int, budget *Budget) []T {
	if n <= cap(s)-len(s) {
		return s
	}
	double := len(s) + charged + budget.fits(max(len(s)-charged, 0), size)
	grown := make([]T, len(s), max(len(s)+n, double))
	copy(grown, s)
	return grown
}

// count returns the number of fields with the given tag in the valid part of b, at least 1.
func count(b []byte, tag uint64) int {
	budget := Budget{depth: DefaultDepth}
	n, i := countShort(b, tag)
	for i < len(b) {
		var t uint64
		t, i = Tag(b, i)
		if i < 0 {
			break
		}
		i = Skip(b, i, t, &budget)
		if i < 0 {
			break
		}
		if t == tag {
			n++
		}
	}
	return max(n, 1)
}

// countShort is the fast path of count. It counts the fields at the start of b that have the given tag and a length, in one
// byte each, and returns the position after them.
func countShort(b []byte, tag uint64) (n, next int) {
	if tag >= 0x80 || tag&7 != typeBytes {
		return 0, 0
	}
	for next+1 < len(b) && b[next] == byte(tag) && b[next+1] < 0x80 {
		end := next + 2 + int(b[next+1])
		if end > len(b) {
			break
		}
		n, next = n+1, end
	}
	return n, next
}

// CountVarints returns the number of complete varints in b.
func CountVarints(b []byte) int {
	n := 0
	for _, c := range b {
		if c < 0x80 {
			n++
		}
	}
	return n
}

// SortedKeys appends the keys of m to keys in ascending order, the order of encoding.
func SortedKeys[K cmp.Ordered, V any](keys []K, m map[K]V) []K {
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

// SortedBools appends the keys of m to keys: false before true, the order of encoding.
func SortedBools[V any](keys []bool, m map[bool]V) []bool {
	for _, k := range [...]bool{false, true} {
		if _, ok := m[k]; ok {
			keys = append(keys, k)
		}
	}
	return keys
}

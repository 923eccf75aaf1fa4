package sortedlist

import (
	"iter"
	"slices"
	"strings"
)

// The numbers of elements in a chunk of a List.
const (
	// A larger chunk is split into chunks of about splitChunk elements.
	maxChunk   = 128
	splitChunk = 96
	// A smaller chunk is joined with the chunk before it, if both fit into one.
	minChunk = 32
)

// Element is an element of a List.
type Element[T any] interface {
	// ID returns the key by which the list is sorted. Each element has its own.
	ID() string
	// Equal reports whether users see no difference.
	Equal(other T) bool
}

// List is an immutable list, sorted by ID. It is stored in chunks. After a change of one
// element, the next list shares all other chunks with this one. The zero value is empty.
type List[T Element[T]] struct {
	// chunks has no empty chunk.
	chunks [][]T
	// count is the number of elements in all chunks.
	count int
}

// New returns a list of elements, which must be sorted by ID. It keeps the slice.
func New[T Element[T]](elements []T) List[T] {
	l := List[T]{}
	l.split(elements)
	return l
}

// Len returns the number of elements.
func (l *List[T]) Len() int { return l.count }

// Find returns the element with an ID.
func (l *List[T]) Find(id string) (found T, ok bool) {
	// Only the last chunk that does not start after the ID can have it.
	at, isFirst := slices.BinarySearchFunc(l.chunks, id, func(chunk []T, id string) int {
		return strings.Compare(chunk[0].ID(), id)
	})
	if !isFirst {
		at--
	}
	if at < 0 {
		return found, false
	}
	if i, ok := searchChunk(l.chunks[at], id); ok {
		return l.chunks[at][i], true
	}
	return found, false
}

// searchChunk returns the index of an ID in a chunk, or the index at which it belongs.
func searchChunk[T Element[T]](chunk []T, id string) (int, bool) {
	return slices.BinarySearchFunc(chunk, id, func(e T, id string) int { return strings.Compare(e.ID(), id) })
}

// All iterates over the elements, sorted by ID.
func (l *List[T]) All() iter.Seq[T] {
	return func(yield func(T) bool) {
		for _, chunk := range l.chunks {
			for _, e := range chunk {
				if !yield(e) {
					return
				}
			}
		}
	}
}

// Equal reports whether two lists have equal elements. Their chunks may differ.
func (l *List[T]) Equal(o *List[T]) bool {
	if l.count != o.count {
		return false
	}
	chunk, at := 0, 0
	for e := range l.All() {
		if !e.Equal(o.chunks[chunk][at]) {
			return false
		}
		at++
		if at == len(o.chunks[chunk]) {
			chunk, at = chunk+1, 0
		}
	}
	return true
}

// With returns the list after changes, which must be sorted by ID. A changed element
// replaces the element with its ID. If it does not belong to the list, the previous one is
// only removed.
func (l *List[T]) With(changed []T, belongs func(T) bool) List[T] {
	next := List[T]{chunks: make([][]T, 0, len(l.chunks)+1)}
	for i := range max(len(l.chunks), 1) {
		var chunk []T
		if i < len(l.chunks) {
			chunk = l.chunks[i]
		}
		end := len(changed) // of the changes that concern this chunk
		if i+1 < len(l.chunks) {
			end, _ = searchChunk(changed, l.chunks[i+1][0].ID())
		}
		if merged, differs := mergeChunk(chunk, changed[:end], belongs); differs {
			next.split(merged)
		} else if len(chunk) > 0 {
			next.chunks, next.count = append(next.chunks, chunk), next.count+len(chunk)
		}
		changed = changed[end:]
	}
	return next
}

// mergeChunk returns the elements of a chunk after changes, or false if the chunk stays
// the same.
func mergeChunk[T Element[T]](chunk, changed []T, belongs func(T) bool) ([]T, bool) {
	size, differs := len(chunk), false
	for i := range changed {
		_, known := searchChunk(chunk, changed[i].ID())
		if known {
			size--
		}
		if belongs(changed[i]) {
			size++
		}
		differs = differs || known || belongs(changed[i])
	}
	if !differs {
		return nil, false
	}
	merged := make([]T, 0, size)
	for i := range changed {
		at, known := searchChunk(chunk, changed[i].ID())
		merged = append(merged, chunk[:at]...)
		chunk = chunk[at:]
		if known {
			chunk = chunk[1:]
		}
		if belongs(changed[i]) {
			merged = append(merged, changed[i])
		}
	}
	return append(merged, chunk...), true
}

// split appends elements as one or more chunks.
func (l *List[T]) split(elements []T) {
	l.count += len(elements)
	if last := len(l.chunks) - 1; last >= 0 && len(elements) > 0 &&
		min(len(elements), len(l.chunks[last])) < minChunk && len(elements)+len(l.chunks[last]) <= maxChunk {
		l.chunks[last] = slices.Concat(l.chunks[last], elements)
		return
	}
	parts := 1
	if len(elements) > maxChunk {
		parts = (len(elements) + splitChunk - 1) / splitChunk
	}
	for ; parts > 0 && len(elements) > 0; parts-- {
		size := (len(elements) + parts - 1) / parts
		l.chunks = append(l.chunks, elements[:size:size])
		elements = elements[size:]
	}
}

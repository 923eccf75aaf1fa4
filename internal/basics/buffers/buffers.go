package buffers

import (
	"slices"
	"sync"
)

const (
	// MinBytes is the size below which a pool saves too little.
	MinBytes = 512
	// maxBytes fits the largest request with its header.
	maxBytes = 264 << 10
)

// sizes has the capacity of each class. At most a fifth of a buffer is wasted.
var sizes = func() (all []int) {
	for size := MinBytes; size < maxBytes; size += size / 4 {
		all = append(all, size)
	}
	return append(all, maxBytes)
}()

var pools = make([]sync.Pool, len(sizes))

// Get returns an empty buffer with room for at least size bytes.
func Get(size int) []byte {
	if size < MinBytes || size > maxBytes {
		return make([]byte, 0, size)
	}
	class, _ := slices.BinarySearch(sizes, size)
	if b, ok := pools[class].Get().(*[]byte); ok {
		return *b
	}
	return make([]byte, 0, sizes[class])
}

// Clone returns a buffer with a copy of b, or nil if b is nil.
func Clone(b []byte) []byte {
	if len(b) < MinBytes {
		return slices.Clone(b)
	}
	return append(Get(len(b)), b...)
}

// Put gives a buffer up. Nothing may refer to it afterwards.
func Put(b []byte) {
	if cap(b) < MinBytes {
		return
	}
	if class, isPooled := slices.BinarySearch(sizes, cap(b)); isPooled {
		spoil(b)
		empty := b[:0]
		pools[class].Put(&empty)
	}
}

package mesh

import "sync/atomic"

// Memory limits the bytes that peers can make a node keep, such as partly received envelopes. It is safe for concurrent use.
type Memory struct {
	// free is the number of bytes that are not reserved.
	free atomic.Int64
	// whole is the Memory of which this one is a share, or nil.
	whole *Memory
}

// NewMemory returns a limit of some bytes.
func NewMemory(bytes int64) *Memory {
	m := new(Memory)
	m.free.Store(bytes)
	return m
}

// Share returns a limit for one user of m. What that user reserves counts against both.
func (m *Memory) Share(bytes int64) *Memory {
	share := NewMemory(bytes)
	share.whole = m
	return share
}

// Free returns the bytes that are not reserved. A share may get less, if the whole has less.
func (m *Memory) Free() int64 { return m.free.Load() }

// Buffer returns an empty buffer.
func (m *Memory) Buffer() Buffer { return Buffer{memory: m} }

// Reserve takes some bytes until Release, and reports whether they were free. If not, it takes none.
func (m *Memory) Reserve(bytes int64) bool {
	isReserved := m.free.Add(-bytes) >= 0
	if isReserved && m.whole != nil {
		isReserved = m.whole.Reserve(bytes)
	}
	if !isReserved {
		m.free.Add(bytes)
	}
	return isReserved
}

// Release gives reserved bytes back.
func (m *Memory) Release(bytes int64) {
	m.free.Add(bytes)
	if m.whole != nil {
		m.whole.Release(bytes)
	}
}

// Buffer has the received part of a large envelope. Its size is reserved in memory.
type Buffer struct {
	memory *Memory
	data   *[]byte
	size   int
}

// Grow moves the first used bytes to a buffer of a larger size, and returns that. It returns nil if memory is exhausted.
// The old buffer does not count during the move, or no envelope could use all of the memory.
func (b *Buffer) Grow(used []byte, size int) []byte {
	if !b.memory.Reserve(int64(size - b.size)) {
		return nil
	}
	data := NewPayload(size)
	larger := append((*data)[:0:size], used...)
	if b.data != nil {
		FreePayload(b.data)
	}
	b.data, b.size = data, size
	return larger
}

// Release gives the memory back.
func (b *Buffer) Release() {
	if b.data != nil {
		b.memory.Release(int64(b.size))
		FreePayload(b.data)
	}
}

package mesh

import "sync/atomic"

// Memory limits the partly received envelopes of all peers.
type Memory struct{ free atomic.Int64 }

// NewMemory returns a limit of some bytes.
func NewMemory(bytes int) *Memory {
	m := new(Memory)
	m.free.Store(int64(bytes))
	return m
}

// Free returns the bytes that buffers may still take.
func (m *Memory) Free() int64 { return m.free.Load() }

// Buffer returns an empty buffer.
func (m *Memory) Buffer() Buffer { return Buffer{memory: m} }

func (m *Memory) reserve(bytes int) bool {
	if m.free.Add(int64(-bytes)) >= 0 {
		return true
	}
	m.free.Add(int64(bytes))
	return false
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
	if !b.memory.reserve(size - b.size) {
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
		b.memory.free.Add(int64(b.size))
		FreePayload(b.data)
	}
}

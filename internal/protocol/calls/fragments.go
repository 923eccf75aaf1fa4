package calls

import (
	"bytes"
	"math/bits"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/buffers"
)

const (
	// maxFragments limits the fragments of one payload. It is enough for MaxBytes in the smallest datagrams.
	maxFragments = 2048
	// MaxRun is the number of fragments in a block. A run is a subset of one block.
	MaxRun = 64
)

// run is a set of fragments. Bit i stands for the fragment with the index block*MaxRun + i.
type run struct {
	block uint32
	bits  uint64
}

// runFrom returns up to count consecutive fragments, as far as they are in the block of the first.
func runFrom(first uint32, count int) run {
	return run{first / MaxRun, (1<<count - 1) << (first % MaxRun)}
}

// runOf returns the fragments that a message names.
func runOf(m *hearsayv1.AppMessage) run {
	if m.Run == 0 {
		return runFrom(m.Piece, 1)
	}
	return run{m.Piece / MaxRun, m.Run}
}

func (r run) len() int        { return bits.OnesCount64(r.bits) }
func (r run) lowest() uint32  { return r.block*MaxRun + uint32(bits.TrailingZeros64(r.bits)) }
func (r run) highest() uint32 { return r.block*MaxRun + uint32(bits.Len64(r.bits)) - 1 }

func (r run) has(index uint32) bool { return index/MaxRun == r.block && r.bits>>(index%MaxRun)&1 == 1 }

// all iterates over the indexes, in ascending order.
func (r run) all(yield func(uint32) bool) {
	for r.bits != 0 && yield(r.lowest()) {
		r.bits &= r.bits - 1
	}
}

// split returns the lowest count fragments, and the others.
func (r run) split(count int) (head, tail run) {
	tail = r
	for range min(count, r.len()) {
		tail.bits &= tail.bits - 1
	}
	return run{r.block, r.bits &^ tail.bits}, tail
}

// content is a request with its header, or a response. Its fragments are cut from both parts together.
type content struct{ header, body []byte }

func (c content) size() int { return len(c.header) + len(c.body) }

// lastFragment returns the index of the last fragment.
func (c content) lastFragment(fragmentBytes int) uint32 {
	return uint32(max(c.size()-1, 0) / fragmentBytes)
}

// putFragment puts one fragment into a message. The index must not exceed lastFragment.
func (c content) putFragment(m *hearsayv1.AppMessage, index uint32, fragmentBytes int) {
	from, border := int(index)*fragmentBytes, len(c.header)
	to := min(from+fragmentBytes, c.size())
	m.Header, m.Payload = c.header[min(from, border):min(to, border)], c.body[max(from-border, 0):max(to-border, 0)]
	m.Piece, m.LastPiece = index, c.lastFragment(fragmentBytes)
}

// bufferGrowth limits the buffer of a reassembly to a multiple of the bytes that have arrived.
const bufferGrowth = 16

// reassembly rebuilds a payload from its fragments.
type reassembly struct {
	// prefix has the fragments below next, and early those that have overtaken a missing one.
	prefix     []byte
	early      map[uint32][]byte
	next, last uint32
	// arrived has the bits of each block.
	arrived []uint64
	// size counts the bytes of the body that have arrived, and headerSize those of the header.
	size, headerSize int
}

// has reports whether all fragments of a run have arrived.
func (a *reassembly) has(r run) bool { return r.bits&^a.inBlock(r.block) == 0 }

// inBlock returns the bits of the fragments of a block that have arrived.
func (a *reassembly) inBlock(block uint32) uint64 {
	if block >= uint32(len(a.arrived)) {
		return 0
	}
	return a.arrived[block]
}

// add copies the fragment in m, and returns the content once it is complete. Its body then belongs to the caller.
// Duplicates are ignored. isValid is false if the fragment exceeds a limit, or disagrees with the first one about their count.
func (a *reassembly) add(m *hearsayv1.AppMessage) (whole content, isComplete, isValid bool) {
	fragment := runFrom(m.Piece, 1)
	if m.LastPiece == 0 { // a whole message can arrive after fragments that were to replace it
		*a = reassembly{}
	}
	if a.arrived == nil {
		a.last = m.LastPiece
	}
	switch {
	case a.has(fragment):
		return content{}, false, true
	case m.LastPiece != a.last, m.Piece > a.last, a.last >= maxFragments,
		a.size+len(m.Payload) > MaxBytes, a.headerSize+len(m.Header) > MaxHeaderBytes:
		return content{}, false, false
	case a.last == 0:
		return content{header: bytes.Clone(m.Header), body: buffers.Clone(m.Payload)}, true, true
	case a.arrived == nil:
		a.arrived, a.early = make([]uint64, a.last/MaxRun+1), make(map[uint32][]byte)
	}
	a.arrived[fragment.block] |= fragment.bits
	a.size, a.headerSize = a.size+len(m.Payload), a.headerSize+len(m.Header)
	data := m.Payload
	if len(m.Header) > 0 || m.Piece != a.next {
		data = slices.Concat(m.Header, m.Payload)
	}
	if m.Piece != a.next {
		a.early[m.Piece] = data
		return content{}, false, true
	}
	for a.extend(data); a.has(runFrom(a.next, 1)); delete(a.early, a.next-1) {
		a.extend(a.early[a.next])
	}
	if a.next <= a.last {
		return content{}, false, true
	}
	whole.body = a.prefix
	if a.headerSize > 0 { // the body keeps the start of the buffer
		whole.header = bytes.Clone(a.prefix[:a.headerSize])
		whole.body = slices.Delete(a.prefix, 0, a.headerSize)
	}
	*a = reassembly{}
	return whole, true, true
}

// extend appends the next fragment to the prefix.
func (a *reassembly) extend(fragment []byte) {
	if size := len(a.prefix) + len(fragment); size > cap(a.prefix) {
		expected := size + int(a.last-a.next)*len(fragment)
		most, outgrown := bufferGrowth*size*4/5, a.prefix // Get adds up to a quarter
		if expected > most {                              // a second buffer is needed, so this one should fill as soon as it justifies that
			expected = max(expected*5/4/bufferGrowth+len(fragment), 2*size)
		}
		a.prefix = append(buffers.Get(min(expected, most, MaxBytes+a.headerSize)), outgrown...)
		buffers.Put(outgrown)
	}
	a.prefix = append(a.prefix, fragment...)
	a.next++
}

package calls

import (
	"bytes"
	"math/bits"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/buffers"
)

// This file cuts requests and responses into fragments that fit a datagram (content), names sets of fragments (run), and puts
// them together again (reassembly). Caller and Receiver both use it. The wire format calls a fragment a piece: AppMessage.Piece
// is the index of a fragment, from 0, and LastPiece is the index of the last fragment.

const (
	// maxFragments limits the fragments of one payload. It is enough for MaxBytes in the smallest datagrams.
	maxFragments = 2048
	// MaxRun is the number of fragments in a block. A run is a subset of one block.
	MaxRun = 64
)

// run is a set of fragments that are sent, requested or acknowledged together. To fit a 64-bit mask, all of them lie in one
// block of MaxRun consecutive indexes.
type run struct {
	// block is the index of any of the fragments, divided by MaxRun.
	block uint32
	// bits has bit i set if the run has the fragment with the index block*MaxRun + i.
	bits uint64
}

// runFrom returns count consecutive fragments from the index first on, or fewer if the block ends earlier.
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

func (r run) len() int { return bits.OnesCount64(r.bits) }

func (r run) lowest() uint32 { return r.block*MaxRun + uint32(bits.TrailingZeros64(r.bits)) }

func (r run) highest() uint32 { return r.block*MaxRun + uint32(bits.Len64(r.bits)) - 1 }

func (r run) has(index uint32) bool { return index/MaxRun == r.block && r.bits>>(index%MaxRun)&1 == 1 }

// all iterates over the indexes, in ascending order.
func (r run) all(yield func(uint32) bool) {
	for r.bits != 0 && yield(r.lowest()) {
		r.bits &= r.bits - 1
	}
}

// cut returns the count fragments with the lowest indexes, and the remaining fragments.
func (r run) cut(count int) (head, tail run) {
	tail = r
	for range min(count, r.len()) {
		tail.bits &= tail.bits - 1
	}
	return run{r.block, r.bits &^ tail.bits}, tail
}

// content is a request or a response. Its fragments are cut from the concatenation of header and body.
type content struct {
	// header is the argument of Call.SetHeader. A response has none.
	header []byte
	// body is the application's encoded message.
	body []byte
}

func (c content) size() int { return len(c.header) + len(c.body) }

func (c content) lastFragment(fragmentBytes int) uint32 {
	return uint32(max(c.size()-1, 0) / fragmentBytes)
}

// putFragment puts one fragment into a message. The index must not exceed lastFragment.
func (c content) putFragment(m *hearsayv1.AppMessage, index uint32, fragmentBytes int) {
	from, border := int(index)*fragmentBytes, len(c.header)
	to := min(from+fragmentBytes, c.size())
	m.Header = c.header[min(from, border):min(to, border)]
	m.Payload = c.body[max(from-border, 0):max(to-border, 0)]
	m.Piece = index
	m.LastPiece = c.lastFragment(fragmentBytes)
}

// bufferGrowth limits the buffer of a reassembly to this multiple of the bytes that have arrived. So a sender cannot take much
// memory by merely announcing many fragments.
const bufferGrowth = 16

// reassembly rebuilds a content from fragments that arrive in any order. The zero value has no fragments.
type reassembly struct {
	// prefix is a pooled buffer with the concatenated fragments below next.
	prefix []byte
	// early has the fragments above next by their index.
	early map[uint32][]byte
	// next is the index of the first missing fragment.
	next uint32
	// last is the index of the last fragment, as the first message to arrive has stated it.
	last uint32
	// arrived has a mask of the arrived fragments for each block. It is nil before the first fragment.
	arrived []uint64
	// size counts the bytes of the body that have arrived.
	size int
	// headerSize counts the bytes of the header that have arrived.
	headerSize int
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

// add copies the fragment in m, and returns the content once it is complete. The reassembly keeps no reference to that content.
// Duplicates are ignored. isValid is false if the fragment exceeds a limit, or contradicts earlier fragments.
func (a *reassembly) add(m *hearsayv1.AppMessage) (whole content, isComplete, isValid bool) {
	if m.LastPiece == 0 { // an unfragmented message that seemed lost can arrive after fragments that were to replace it
		*a = reassembly{}
	}
	if a.arrived == nil {
		a.last = m.LastPiece
	}
	switch {
	case a.has(runFrom(m.Piece, 1)):
		return content{}, false, true
	case !a.fits(m):
		return content{}, false, false
	case a.last == 0:
		return content{header: bytes.Clone(m.Header), body: buffers.Clone(m.Payload)}, true, true
	}
	a.store(m)
	if a.next <= a.last {
		return content{}, false, true
	}
	whole.body = a.prefix
	if a.headerSize > 0 { // move the body to the start of the buffer, so that all of the buffer can return to the pool
		whole.header = bytes.Clone(a.prefix[:a.headerSize])
		whole.body = slices.Delete(a.prefix, 0, a.headerSize)
	}
	*a = reassembly{}
	return whole, true, true
}

// fits reports whether a new fragment has valid indexes, and keeps the content within its size limits.
func (a *reassembly) fits(m *hearsayv1.AppMessage) bool {
	if m.LastPiece != a.last || m.Piece > a.last || a.last >= maxFragments {
		return false
	}
	return a.size+len(m.Payload) <= MaxBytes && a.headerSize+len(m.Header) <= MaxHeaderBytes
}

// store copies a new fragment to early, or to prefix together with the early fragments that directly follow it.
func (a *reassembly) store(m *hearsayv1.AppMessage) {
	if a.arrived == nil {
		a.arrived = make([]uint64, a.last/MaxRun+1)
		a.early = make(map[uint32][]byte)
	}
	fragment := runFrom(m.Piece, 1)
	a.arrived[fragment.block] |= fragment.bits
	a.size += len(m.Payload)
	a.headerSize += len(m.Header)
	data := m.Payload
	if len(m.Header) > 0 || m.Piece != a.next {
		data = slices.Concat(m.Header, m.Payload)
	}
	if m.Piece != a.next {
		a.early[m.Piece] = data
		return
	}
	a.extend(data)
	for a.has(runFrom(a.next, 1)) {
		index := a.next
		a.extend(a.early[index])
		delete(a.early, index)
	}
}

// extend appends the next fragment to the prefix.
func (a *reassembly) extend(fragment []byte) {
	if size := len(a.prefix) + len(fragment); size > cap(a.prefix) {
		wanted := size + int(a.last-a.next)*len(fragment) // the final size, if the other fragments are like this one
		allowed := bufferGrowth * size * 4 / 5            // buffers.Get rounds up by as much as a quarter
		if wanted > allowed {
			// Take an interim buffer that is full as soon as bufferGrowth allows the final size. That keeps the copy small.
			wanted = max(wanted*5/4/bufferGrowth+len(fragment), 2*size)
		}
		outgrown := a.prefix
		a.prefix = append(buffers.Get(min(wanted, allowed, MaxBytes+a.headerSize)), outgrown...)
		buffers.Put(outgrown)
	}
	a.prefix = append(a.prefix, fragment...)
	a.next++
}

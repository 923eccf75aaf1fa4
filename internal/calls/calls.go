package calls

import (
	"bytes"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/records"
)

const (
	// MaxBytes is the size of the largest request and of the largest response.
	MaxBytes = 256 << 10
	// Overhead is the most that an envelope with one message needs besides the payload.
	Overhead = 88
	// maxPieces is enough for MaxBytes in the smallest datagrams.
	maxPieces = 2048
	// maxSlots is the number of calls that a caller can have open at one receiver.
	maxSlots = 256
	// silencePeriods is how long a caller without a deadline waits for a sign of the receiver, and how long
	// a receiver keeps a call for which nobody asks, at least.
	silencePeriods = 10
)

// Instant is a moment of protocol time.
type Instant = records.Instant

const never = records.Never

// Process is one generation of a member.
type Process struct {
	Key   uint64
	Nonce uint32
}

// Outgoing is a message for a process. Its payload stays unchanged.
type Outgoing struct {
	To      Process
	Message hearsayv1.AppMessage
	// IsGreeting asks for a probe instead of Message. Pass its ack to Caller.Greeted.
	IsGreeting bool
}

// lastPiece returns the index of the last piece of a payload.
func lastPiece(payload []byte, pieceBytes int) uint32 {
	return uint32(max(len(payload)-1, 0) / pieceBytes)
}

// cut puts a piece of a payload into a message. The index is at most lastPiece.
func cut(m *hearsayv1.AppMessage, payload []byte, index uint32, pieceBytes int) {
	rest := payload[int(index)*pieceBytes:]
	m.Payload, m.Piece, m.LastPiece = rest[:min(len(rest), pieceBytes)], index, lastPiece(payload, pieceBytes)
}

// assembly collects the pieces of a payload. It has memory only for those that have arrived.
type assembly struct {
	pieces map[uint32][]byte
	last   uint32
	size   int
}

// add copies the piece of a message, and returns the payload if this completes it. The first piece that
// is added decides their number. isValid is false for a piece that no correct node sends.
func (a *assembly) add(m *hearsayv1.AppMessage) (payload []byte, isComplete, isValid bool) {
	if a.pieces == nil {
		a.last = m.LastPiece
	}
	if _, isKnown := a.pieces[m.Piece]; isKnown {
		return nil, false, true
	}
	if m.LastPiece != a.last || m.Piece > a.last || a.last >= maxPieces || a.size+len(m.Payload) > MaxBytes {
		return nil, false, false
	}
	if a.last == 0 {
		return bytes.Clone(m.Payload), true, true
	}
	if a.pieces == nil {
		a.pieces = make(map[uint32][]byte)
	}
	a.pieces[m.Piece] = bytes.Clone(m.Payload)
	a.size += len(m.Payload)
	if len(a.pieces) <= int(a.last) {
		return nil, false, true
	}
	payload = make([]byte, 0, a.size)
	for i := range a.last + 1 {
		payload = append(payload, a.pieces[i]...)
	}
	*a = assembly{}
	return payload, true, true
}

// pop removes the first element of a queue, and returns it.
func pop[T any](queue *[]T) T {
	var zero T
	first := (*queue)[0]
	(*queue)[0] = zero
	if len(*queue) == 1 {
		*queue = (*queue)[:0] // keeps the place for the next element
	} else {
		*queue = (*queue)[1:]
	}
	return first
}

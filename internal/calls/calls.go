package calls

import (
	"bytes"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/records"
)

const (
	// MaxBytes is the size of the largest request and of the largest response.
	MaxBytes = 256 << 10
	// Overhead is the maximum size of an envelope with one message, not counting the payload.
	Overhead = 88
	// maxFragments limits the fragments of one payload. It is enough for MaxBytes in the smallest datagrams.
	maxFragments = 2048
	// maxSlots limits the concurrent calls of one caller at one receiver.
	maxSlots = 256
	// idleTimeoutPeriods is the number of probe intervals that a call without a deadline waits for a reply.
	// A receiver keeps an idle call for at least as long.
	idleTimeoutPeriods = 10
)

// Instant is a point in time on the protocol's clock.
type Instant = records.Instant

const never = records.Never

// Process identifies one generation of a member. Key is the hash of its node ID, and Nonce changes at each restart.
type Process struct {
	Key   uint64
	Nonce uint32
}

// Outgoing is a message to send. Its payload is never modified, so it need not be copied.
type Outgoing struct {
	To      Process
	Message hearsayv1.AppMessage
	// IsGreeting means: send a probe (a "greeting") instead of Message, and pass its ack to Caller.Greeted.
	IsGreeting bool
}

// lastFragment returns the index of the last fragment of a payload.
func lastFragment(payload []byte, fragmentBytes int) uint32 {
	return uint32(max(len(payload)-1, 0) / fragmentBytes)
}

// putFragment puts one fragment of a payload into a message. The index must not exceed lastFragment.
func putFragment(m *hearsayv1.AppMessage, payload []byte, index uint32, fragmentBytes int) {
	rest := payload[int(index)*fragmentBytes:]
	m.Payload, m.Piece, m.LastPiece = rest[:min(len(rest), fragmentBytes)], index, lastFragment(payload, fragmentBytes)
}

// reassembly rebuilds a payload from its fragments. It allocates memory only for those that have arrived.
type reassembly struct {
	fragments map[uint32][]byte
	last      uint32
	size      int
}

// add copies the fragment in m, and returns the payload once it is complete. Duplicates are ignored. isValid is
// false if the fragment exceeds a limit, or disagrees with the fragment count of the first one added.
func (a *reassembly) add(m *hearsayv1.AppMessage) (payload []byte, isComplete, isValid bool) {
	if a.fragments == nil {
		a.last = m.LastPiece
	}
	if _, isDuplicate := a.fragments[m.Piece]; isDuplicate {
		return nil, false, true
	}
	if m.LastPiece != a.last || m.Piece > a.last || a.last >= maxFragments || a.size+len(m.Payload) > MaxBytes {
		return nil, false, false
	}
	if a.last == 0 {
		return bytes.Clone(m.Payload), true, true
	}
	if a.fragments == nil {
		a.fragments = make(map[uint32][]byte)
	}
	a.fragments[m.Piece] = bytes.Clone(m.Payload)
	a.size += len(m.Payload)
	if len(a.fragments) <= int(a.last) {
		return nil, false, true
	}
	payload = make([]byte, 0, a.size)
	for i := range a.last + 1 {
		payload = append(payload, a.fragments[i]...)
	}
	*a = reassembly{}
	return payload, true, true
}

// pop removes the first element of a queue, and returns it.
func pop[T any](queue *[]T) T {
	var zero T
	first := (*queue)[0]
	(*queue)[0] = zero
	if len(*queue) == 1 {
		*queue = (*queue)[:0] // keeps the capacity, so that the next append does not allocate
	} else {
		*queue = (*queue)[1:]
	}
	return first
}

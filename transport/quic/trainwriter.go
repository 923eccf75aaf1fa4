package quic

import (
	"bytes"
	"net"
	"sync"

	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
)

const (
	// fullTrainBytes is the most that quic-go writes at once. More usually follows such a write.
	fullTrainBytes = 20 << 10 / packetBytes * packetBytes
	// joinedTrainBytes fits an IP packet.
	joinedTrainBytes = 3 * fullTrainBytes
)

// trainWriter joins trains of packets that quic-go writes in quick succession. Each train costs a system call, wakes the
// receiver, and gets an acknowledgement. A train waits for no timer, but only until a new goroutine runs.
type trainWriter struct {
	send func(packets, control []byte, to *net.UDPAddr) error
	// spawn runs a function in a new goroutine.
	spawn func(func())

	mu sync.Mutex
	// to and control are those of the last full train, if send has returned no error. So an error that quic-go must
	// see, which would recur, reaches it with the next train at the latest.
	to      *net.UDPAddr
	control []byte
	// held has further full trains of that kind, or is nil.
	held *[]byte
}

// write is safe for concurrent use, and keeps the order of all packets.
func (w *trainWriter) write(packets, control []byte, to *net.UDPAddr) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	isFull, follows := len(packets) == fullTrainBytes, to == w.to && bytes.Equal(control, w.control)
	if follows && isFull && w.held == nil {
		w.held = mesh.NewPayload(joinedTrainBytes)
		w.spawn(w.flush)
	}
	if follows && w.held != nil && len(*w.held)+len(packets) <= joinedTrainBytes {
		*w.held = append(*w.held, packets...)
		if !isFull || len(*w.held) == joinedTrainBytes {
			w.sendHeld()
		}
		return nil
	}
	w.sendHeld()
	err := w.send(packets, control, to)
	if isFull && err == nil {
		w.to, w.control = to, append(w.control[:0], control...)
	}
	return err
}

func (w *trainWriter) flush() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sendHeld()
}

func (w *trainWriter) sendHeld() {
	if w.held == nil {
		return
	}
	if w.send(*w.held, w.control, w.to) != nil {
		w.to = nil // QUIC repeats the packets
	}
	mesh.FreePayload(w.held)
	w.held = nil
}

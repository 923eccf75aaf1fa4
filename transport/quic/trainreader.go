package quic

import (
	"sync/atomic"
	"syscall"

	"golang.org/x/net/ipv4"
)

const (
	// longStreamBytes is the length above which a stream is worth the buffers of trains. Gossip does not exceed it.
	longStreamBytes = 16 << 10

	// trainBatch is the number of trains that one system call reads. Each one needs a buffer of
	// trainBytes, which no IP packet exceeds.
	trainBatch = 2
	trainBytes = 1 << 16
	// trainControlBytes is the room that quic-go has for control messages. Those of a train need at
	// most 120 bytes: the size of its packets, ECN, and the local address in both families.
	trainControlBytes = 128
)

// trainReader reads batches of packets. It can let the kernel deliver a train of
// packets as one message (UDP_GRO, since Linux 5.0), and splits that for quic-go. Trains need large
// buffers, so it waits for the first long stream.
//
// The option is never switched off. The kernel would keep the trains that it has queued, and no
// longer tell the size of their packets.
type trainReader struct {
	conn *messageConn
	// isWanted is the only field for other goroutines than quic-go's reader. That one sets the option
	// itself, so that no train meets a small buffer.
	isWanted atomic.Bool
	raw      syscall.RawConn // nil once the option was tried

	trains  []ipv4.Message // nil while the option is off
	waiting []ipv4.Message // the trains of which quic-go lacks packets
	offset  int            // of the next packet in waiting[0]
	size    int            // of its packets, or 0 if it is a single one
}

// readBatch reads at least one packet, unless it fails.
func (r *trainReader) readBatch(packets []ipv4.Message, flags int) (int, error) {
	if r.raw != nil && r.isWanted.Load() {
		r.begin()
	}
	if r.trains == nil {
		return r.conn.readBatch(packets, flags)
	}
	if len(r.waiting) == 0 {
		n, err := r.conn.readBatch(r.trains, flags)
		if err != nil {
			return 0, err
		}
		r.waiting = r.trains[:n]
	}
	n := 0
	for ; n < len(packets) && len(r.waiting) > 0; n++ {
		r.next(&packets[n])
	}
	return n, nil
}

// begin sets the option, if the system has it.
func (r *trainReader) begin() {
	if enableTrains(r.raw) {
		r.trains = make([]ipv4.Message, trainBatch)
		for i := range r.trains {
			r.trains[i] = ipv4.Message{Buffers: [][]byte{make([]byte, trainBytes)}, OOB: make([]byte, trainControlBytes)}
		}
	}
	r.raw = nil
}

// next moves the next waiting packet to a message, with the control messages of its train. Like the
// kernel, it truncates a packet that exceeds the buffer.
func (r *trainReader) next(packet *ipv4.Message) {
	train := &r.waiting[0]
	control, end := train.OOB[:train.NN], train.N
	if r.offset == 0 {
		r.size = trainPacketBytes(control)
	}
	if r.size > 0 {
		end = min(end, r.offset+r.size)
	}
	packet.N = copy(packet.Buffers[0], train.Buffers[0][r.offset:end])
	packet.NN = copy(packet.OOB, control)
	packet.Addr = train.Addr
	r.offset = end
	if end == train.N {
		r.waiting, r.offset = r.waiting[1:], 0
	}
}

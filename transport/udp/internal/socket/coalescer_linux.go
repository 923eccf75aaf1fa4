package socket

import (
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// A burst is burstDatagrams in a row from one source, with one size of at least
	// burstBytes. Members that only gossip send none.
	burstDatagrams = 16
	burstBytes     = 512

	// trainBatch is the number of messages that one system call reads from a socket that
	// coalesces. Each one needs a buffer of trainSlotBytes, which no IP packet exceeds.
	trainBatch     = 4
	trainSlotBytes = 1 << 16
	// trainControlBytes is the room for the control messages of a train. The owner of a socket
	// may have asked for others, such as timestamps, which precede the size of the datagrams.
	trainControlBytes = 256
)

// coalescer decides when the kernel begins to deliver a train of datagrams as one message
// (UDP_GRO, since Linux 5.0). That needs large buffers, so it waits for the first burst.
//
// The option is never switched off. The kernel would keep the trains that it has queued,
// and no longer tell the size of their datagrams.
type coalescer struct {
	isWaiting bool // for a burst
	// The last datagrams, count in a row, had this source and size.
	source      netip.AddrPort
	size, count int
}

// isCoalescing reports whether UDP_GRO is set.
func isCoalescing(raw syscall.RawConn) bool {
	value, err := getOption(raw, unix.SOL_UDP, unix.UDP_GRO)
	return err == nil && value != 0
}

// observe notes a received datagram.
func (c *coalescer) observe(source netip.AddrPort, size int) {
	if !c.isWaiting || c.hasSeenBurst() {
		return
	}
	if source != c.source || size != c.size {
		c.source, c.size, c.count = source, size, 0
	}
	if size >= burstBytes {
		c.count++
	}
}

func (c *coalescer) hasSeenBurst() bool { return c.count >= burstDatagrams }

// begin sets UDP_GRO after the first burst. If it reports true, the caller must enlarge its
// buffers before it reads again.
func (c *coalescer) begin(fd uintptr) bool {
	if !c.isWaiting || !c.hasSeenBurst() {
		return false
	}
	c.isWaiting = false
	return unix.SetsockoptInt(int(fd), unix.SOL_UDP, unix.UDP_GRO, 1) == nil
}

// segmentSize returns the size of the datagrams in a message with these control messages, or 0
// if it is not a train.
func segmentSize(control []byte) int {
	value, _ := controlValue(control, unix.SOL_UDP, unix.UDP_GRO)
	return int(value)
}

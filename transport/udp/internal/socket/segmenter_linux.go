package socket

import (
	"encoding/binary"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// minSegments is the length of the shortest train. Shorter ones save little, and occur by
	// chance between members that only gossip.
	minSegments = 4
	// maxSegments and maxTrainBytes are the kernel's limits for a train. It must fit into one
	// IP packet, with all headers.
	maxSegments   = 64
	maxTrainBytes = 65_000
)

// segmentBytes is the size of the control message UDP_SEGMENT: a header and the size of a
// datagram, in 16 bits.
var segmentBytes = unix.CmsgSpace(2)

// segmenter combines datagrams into trains. A train is one message for the kernel, which
// passes its network stack once. The kernel or the interface then splits it into the same
// datagrams (UDP_SEGMENT). These have one source, one target and one size, but the last may be shorter.
type segmenter struct {
	isSupported bool
	// refused is the number of the next datagrams that were in a train that has failed.
	refused int
	control []byte // a control message for each train of a batch; allocated for the first train
}

// canSegment reports whether the kernel knows UDP_SEGMENT, as Linux does since 4.18. An older one
// would ignore the control message, and send a train as one datagram.
func canSegment(raw syscall.RawConn) bool {
	_, err := getOption(raw, unix.SOL_UDP, unix.UDP_SEGMENT)
	return err == nil
}

// length returns the number of datagrams in the message that begins with batch[first].
func (s *segmenter) length(batch []*Datagram, first int) int {
	if !s.isSupported || first < s.refused || len(batch)-first < minSegments {
		return 1
	}
	target, source, size := batch[first].Target, batch[first].Source, len(batch[first].Bytes)
	n, most := 1, min(len(batch)-first, maxSegments, maxTrainBytes/size)
	for n < most && len(batch[first+n-1].Bytes) == size {
		if next := batch[first+n]; next.Target != target || next.Source != source || len(next.Bytes) > size {
			break
		}
		n++
	}
	if n < minSegments {
		return 1
	}
	return n
}

// mark makes a message a train of datagrams of size bytes. first is the index of its first
// datagram in the batch.
func (s *segmenter) mark(message *unix.Msghdr, first, size int) {
	if s.control == nil {
		s.control = make([]byte, WriteBatch/minSegments*segmentBytes)
	}
	control := s.control[first/minSegments*segmentBytes:][:segmentBytes]
	header := (*unix.Cmsghdr)(unsafe.Pointer(&control[0]))
	header.Level, header.Type = unix.SOL_UDP, unix.UDP_SEGMENT
	header.SetLen(unix.CmsgLen(2))
	binary.NativeEndian.PutUint16(control[unix.CmsgLen(0):], uint16(size))
	message.Control = &control[0]
	message.SetControllen(len(control))
}

// advance notes that the next datagrams are sent, or that their error is reported.
func (s *segmenter) advance(datagrams int) { s.refused = max(s.refused-datagrams, 0) }

package socket

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/hearsay-gossip/hearsay/transport/internal/icmp"
	"github.com/hearsay-gossip/hearsay/transport/internal/mmsg"
	"github.com/hearsay-gossip/hearsay/transport/internal/sockaddr"
	"github.com/hearsay-gossip/hearsay/transport/internal/sockio"
)

const (
	// readBatch is the largest number of datagrams that one system call reads. The
	// socket needs a buffer of Options.MaxBytes for each. More than 8 save no
	// measurable time.
	readBatch = 8
	// quietBatch replaces readBatch while datagrams arrive one by one. The second
	// buffer stays empty, which shows that the socket has no more.
	quietBatch = 2
	// The socket returns to quietBatch after quietReads reads in a row that needed no
	// more, and not before quietTime has passed since its buffers grew.
	quietReads = 8
	quietTime  = time.Second
)

// singleMessage is the arguments and the result of sendto, for TryWrite.
type singleMessage struct {
	address       sockaddr.Raw
	addressLength uint32
	bytes         []byte
	errno         syscall.Errno
	window        *sockio.Window
	// call is the method send. A method value in each call would be an allocation.
	call func(fd uintptr)
}

// send makes the system call within RawConn.Control, which does not wait for the
// goroutine in RawConn.Write.
func (m *singleMessage) send(fd uintptr) {
	_, m.errno = m.window.Syscall6(unix.SYS_SENDTO, fd,
		uintptr(unsafe.Pointer(&m.bytes[0])), uintptr(len(m.bytes)), unix.MSG_DONTWAIT,
		uintptr(unsafe.Pointer(&m.address[0])), uintptr(m.addressLength))
}

// batchSocket sends and receives many datagrams per system call. It allocates
// only for the first burst in each direction, and for one after a
// quiet time.
type batchSocket struct {
	families
	raw    syscall.RawConn
	domain int // AF_INET or AF_INET6

	// onReadable and onWritable are stored for the same reason as singleMessage.call.
	onReadable, onWritable func(fd uintptr) (done bool)

	in           *mmsg.Batch
	maxBytes     int    // Options.MaxBytes
	buffer       []byte // slotBytes for each message
	control      []byte // controlBytes for each message
	slotBytes    int
	controlBytes int
	received     [readBatch]Received
	deliver      func(batch []Received)
	coalescer    coalescer
	overflow     overflow
	// smallReads counts the reads in a row for which quietBatch is enough, and grownAt
	// is when the buffers grew to readBatch.
	smallReads int
	grownAt    time.Time

	out       *mmsg.Batch
	segmenter segmenter
	sources   sourceControls
	single    singleMessage
	icmp      icmp.Queue
}

// New returns a Socket that uses conn. A *net.UDPConn is used in batches. With any
// other connection, the Socket calls only the methods of net.PacketConn, once for
// each datagram.
func New(conn net.PacketConn, options Options) (Socket, error) {
	system, ok := conn.(*net.UDPConn)
	if !ok {
		return NewSingle(conn, options), nil
	}
	raw, err := system.SyscallConn()
	if err != nil {
		return nil, err
	}
	window := new(sockio.Window)
	s := &batchSocket{raw: raw, domain: unix.AF_INET, maxBytes: options.MaxBytes, in: mmsg.New(readBatch, window), out: mmsg.New(0, window)}
	bound, _ := LocalAddress(conn)
	s.families = familiesOf(bound.Addr(), isDualStack(system))
	if s.v6 {
		s.domain = unix.AF_INET6
	}
	if err := s.setOptions(); err != nil {
		return nil, err
	}
	if isCoalescing(raw) {
		s.allocate(trainBatch, trainSlotBytes, trainControlBytes)
	} else {
		s.allocate(quietBatch, s.maxBytes+1, overflowBytes)
		s.coalescer.isWaiting = options.MayCoalesce
	}
	s.overflow.report = options.Lost
	s.onReadable, s.onWritable = s.receive, s.out.Send
	s.segmenter.isSupported = canSegment(raw)
	s.single.window, s.single.call = window, s.single.send
	return s, nil
}

// setOptions makes the kernel report ICMP errors and the number of discarded
// datagrams, and makes it never fragment a datagram.
//
// Emulators and sandboxes lack some of these options, and the socket works without each. So
// the only error is that of a closed socket.
func (s *batchSocket) setOptions() error {
	_ = icmp.Enable(s.raw, s.v4, s.v6)
	return s.raw.Control(func(fd uintptr) {
		set := func(level, option, value int) { _ = unix.SetsockoptInt(int(fd), level, option, value) }
		set(unix.SOL_SOCKET, unix.SO_RXQ_OVFL, 1)
		if s.v4 {
			set(unix.SOL_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_DO)
		}
		if s.v6 {
			set(unix.SOL_IPV6, unix.IPV6_MTU_DISCOVER, unix.IPV6_PMTUDISC_DO)
		}
	})
}

// Read implements Socket. It calls deliver from within RawConn.Read.
func (s *batchSocket) Read(deliver func(batch []Received)) error {
	s.deliver = deliver
	if err := s.raw.Read(s.onReadable); err != nil {
		return err
	}
	return s.in.Errno
}

// receive delivers all datagrams that the socket holds. It returns true to end
// RawConn.Read. It returns false to be called again when more have arrived.
//
// A batch that is not full has emptied the socket. receive then returns false
// without another system call, which would find nothing. A datagram that arrives
// in between is not missed: Go's poller is edge-triggered and remembers the event.
// It does so only within one call of RawConn.Read, so Read makes only one.
func (s *batchSocket) receive(fd uintptr) (done bool) {
	for {
		s.resetLengths()
		if !s.in.Receive(fd) {
			return false
		}
		if s.in.Errno != 0 {
			return true
		}
		s.deliverMessages()
		isEmpty := s.in.Transferred < s.in.Count
		if s.coalescer.begin(fd) {
			s.allocate(trainBatch, trainSlotBytes, trainControlBytes)
		} else if s.controlBytes != trainControlBytes {
			s.fitBuffers()
		}
		if isEmpty {
			return false
		}
	}
}

// fitBuffers changes between quietBatch and readBatch after a read, in a socket that does not coalesce.
func (s *batchSocket) fitBuffers() {
	switch {
	case s.in.Transferred >= quietBatch:
		s.smallReads = 0
		if s.in.Count == quietBatch {
			s.allocate(readBatch, s.slotBytes, s.controlBytes)
			s.grownAt = time.Now()
		}
	case s.in.Count == readBatch:
		s.smallReads++
		if s.smallReads%quietReads == 0 && time.Since(s.grownAt) >= quietTime {
			s.allocate(quietBatch, s.slotBytes, s.controlBytes)
		}
	}
}

// deliverMessages delivers the datagrams that the last system call has read.
func (s *batchSocket) deliverMessages() {
	batch := s.received[:0]
	for i := range s.in.Transferred {
		message := &s.in.Messages[i]
		source := s.in.Source(i)
		bytes := s.buffer[i*s.slotBytes:][:message.Bytes]
		control := s.control[i*s.controlBytes:][:message.Header.Controllen]
		if i == s.in.Transferred-1 {
			s.overflow.update(control)
		}
		s.coalescer.observe(source, len(bytes))
		size := cmp.Or(segmentSize(control), len(bytes))
		for isLast := false; !isLast; { // an empty message is a datagram, too
			if len(batch) == cap(batch) {
				s.deliver(batch)
				batch = batch[:0]
			}
			size = min(size, len(bytes))
			batch = append(batch, Received{Source: source, Bytes: bytes[:min(size, s.maxBytes+1)]})
			bytes = bytes[size:]
			isLast = len(bytes) == 0
		}
	}
	s.deliver(batch)
}

// allocate replaces the buffers for reading by room for a number of messages.
func (s *batchSocket) allocate(count, slotBytes, controlBytes int) {
	s.in.Count, s.slotBytes, s.controlBytes = count, slotBytes, controlBytes
	s.buffer, s.control = make([]byte, count*slotBytes), make([]byte, count*controlBytes)
	clear(s.in.Vectors)
	clear(s.received[:]) // they point into the previous buffer
	for i := range count {
		s.in.SetBuffers(i, s.buffer[i*slotBytes:][:slotBytes], s.control[i*controlBytes:][:controlBytes])
	}
}

// resetLengths prepares the headers for addresses and control messages. The kernel has
// overwritten their lengths in the last batch.
func (s *batchSocket) resetLengths() {
	for i := range s.in.Count {
		header := &s.in.Messages[i].Header
		header.Namelen = unix.SizeofSockaddrInet6
		header.SetControllen(s.controlBytes)
	}
}

// writeBatches lends Write its messages, so that a socket keeps no memory from a past burst.
var writeBatches = sync.Pool{New: func() any { return mmsg.New(WriteBatch, nil) }}

// Write implements Socket.
//
// A train can fail although its datagrams would not: with EIO over IPsec or on an
// interface without checksum offload, with EINVAL on a socket without checksums. So
// Write does not report the error of a train. Its datagrams are sent one by one in the
// next calls, and get their own errors. Later trains are tried again, because the
// cause may concern one route, and an attempt costs as much as two or three datagrams.
func (s *batchSocket) Write(batch []*Datagram) (sent int, err error) {
	batch = batch[:min(len(batch), WriteBatch)]
	lender := writeBatches.Get().(*mmsg.Batch)
	s.out.SwapMessages(lender)
	defer func() {
		s.out.SwapMessages(lender)
		writeBatches.Put(lender)
	}()
	s.prepare(batch)
	err = s.raw.Write(s.onWritable)
	clear(s.out.Vectors[:len(batch)]) // release the datagrams
	if err != nil {
		return 0, err
	}
	if s.out.Errno != 0 {
		if length := int(s.out.Messages[0].Header.Iovlen); length > 1 {
			s.segmenter.refused = length
			return 0, nil
		}
		s.segmenter.advance(1)
		return 0, s.out.Errno
	}
	for i := range s.out.Transferred {
		sent += int(s.out.Messages[i].Header.Iovlen)
	}
	s.segmenter.advance(sent)
	return sent, nil
}

// prepare fills s.out with a message for each train, and for each other datagram.
func (s *batchSocket) prepare(batch []*Datagram) {
	for i, d := range batch {
		s.out.Vectors[i].Base = &d.Bytes[0]
		s.out.Vectors[i].SetLen(len(d.Bytes))
	}
	s.out.Count = 0
	for first := 0; first < len(batch); s.out.Count++ {
		header, length := &s.out.Messages[s.out.Count].Header, s.segmenter.length(batch, first)
		s.out.SetTarget(s.out.Count, batch[first].Target, s.domain)
		header.Iov, header.Control, header.Controllen = &s.out.Vectors[first], nil, 0
		header.SetIovlen(length)
		if length > 1 {
			s.segmenter.mark(header, first, len(batch[first].Bytes))
		}
		if source := batch[first].Source; source.IsValid() {
			s.sources.mark(header, s.out.Count, source)
		}
		first += length
	}
}

// TryWrite implements Socket. It leaves three cases to Write:
//   - A datagram with a Source.
//   - An address with a zone, because the index of the interface may have to be
//     read from the system.
//   - An error. Write meets the error again if it concerns d. If it is the ICMP
//     error of an earlier datagram, the kernel's error queue wakes the reader.
func (s *batchSocket) TryWrite(d *Datagram) (sent bool) {
	if d.Source.IsValid() || d.Target.Addr().Zone() != "" {
		return false
	}
	s.single.addressLength = new(sockaddr.Zones).Format(&s.single.address, d.Target, s.domain)
	s.single.bytes = d.Bytes
	err := s.raw.Control(s.single.call)
	s.single.bytes = nil // release the datagram
	return err == nil && s.single.errno == 0
}

// ReadICMP implements Socket.
func (s *batchSocket) ReadICMP(unreachable func(target netip.AddrPort)) (total uint64) {
	return s.icmp.Read(s.raw, unreachable)
}

// isDualStack reports whether a socket that is bound to :: also sends to IPv4
// addresses.
func isDualStack(conn *net.UDPConn) bool {
	raw, err := conn.SyscallConn()
	if err != nil {
		return false
	}
	only, err := getOption(raw, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY)
	return err == nil && only == 0
}

func getOption(raw syscall.RawConn, level, option int) (value int, err error) {
	closed := raw.Control(func(fd uintptr) { value, err = unix.GetsockoptInt(int(fd), level, option) })
	return value, errors.Join(closed, err)
}

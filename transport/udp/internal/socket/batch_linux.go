package socket

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/hearsay-gossip/hearsay/transport/internal/icmp"
	"github.com/hearsay-gossip/hearsay/transport/internal/sockaddr"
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

// message is the kernel's struct mmsghdr. Go adds the same padding as C.
type message struct {
	header unix.Msghdr
	bytes  uint32 // transferred
}

// messages are the arguments and results of recvmmsg or sendmmsg. The kernel
// follows the pointers within headers. The other slices keep their targets alive.
type messages struct {
	headers   []message
	vectors   []unix.Iovec
	addresses []sockaddr.Raw
	zones     sockaddr.Zones

	count       int // to transfer
	transferred int
	errno       syscall.Errno
	// call makes the system call within RawConn.Read or RawConn.Write. It is
	// stored because a function literal in each call would be an allocation.
	call func(fd uintptr) (done bool)
}

func newMessages(size int) *messages {
	m := new(messages)
	m.resize(size)
	return m
}

// resize replaces the headers by a number of empty ones.
func (m *messages) resize(size int) {
	m.headers, m.vectors, m.addresses = make([]message, size), make([]unix.Iovec, size), make([]sockaddr.Raw, size)
	for i := range m.headers {
		header := &m.headers[i].header
		header.Name = &m.addresses[i][0]
		header.Namelen = unix.SizeofSockaddrInet6
		header.Iov = &m.vectors[i]
		header.SetIovlen(1)
	}
}

// transfer makes the system call with the given number. It reports false if the
// call would have to wait.
func (m *messages) transfer(number, fd uintptr) (done bool) {
	for {
		n, _, errno := syscall.Syscall6(number, fd,
			uintptr(unsafe.Pointer(&m.headers[0])), uintptr(m.count), unix.MSG_DONTWAIT, 0, 0)
		switch errno {
		case unix.EINTR:
			continue
		case unix.EAGAIN:
			return false
		}
		m.transferred, m.errno = int(n), errno
		return true
	}
}

// singleMessage is the arguments and the result of sendto, for TryWrite.
type singleMessage struct {
	address       sockaddr.Raw
	addressLength uint32
	bytes         []byte
	errno         syscall.Errno
	// call is the method send, stored for the same reason as messages.call.
	call func(fd uintptr)
}

// send makes the system call within RawConn.Control, which does not wait for the
// goroutine in RawConn.Write.
func (m *singleMessage) send(fd uintptr) {
	_, _, m.errno = syscall.Syscall6(unix.SYS_SENDTO, fd,
		uintptr(unsafe.Pointer(&m.bytes[0])), uintptr(len(m.bytes)), unix.MSG_DONTWAIT,
		uintptr(unsafe.Pointer(&m.address[0])), uintptr(m.addressLength))
}

// batchSocket sends and receives many datagrams per system call. It allocates
// only for the first burst in each direction, and for one that arrives after a
// quiet time.
type batchSocket struct {
	families
	raw    syscall.RawConn
	domain int // AF_INET or AF_INET6

	in           *messages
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

	out       *messages
	segmenter segmenter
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
	s := &batchSocket{raw: raw, domain: unix.AF_INET, maxBytes: options.MaxBytes, in: newMessages(readBatch), out: new(messages)}
	bound, _ := LocalAddress(conn)
	if s.families = familiesOf(bound.Addr(), isDualStack(system)); s.v6 {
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
	s.in.call = s.receive
	s.out.call = func(fd uintptr) bool { return s.out.transfer(unix.SYS_SENDMMSG, fd) }
	s.segmenter.isSupported = canSegment(raw)
	s.single.call = s.single.send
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
	if err := s.raw.Read(s.in.call); err != nil {
		return err
	}
	return s.in.errno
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
		if !s.in.transfer(unix.SYS_RECVMMSG, fd) {
			return false
		}
		if s.in.errno != 0 {
			return true
		}
		s.deliverMessages()
		isEmpty := s.in.transferred < s.in.count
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
	case s.in.transferred >= quietBatch:
		if s.smallReads = 0; s.in.count == quietBatch {
			s.allocate(readBatch, s.slotBytes, s.controlBytes)
			s.grownAt = time.Now()
		}
	case s.in.count == readBatch:
		if s.smallReads++; s.smallReads%quietReads == 0 && time.Since(s.grownAt) >= quietTime {
			s.allocate(quietBatch, s.slotBytes, s.controlBytes)
		}
	}
}

// deliverMessages delivers the datagrams that the last system call has read.
func (s *batchSocket) deliverMessages() {
	batch := s.received[:0]
	for i := range s.in.transferred {
		message := &s.in.headers[i]
		source := s.in.zones.Parse(&s.in.addresses[i])
		bytes := s.buffer[i*s.slotBytes:][:message.bytes]
		control := s.control[i*s.controlBytes:][:message.header.Controllen]
		if i == s.in.transferred-1 {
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
	s.in.count, s.slotBytes, s.controlBytes = count, slotBytes, controlBytes
	s.buffer, s.control = make([]byte, count*slotBytes), make([]byte, count*controlBytes)
	clear(s.in.vectors)
	clear(s.received[:]) // they point into the previous buffer
	for i := range count {
		s.in.vectors[i].Base = &s.buffer[i*slotBytes]
		s.in.vectors[i].SetLen(slotBytes)
		s.in.headers[i].header.Control = &s.control[i*controlBytes]
	}
}

// resetLengths prepares the headers for addresses and control messages. The kernel has
// overwritten their lengths in the last batch.
func (s *batchSocket) resetLengths() {
	for i := range s.in.count {
		header := &s.in.headers[i].header
		header.Namelen = unix.SizeofSockaddrInet6
		header.SetControllen(s.controlBytes)
	}
}

// Write implements Socket.
//
// A train can fail although its datagrams would not: with EIO over IPsec or on an
// interface without checksum offload, with EINVAL on a socket without checksums. So
// Write does not report the error of a train. Its datagrams are sent one by one in the
// next calls, and get their own errors. Later trains are tried again, because the
// cause may concern one route, and an attempt costs as much as two or three datagrams.
func (s *batchSocket) Write(batch []*Datagram) (sent int, err error) {
	batch = batch[:min(len(batch), WriteBatch)]
	s.prepare(batch)
	err = s.raw.Write(s.out.call)
	clear(s.out.vectors[:len(batch)]) // release the datagrams
	if err != nil {
		return 0, err
	}
	if s.out.errno != 0 {
		if length := int(s.out.headers[0].header.Iovlen); length > 1 {
			s.segmenter.refused = length
			return 0, nil
		}
		s.segmenter.advance(1)
		return 0, s.out.errno
	}
	for i := range s.out.transferred {
		sent += int(s.out.headers[i].header.Iovlen)
	}
	s.segmenter.advance(sent)
	return sent, nil
}

// prepare fills s.out with a message for each train, and for each other datagram.
func (s *batchSocket) prepare(batch []*Datagram) {
	if len(batch) > len(s.out.headers) {
		s.out.resize(min(2*len(batch), WriteBatch))
	}
	for i, d := range batch {
		s.out.vectors[i].Base = &d.Bytes[0]
		s.out.vectors[i].SetLen(len(d.Bytes))
	}
	s.out.count = 0
	for first := 0; first < len(batch); s.out.count++ {
		header, length := &s.out.headers[s.out.count].header, s.segmenter.length(batch, first)
		header.Namelen = s.out.zones.Format(&s.out.addresses[s.out.count], batch[first].Target, s.domain)
		header.Iov, header.Control, header.Controllen = &s.out.vectors[first], nil, 0
		header.SetIovlen(length)
		if length > 1 {
			s.segmenter.mark(header, first, len(batch[first].Bytes))
		}
		first += length
	}
}

// TryWrite implements Socket. It leaves two cases to Write:
//   - An address with a zone, because the index of the interface may have to be
//     read from the system.
//   - An error. Write meets the error again if it concerns d. If it is the ICMP
//     error of an earlier datagram, the kernel's error queue wakes the reader.
func (s *batchSocket) TryWrite(d *Datagram) (sent bool) {
	if d.Target.Addr().Zone() != "" {
		return false
	}
	s.single.addressLength = s.out.zones.Format(&s.single.address, d.Target, s.domain)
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

// getOption returns the value of an integer option of a socket.
func getOption(raw syscall.RawConn, level, option int) (value int, err error) {
	closed := raw.Control(func(fd uintptr) { value, err = unix.GetsockoptInt(int(fd), level, option) })
	return value, errors.Join(closed, err)
}

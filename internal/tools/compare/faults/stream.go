package main

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// The model of TCP has Linux's retransmission timeouts, which double at each loss, and no congestion control.
const (
	synTimeout        = time.Second
	minSegmentTimeout = 200 * time.Millisecond
	maxTransmissions  = 6
	maxSegmentSize    = 1448
	maxQueuedWrites   = 16
	// defaultReadTimeout ends reads without a deadline, because no goroutine may outlive a run.
	defaultReadTimeout = time.Minute
)

// dial opens a TCP connection. The kernel completes the handshake even if its process is stalled.
func (h *host) dial(to hostID, timeout time.Duration) (net.Conn, error) {
	h.awaitRunning()
	deadline := time.Now().Add(timeout)
	for wait := synTimeout; time.Now().Before(deadline); wait *= 2 {
		there := h.network.route(packet{h.id, to, tcpSYN, tcpHeaderSize})
		back := h.network.route(packet{to, h.id, tcpSegment, tcpHeaderSize})
		roundTrip := there.delay + back.delay
		if !there.isLost && !back.isLost && h.condition().hasProcess() && roundTrip < time.Until(deadline) {
			time.Sleep(roundTrip)
			return h.connect(h.network.host(to), there.delay)
		}
		time.Sleep(min(wait, time.Until(deadline)))
	}
	return nil, tcpError("dial", os.ErrDeadlineExceeded)
}

// connect ends a handshake, whose last packet takes delay to reach the server.
func (h *host) connect(server *host, delay time.Duration) (net.Conn, error) {
	if server.condition() != running {
		return nil, tcpError("dial", syscall.ECONNREFUSED)
	}
	near, far := newStream(h, server.id), newStream(server, h.id)
	go near.deliverTo(far)
	go far.deliverTo(near)
	time.AfterFunc(delay, func() {
		server.awaitRunning()
		select {
		case server.accepted <- far:
		case <-server.closed:
		}
	})
	return near, nil
}

func tcpError(operation string, cause error) error {
	return &net.OpError{Op: operation, Net: "tcp", Err: cause}
}

// stream is one end of a TCP connection, for use by one goroutine.
type stream struct {
	host         *host
	peer         hostID
	incoming     chan []byte
	outgoing     chan []byte // nil stands for the end of the stream
	unread       []byte
	readDeadline time.Time
	closeOnce    sync.Once
}

func newStream(h *host, peer hostID) *stream {
	return &stream{
		host:         h,
		peer:         peer,
		incoming:     make(chan []byte, maxQueuedWrites),
		outgoing:     make(chan []byte, maxQueuedWrites),
		readDeadline: time.Now().Add(defaultReadTimeout),
	}
}

// deliverTo passes the writes to the other end, in order.
func (s *stream) deliverTo(other *stream) {
	for {
		select {
		case data := <-s.outgoing:
			if !s.transmit(len(data)) {
				return
			}
			if data == nil {
				close(other.incoming)
				return
			}
			other.incoming <- data
		case <-s.host.closed:
			return
		}
	}
}

// transmit waits until all segments of a write have arrived. It reports false if the sender gives up.
func (s *stream) transmit(size int) bool {
	segment := packet{s.host.id, s.peer, tcpSegment, min(size, maxSegmentSize) + tcpHeaderSize}
	missing := size/maxSegmentSize + 1
	s.host.network.sentBytes.Add(int64(size + missing*tcpHeaderSize))
	for attempt := range maxTransmissions {
		var last fate
		for range missing {
			last = s.host.network.route(segment)
			if !last.isLost {
				missing--
			}
		}
		if missing == 0 {
			time.Sleep(last.delay)
			return true
		}
		time.Sleep((minSegmentTimeout + 2*last.delay) << attempt)
	}
	return false
}

func (s *stream) Read(buffer []byte) (int, error) {
	if len(s.unread) == 0 {
		select {
		case data, isOpen := <-s.incoming:
			s.host.awaitRunning()
			if !isOpen {
				return 0, io.EOF
			}
			s.unread = data
		case <-time.After(time.Until(s.readDeadline)):
			return 0, tcpError("read", os.ErrDeadlineExceeded)
		}
	}
	n := copy(buffer, s.unread)
	s.unread = s.unread[n:]
	return n, nil
}

func (s *stream) Write(data []byte) (int, error) {
	s.host.awaitRunning()
	if len(data) > 0 {
		s.outgoing <- bytes.Clone(data)
	}
	return len(data), nil
}

func (s *stream) Close() error {
	s.closeOnce.Do(func() { s.outgoing <- nil })
	return nil
}

func (s *stream) SetReadDeadline(t time.Time) error {
	s.readDeadline = t
	return nil
}

func (s *stream) SetDeadline(t time.Time) error    { return s.SetReadDeadline(t) }
func (s *stream) SetWriteDeadline(time.Time) error { return nil }
func (s *stream) LocalAddr() net.Addr              { return net.TCPAddrFromAddrPort(s.host.id.address()) }
func (s *stream) RemoteAddr() net.Addr             { return net.TCPAddrFromAddrPort(s.peer.address()) }

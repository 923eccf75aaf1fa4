package tcp

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
	"github.com/hearsay-gossip/hearsay/transport/internal/sockio"
)

// receiptDelay is the time for which a receipt waits for another frame that makes it unnecessary.
const receiptDelay = 30 * time.Millisecond

// recordBytes is the most that a record of TLS holds. A frame up to that size takes one write.
const recordBytes = 16 << 10

// errGoodbye ends a socket that one of its nodes has closed on purpose.
var errGoodbye = errors.New("closed on purpose")

// socket is one TCP connection that carries frames.
type socket struct {
	raw    rawConn
	remote netip.AddrPort
	// stream is raw, or TLS on top of it.
	stream io.ReadWriter
	frames frameReader
	// open ends with the socket, and has the cause. end is safe for concurrent use, and does not block.
	open context.Context
	end  context.CancelCauseFunc

	// turn has a value while a frame is being written, and until the handshake is complete.
	turn chan struct{}
	// owesReceipt is set from the arrival of an envelope until the next write.
	owesReceipt, isReceiptTimerSet atomic.Bool
	receiptTimer                   *time.Timer
	isLeaving                      atomic.Bool // a close request was sent
}

// newSocket returns a socket that ends with parent at the latest.
func newSocket(parent context.Context, conn net.Conn, window *sockio.Window) *socket {
	source, tryWrite := window.Wrap(conn)
	s := &socket{
		raw:    rawConn{Conn: conn, source: source, tryWrite: tryWrite, writing: make(chan struct{}, 1)},
		remote: addrPort(conn.RemoteAddr()), turn: make(chan struct{}, 1),
	}
	s.turn <- struct{}{}
	open, cancel := context.WithCancelCause(parent)
	s.open, s.end = open, func(cause error) {
		cancel(cause)
		_ = conn.Close() // fails only the second time
	}
	context.AfterFunc(open, func() { s.end(nil) })
	return s
}

func (s *socket) setStream(stream io.ReadWriter) { s.stream, s.frames = stream, newFrameReader(stream) }

func (s *socket) err() error {
	if s.open.Err() == nil {
		return nil
	}
	return context.Cause(s.open)
}

// sendHello lets other frames follow. If it fails, so does the next read, which may also tell why.
func (s *socket) sendHello(h hello) {
	_, _ = s.stream.Write(h.appendTo(nil))
	<-s.turn
}

// send writes a frame. An error ends the socket.
func (s *socket) send(kind frameKind, payload []byte) error {
	s.turn <- struct{}{}
	return s.sendInTurn(kind, payload)
}

func (s *socket) sendInTurn(kind frameKind, payload []byte) error {
	defer func() { <-s.turn }()
	s.owesReceipt.Store(false)
	err := s.write(kind, payload)
	if err != nil {
		s.end(err)
	}
	return err
}

func (s *socket) write(kind frameKind, payload []byte) error {
	head := payload[:min(len(payload), recordBytes-headerBytes)]
	buffer := mesh.NewPayload(headerBytes + len(head))
	defer mesh.FreePayload(buffer)
	*buffer = append(appendHeader(*buffer, kind, len(payload)), head...)
	if len(head) == len(payload) {
		_, err := s.stream.Write(*buffer)
		return err
	}
	s.raw.hold(len(payload))
	_, err := s.stream.Write(*buffer)
	if err == nil {
		_, err = s.stream.Write(payload[len(head):])
	}
	return cmp.Or(err, s.raw.flush())
}

// requestClose asks the peer to close. If this node did, a late frame from the peer would make the kernel discard
// what has not left yet.
func (s *socket) requestClose() error {
	s.isLeaving.Store(true)
	return s.send(frameCloseRequest, nil)
}

// oweReceipt makes sure that the peer hears something soon. Only the reading goroutine calls it.
func (s *socket) oweReceipt() {
	s.owesReceipt.Store(true)
	switch {
	case s.isReceiptTimerSet.Swap(true):
	case s.receiptTimer == nil:
		s.receiptTimer = time.AfterFunc(receiptDelay, s.sendReceipt)
	default:
		s.receiptTimer.Reset(receiptDelay)
	}
}

func (s *socket) sendReceipt() {
	s.turn <- struct{}{}
	s.isReceiptTimerSet.Store(false)
	if s.owesReceipt.Load() {
		_ = s.sendInTurn(frameReceipt, nil) // the reader learns of an error
	} else {
		<-s.turn
	}
}

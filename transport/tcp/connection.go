package tcp

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
)

// maxFirstRoundTrip limits the round trip that is taken from a handshake, which is slow whenever a node is busy.
const maxFirstRoundTrip = 200 * time.Millisecond

// connection implements mesh.Conn. It has a main socket, and adds one for large calls when they begin.
type connection struct {
	network *network
	inMesh  *mesh.Connection
	main    *socket
	bulk    bulkSockets

	identity string
	// peerSession is the peer's number for the connection.
	peerSession uint64
	roundTrip   time.Duration

	// The lock of dialBacks guards these.
	isDialledBack   bool
	failedDialBacks int
}

// newSession returns a number that no other connection has, not even one of an earlier process. It is no secret.
func newSession() uint64 {
	var random [8]byte
	_, _ = rand.Read(random[:]) // never fails
	return binary.BigEndian.Uint64(random[:])
}

func (n *network) newConnection(s *socket, h mesh.Handshake, peer hello, roundTrip time.Duration) *connection {
	c := &connection{network: n, main: s, identity: h.Identity, peerSession: peer.Session, roundTrip: min(roundTrip, maxFirstRoundTrip)}
	c.inMesh = n.NewConnection(c, h)
	return c
}

// addSession lets the peer add bulk sockets to c, for as long as it lasts.
func (n *network) addSession(session uint64, c *connection) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sessions[session] = c
	context.AfterFunc(c.main.open, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.sessions, session)
	})
}

// Receive implements mesh.Conn.
func (c *connection) Receive() error { return c.receive(c.main, c.network.config.IdleTimeout) }

// SendDatagram implements mesh.Conn.
func (c *connection) SendDatagram(d mesh.Datagram) error {
	return c.main.send(kindOf(d), d.Payload)
}

func kindOf(d mesh.Datagram) frameKind {
	if d.IsAnswer {
		return frameAnswer
	}
	return frameEnvelope
}

// SendStream implements mesh.Conn.
func (c *connection) SendStream(payload []byte, isCall bool) error {
	if isCall {
		if s := c.bulkSocketFor(len(payload)); s != nil {
			return s.sendWatched(payload)
		}
	}
	return c.main.send(frameEnvelope, payload)
}

// SendEndMarker implements mesh.Conn.
func (c *connection) SendEndMarker() error { return c.main.send(frameEndMarker, nil) }

// SendCloseRequest implements mesh.Conn. The bulk socket comes first, because it ends with the main one.
func (c *connection) SendCloseRequest() error {
	if s := c.bulk.current(); s != nil && s.requestClose() == nil {
		<-s.open.Done()
	}
	return c.main.requestClose()
}

// Activity implements mesh.Conn.
func (c *connection) Activity() mesh.Activity {
	return mesh.Activity{Heard: c.main.raw.heard.Load(), SmoothedRTT: c.roundTrip}
}

// Err implements mesh.Conn.
func (c *connection) Err() error { return c.main.err() }

// Close implements mesh.Conn.
func (c *connection) Close(reason mesh.Reason) { c.main.end(fmt.Errorf("%w: %v", errGoodbye, reason)) }

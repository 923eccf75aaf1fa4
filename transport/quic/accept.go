package quic

import (
	"context"
	"errors"
	"net"
	"time"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic/identity"
)

// needsProof implements quicgo.Transport.VerifySourceAddress.
func (m *mesh) needsProof(net.Addr) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.incoming.needsProof(time.Now())
}

// handshakeKey is the context key of a connection's *handshake.
type handshakeKey struct{}

var errTooManyHandshakes = errors.New("too many handshakes in progress")

// trackHandshake implements quicgo.Transport.ConnContext. It refuses an incoming handshake
// for which there is no place. It also counts and reports refusals during the handshake,
// which quic-go does not report.
func (m *mesh) trackHandshake(ctx context.Context, client *quicgo.ClientInfo) (context.Context, error) {
	address, now := addrPort(client.RemoteAddr), time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	isMember := m.peers[address] != nil
	if !isMember {
		isMember, _ = m.formerPeers.Has(address, now)
	}
	h, displaced := m.incoming.add(address.Addr(), client.AddrVerified, isMember, now)
	if h == nil {
		m.inbox.CountDrop(transport.DropRateLimited)
		return nil, errTooManyHandshakes
	}
	if displaced != nil {
		m.inbox.CountDrop(transport.DropRateLimited)
		m.spawn(func() { _ = displaced.conn.CloseWithError(codeBusy, "too many handshakes") })
	}
	context.AfterFunc(ctx, func() {
		m.removeHandshake(h)
		closed, ok := errors.AsType[*quicgo.TransportError](context.Cause(ctx))
		if !ok || !closed.ErrorCode.IsCryptoError() {
			return // not a refusal
		}
		m.reportRefusal(address, closed)
		if closed.Remote || closed.ErrorCode == alertNoProtocol || errors.Is(closed, identity.ErrOtherCluster) {
			return // refused by the peer, or counted by selectTLSConfig
		}
		m.inbox.CountDrop(transport.DropUnauthenticated)
	})
	return context.WithValue(ctx, handshakeKey{}, h), nil
}

// alertNoProtocol is the QUIC error code of the TLS alert no_application_protocol.
const alertNoProtocol quicgo.TransportErrorCode = 0x100 + 120

func (m *mesh) removeHandshake(h *handshake) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.incoming.remove(h)
}

// accept accepts connections until the listener is closed. quic-go also closes it when the
// socket fails permanently, and the node can then neither send nor receive. accept receives a connection when
// the ClientHello is complete, so that the handshake can be ended for another one. It must
// not block, because quic-go queues 32 connections and refuses further ones.
func (m *mesh) accept() {
	for {
		conn, err := m.listener.Accept(context.Background())
		if err != nil {
			if !m.isClosing.Load() {
				m.inbox.End(err)
			}
			return
		}
		h := conn.Context().Value(handshakeKey{}).(*handshake)
		m.mu.Lock()
		h.conn = conn
		m.mu.Unlock()
		m.goroutines.Go(func() { m.finishHandshake(conn, h) })
	}
}

// finishHandshake waits for the end of an incoming handshake and attaches the connection.
func (m *mesh) finishHandshake(conn *quicgo.Conn, h *handshake) {
	select {
	case <-conn.HandshakeComplete():
	case <-conn.Context().Done():
		return
	}
	m.removeHandshake(h)
	c, err := newConnection(conn, addrPort(conn.RemoteAddr()), false, m.local.Cluster)
	m.mu.Lock()
	refused := err != nil || m.isClosed.Load()
	if !refused {
		m.attach(c, c.establishedAt)
	}
	m.mu.Unlock()
	if refused {
		_ = conn.CloseWithError(codeIdentity, "not accepted")
	}
}

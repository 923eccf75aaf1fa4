package quic

import (
	"context"
	"errors"
	"net"
	"time"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/certs"
	"github.com/hearsay-gossip/hearsay/transport/internal/handshakes"
	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
	"github.com/hearsay-gossip/hearsay/transport/quic/identity"
)

// needsProof implements quicgo.Transport.VerifySourceAddress.
func (n *network) needsProof(net.Addr) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.incoming.NeedsProof(time.Now())
}

// handshakeKey is the context key of a connection's *handshakes.Handshake.
type handshakeKey struct{}

var errTooManyHandshakes = errors.New("too many handshakes in progress")

// trackHandshake implements quicgo.Transport.ConnContext. It refuses an incoming handshake
// for which there is no place. It also counts and reports refusals during the handshake,
// which quic-go does not report.
func (n *network) trackHandshake(ctx context.Context, client *quicgo.ClientInfo) (context.Context, error) {
	address, now := addrPort(client.RemoteAddr), time.Now()
	isMember := n.Knows(address)
	n.mu.Lock()
	defer n.mu.Unlock()
	h, displaced := n.incoming.Add(address.Addr(), client.AddrVerified, isMember, now)
	if h == nil {
		n.inbox.CountDrop(transport.DropRateLimited)
		return nil, errTooManyHandshakes
	}
	if displaced != nil {
		n.inbox.CountDrop(transport.DropRateLimited)
		displaced.End()
	}
	context.AfterFunc(ctx, func() {
		n.removeHandshake(h)
		closed, ok := errors.AsType[*quicgo.TransportError](context.Cause(ctx))
		if !ok || !closed.ErrorCode.IsCryptoError() {
			return // not a refusal
		}
		n.ReportRefusal(address, closed)
		if closed.Remote || closed.ErrorCode == alertNoProtocol || errors.Is(closed, identity.ErrOtherCluster) {
			return // refused by the peer, or counted by certs.Store.Server
		}
		if errors.Is(closed, certs.ErrRevoked) {
			n.inbox.CountDrop(transport.DropFiltered)
			return
		}
		n.inbox.CountDrop(transport.DropUnauthenticated)
	})
	return context.WithValue(ctx, handshakeKey{}, h), nil
}

// alertNoProtocol is the QUIC error code of the TLS alert no_application_protocol.
const alertNoProtocol quicgo.TransportErrorCode = 0x100 + 120

func (n *network) removeHandshake(h *handshakes.Handshake) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.incoming.Remove(h)
}

// accept accepts connections until the listener is closed. quic-go also closes it when the
// socket fails permanently, and the node can then neither send nor receive. accept receives a connection when
// the ClientHello is complete, so that the handshake can be ended for another one. It must
// not block, because quic-go queues 32 connections and refuses further ones.
func (n *network) accept() error {
	for {
		conn, err := n.listener.Accept(context.Background())
		if err != nil {
			return err
		}
		h := conn.Context().Value(handshakeKey{}).(*handshakes.Handshake)
		n.mu.Lock()
		h.End = func() { n.Go(func() { closeFor(conn, mesh.ReasonBusy) }) }
		n.mu.Unlock()
		n.Go(func() { n.finishHandshake(conn, h) })
	}
}

// finishHandshake waits for the end of an incoming handshake and attaches the connection.
func (n *network) finishHandshake(conn *quicgo.Conn, h *handshakes.Handshake) {
	select {
	case <-conn.HandshakeComplete():
	case <-conn.Context().Done():
		return
	}
	n.removeHandshake(h)
	if c, err := n.newConnection(conn, mesh.Handshake{Address: addrPort(conn.RemoteAddr())}); err == nil {
		n.Accept(c)
	}
}

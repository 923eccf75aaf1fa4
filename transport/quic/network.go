package quic

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/internal/system/oserror"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/certs"
	"github.com/hearsay-gossip/hearsay/transport/internal/handshakes"
	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
	"github.com/hearsay-gossip/hearsay/transport/internal/mismatch"
)

// network is the open transport: a mesh of QUIC connections on one socket.
type network struct {
	*mesh.Mesh
	config Config
	local  transport.LocalNode
	inbox  *transport.Inbox
	// mismatches logs peers whose configuration differs.
	mismatches *mismatch.Log

	certificates  *certs.Store
	socket        net.PacketConn
	quicTransport *quicgo.Transport
	listener      *quicgo.EarlyListener
	quicConfig    *quicgo.Config
	budget        *budget

	mu       sync.Mutex
	incoming *handshakes.Table
}

// wantTrains asks the socket for trains. Config.Conn keeps its options, because its owner may pass it to a process that does not
// expect trains.
func (n *network) wantTrains() {
	if s, ok := n.socket.(*systemSocket); ok && n.config.Conn == nil {
		s.batches.isWanted.Store(true)
	}
}

// Dial implements mesh.Network.
func (n *network) Dial(ctx context.Context, address netip.AddrPort) (*mesh.Connection, error) {
	began := time.Now()
	conn, err := n.quicTransport.Dial(ctx, net.UDPAddrFromAddrPort(address), n.certificates.Client(), n.connectionConfig())
	if err != nil {
		return nil, err
	}
	return n.newConnection(conn, mesh.Handshake{Address: address, IsOutgoing: true, PathTime: n.pathTime(time.Since(began))})
}

// quickDial is a duration that needs no explanation, so that most dials look at no other connection.
const quickDial = 100 * time.Millisecond

// pathTime returns how much of the duration of a dial the distance can explain. The dial itself does not tell, because a busy
// peer prolongs its round trips too. So older connections do. There are two round trips if the peer asks for a proof of the address.
func (n *network) pathTime(took time.Duration) time.Duration {
	if took < quickDial {
		return 0
	}
	return min(took, 2*n.LongestSteadyRTT())
}

// handleRefused handles a packet that the system refused to send.
func (n *network) handleRefused(address netip.AddrPort, err error) {
	if errors.Is(err, errSourceGone) {
		n.MarkSilent(address) // the peer answers to the old address
		return
	}
	if oserror.Is(err, syscall.EMSGSIZE) && n.Knows(address) {
		n.mismatches.Report(tooLarge, address, err)
	}
	n.HandleRefused(address, hasNoRoute(err))
}

// Shutdown implements mesh.Network.
func (n *network) Shutdown() error {
	defer n.mismatches.Close()
	return errors.Join(n.listener.Close(), n.quicTransport.Close(), n.socket.Close())
}

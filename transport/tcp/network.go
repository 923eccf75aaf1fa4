package tcp

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/bind"
	"github.com/hearsay-gossip/hearsay/transport/internal/certs"
	"github.com/hearsay-gossip/hearsay/transport/internal/handshakes"
	"github.com/hearsay-gossip/hearsay/transport/internal/known"
	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
	"github.com/hearsay-gossip/hearsay/transport/internal/mismatch"
	"github.com/hearsay-gossip/hearsay/transport/internal/sockio"
)

const (
	// maxEnvelopeBytes fits the largest call with its header.
	maxEnvelopeBytes = 272 << 10
	// frameMemory bounds the partly received frames of all peers.
	frameMemory = 64 << 20
	// queueEnvelopes and queueBytes bound what waits for a peer, besides large envelopes on their way.
	queueEnvelopes, queueBytes = 256, 512 << 10
	// streamQueueBytes fits what calls keep in flight to one peer.
	streamQueueBytes = 5 << 20
	// silenceLimit is far above receiptDelay, and lets the kernel retransmit twice.
	silenceLimit = 900 * time.Millisecond
)

// network is the open transport: a mesh of TCP connections.
type network struct {
	*mesh.Mesh
	config     Config
	local      transport.LocalNode
	inbox      *transport.Inbox
	mismatches *mismatch.Log
	// filtered is Info.LastFiltered.
	filtered mismatch.Filtered
	// certificates is nil for plaintext.
	certificates *certs.Store
	listener     net.Listener
	bound        netip.AddrPort
	memory       *mesh.Memory
	rawIO        sockio.Window
	// bulkDials has a value for each bulk socket that is being dialled.
	bulkDials chan struct{}
	dialBacks dialBacks
	// running ends with Shutdown, and closes all sockets.
	running context.Context
	stop    context.CancelFunc

	mu       sync.Mutex
	incoming *handshakes.Table
	// memberHosts are the hosts, with port 0, from which handshakes have succeeded.
	memberHosts known.Addresses
	// sessions has the connections by the number with which the peer adds a bulk socket.
	sessions map[uint64]*connection
	// reachedAt is the last advertised address at which a peer has dialled this node.
	reachedAt netip.AddrPort
}

var _ transport.Opener = Config{}

// Open implements transport.Opener. An error contains all problems of c and local, or a *CertificateError,
// or the system's error about the socket, such as syscall.EADDRINUSE.
func (c Config) Open(local transport.LocalNode) (transport.Transport, error) {
	if err := errors.Join(c.Validate(), local.Validate()); err != nil {
		return nil, setting.OfTransport(NetworkName, err)
	}
	local.Logger = cmp.Or(local.Logger, slog.New(slog.DiscardHandler)).With("transport", NetworkName)
	n, err := open(c.withDefaults(), local.WithDefaults())
	if err != nil {
		return nil, setting.OfTransport(NetworkName, err)
	}
	return n, nil
}

func open(c Config, local transport.LocalNode) (n *network, err error) {
	dials := shareOfFiles(32, mesh.DefaultMaxDialsInFlight)
	n = &network{
		config: c, local: local, listener: c.Listener, mismatches: mismatch.NewLog(local.Logger),
		memory:    mesh.NewMemory(frameMemory),
		bulkDials: make(chan struct{}, dials),
		incoming:  handshakes.NewTable(mesh.DefaultHandshakeRate, shareOfFiles(12, handshakes.StrangerPlaces), time.Now()),
		sessions:  make(map[uint64]*connection),
	}
	if !c.Insecure {
		if n.certificates, err = certs.Open(c.certificates(), local, local.Logger); err != nil {
			return nil, err
		}
	}
	n.inbox, err = transport.NewInbox(transport.InboxConfig{Slots: c.InboxSlots, MaxEnvelopeBytes: maxEnvelopeBytes, OnReady: local.OnReady})
	if err != nil {
		return nil, err
	}
	if n.listener == nil {
		if n.listener, err = bind.TCP(c.Listen); lacksFiles(err) {
			return nil, setting.Errorf("{Listen} = %v: %w: %s", c.Listen, err, raiseFileLimit)
		} else if err != nil {
			return nil, bind.Explain(c.Listen, err)
		}
	}
	n.bound = addrPort(n.listener.Addr())
	if c.Insecure && !n.bound.Addr().IsLoopback() {
		local.Logger.Warn("tcp transport accepts plaintext: anyone who can reach the port can act as a member")
	}
	n.running, n.stop = context.WithCancel(context.Background())
	n.Mesh = mesh.New(mesh.Config{
		Network: NetworkName, LocalAddr: n.bound, Filter: c.Filter, Certificates: n.certificates,
		IsReliable: true, SilenceLimit: silenceLimit,
		MaxDatagramBytes: mesh.DefaultMaxDatagramBytes, MaxEnvelopeBytes: maxEnvelopeBytes, StreamQueueBytes: streamQueueBytes,
		QueueEnvelopes: queueEnvelopes, QueueBytes: queueBytes, QueueExpiry: mesh.DefaultQueueExpiry,
		MaxConnections: c.MaxConnections, MaxDialsInFlight: dials,
		DialTimeout: c.DialTimeout, BackoffMin: mesh.DefaultBackoffMin, BackoffMax: mesh.DefaultBackoffMax,
	}, local, n.inbox, n)
	n.Start(n.accept)
	return n, nil
}

// Info implements transport.Transport.
func (n *network) Info() transport.Info {
	info := n.Mesh.Info()
	info.LastFiltered = n.filtered.Last(time.Now())
	return info
}

// Shutdown implements mesh.Network.
func (n *network) Shutdown() error {
	defer n.mismatches.Close()
	n.stop()
	return n.listener.Close()
}

// sleep waits for a time, and reports false if the transport closes meanwhile.
func (n *network) sleep(duration time.Duration) bool {
	select {
	case <-time.After(duration):
		return true
	case <-n.running.Done():
		return false
	}
}

// addrPort converts the address of a socket, without the IPv6 mapping of IPv4. It is invalid for other kinds than TCP.
func addrPort(address net.Addr) netip.AddrPort {
	tcp, _ := address.(*net.TCPAddr)
	at := tcp.AddrPort()
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
}

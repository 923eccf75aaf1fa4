package main

import (
	"context"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

const eventBuffer = 1024

// hearsayLibrary is hearsay with its settings. Zero values are the defaults.
type hearsayLibrary struct {
	pauseTolerance time.Duration
	logs           bool
}

func (hearsayLibrary) name() string { return "hearsay" }

func (l hearsayLibrary) config(name string, h *host) hearsay.Config {
	return hearsay.Config{
		Logger:         slog.New(slog.DiscardHandler),
		NodeID:         name,
		Cluster:        "c",
		Transport:      &hearsayTransport{host: h},
		PauseTolerance: l.pauseTolerance,
	}
}

func (l hearsayLibrary) start(c *cluster, h *host) (member, error) {
	config := l.config(c.nameOf(h.id), h)
	if h.id != seed {
		config.Seeds = []string{seed.address().String()}
	}
	if l.logs {
		config.Logger = slog.New(slog.NewTextHandler(os.Stderr, nil))
	}
	node, err := hearsay.Start(context.Background(), config)
	if err != nil {
		return nil, err
	}
	go func() {
		for event := range node.Events(context.Background(), eventBuffer) {
			if update, ok := event.(hearsay.TopologyUpdated); ok {
				for _, m := range update.Changed {
					c.record(h.id, m.ID, m.Status.Live(), m.Available())
				}
			}
		}
	}()
	return hearsayMember{node}, nil
}

type hearsayMember struct{ node *hearsay.Node }

func (m hearsayMember) leave() { _ = m.node.Leave(context.Background()) }
func (m hearsayMember) stop()  { _ = m.node.Close() }

// hearsayTransport is hearsay's own UDP transport. It adds pauses, and the notices of closed ports that a real
// socket gives on Linux.
type hearsayTransport struct {
	transport.Transport
	host *host
}

func (t *hearsayTransport) Open(local transport.LocalNode) (transport.Transport, error) {
	inner, err := udp.Config{Conn: socket{host: t.host}, Insecure: true}.Open(local)
	if err != nil {
		return nil, err
	}
	t.Transport = inner
	go func() {
		for {
			select {
			case <-inner.Ready():
				t.host.wake()
			case <-t.host.closed:
				return
			}
		}
	}()
	return t, nil
}

func (t *hearsayTransport) Ready() <-chan struct{} { return t.host.wakeups }

// Poll holds the node's loop during a pause, which also stops its timers.
func (t *hearsayTransport) Poll(dst []transport.Inbound) (int, error) {
	if t.host.isPaused() {
		t.host.awaitRunning()
		t.host.wake()
		return 0, nil
	}
	n, err := t.Transport.Poll(dst)
	for ; err == nil && n < len(dst) && len(t.host.closedPorts) > 0; n++ {
		peer := <-t.host.closedPorts
		dst[n] = transport.Inbound{Source: peer.address(), Network: "udp", Notice: transport.NoticeUnreachable}
	}
	return n, err
}

// socket is the UDP socket of a host.
type socket struct {
	net.PacketConn // nil, because the transport sets no deadlines
	host           *host
}

func (s socket) ReadFrom(buffer []byte) (int, net.Addr, error) {
	d, ok := s.host.receive()
	if !ok {
		return 0, nil, net.ErrClosed
	}
	return copy(buffer, d.data), net.UDPAddrFromAddrPort(d.from.address()), nil
}

func (s socket) WriteTo(data []byte, to net.Addr) (int, error) {
	s.host.send(hostAt(to.(*net.UDPAddr).AddrPort()), data)
	return len(data), nil
}

func (s socket) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(s.host.id.address()) }

func (s socket) Close() error {
	s.host.closeSockets()
	return nil
}

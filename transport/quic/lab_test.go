package quic_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
)

// lab opens the nodes of one test, with certificates of its authority.
type lab struct {
	*authority
	network *memnet.Network // nil for the sockets of the kernel
}

// maxTestTime bounds the virtual time of a test. It is less than the timeouts of 30 s that end a
// half-open handshake or a superseded connection, so that no test passes by waiting for them.
const maxTestTime = 20 * time.Second

// inMemory runs a test in virtual time, on sockets in memory.
func inMemory(t *testing.T, test func(t *testing.T, l *lab)) {
	testenv.Virtual(t, func(t *testing.T) {
		began := time.Now()
		test(t, &lab{newAuthority(t, "prod"), new(memnet.Network)})
		if took := time.Since(began); took > maxTestTime {
			t.Errorf("the test took %v of virtual time, want at most %v", took, maxTestTime)
		}
	})
}

// onKernel returns a lab with the sockets of the kernel.
func onKernel(tb testing.TB) *lab { return &lab{authority: newAuthority(tb, "prod")} }

// with returns a lab with the same network and another authority.
func (l *lab) with(other *authority) *lab { return &lab{other, l.network} }

// open opens a node. The function change may be nil or modify the configuration. On the sockets of
// the kernel, the node has the longest timeouts, because the machine may stall.
func (l *lab) open(id string, change func(*quic.Config)) *node {
	l.tb.Helper()
	config := l.config(id)
	if l.network == nil {
		patient(&config)
	}
	if change != nil {
		change(&config)
	}
	return l.openWith(config, transport.LocalNode{NodeID: id, Cluster: l.ca.Cluster})
}

// patient sets the longest timeouts.
func patient(c *quic.Config) {
	c.DialTimeout, c.QueueExpiry, c.StreamTimeout = bounds.MaxDialTimeout, bounds.MaxQUICQueueExpiry, bounds.MaxQUICStreamTimeout
}

// openWith opens a node until the end of the test. In memory, a socket of the network replaces
// Config.Listen.
func (l *lab) openWith(config quic.Config, local transport.LocalNode) *node {
	l.tb.Helper()
	if l.network != nil && config.Conn == nil {
		config.Listen, config.Conn = netip.AddrPort{}, l.socketAt(config.Listen)
	}
	opened, err := config.Open(local)
	if err != nil {
		l.tb.Fatal(err)
	}
	n := &node{Transport: opened, tb: l.tb, id: local.NodeID, isPatient: l.network == nil}
	l.tb.Cleanup(func() {
		if err := n.Close(); err != nil {
			l.tb.Errorf("Close of %s: %v", n.id, err)
		}
	})
	return n
}

// socketAt opens a socket in memory until the end of the test.
func (l *lab) socketAt(at netip.AddrPort) *memnet.PacketConn {
	l.tb.Helper()
	conn, err := l.network.ListenPacket(at)
	if err != nil {
		l.tb.Fatal(err)
	}
	l.tb.Cleanup(func() { _ = conn.Close() })
	return conn
}

// socket opens a socket in memory on the loopback address.
func (l *lab) socket() *memnet.PacketConn { return l.socketAt(netip.AddrPortFrom(loopback, 0)) }

// silentAddress returns an address in memory that never answers.
func (l *lab) silentAddress() netip.AddrPort { return l.socket().AddrPort() }

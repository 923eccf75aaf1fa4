package tcp

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/bind"
	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
)

var loopback = netip.MustParseAddr("127.0.0.1")

// lab opens transports with one authority, in memory or, without a memnet, on the kernel's loopback.
type lab struct {
	testing.TB
	memnet     *memnet.Network
	ca         *devca.Authority
	isInsecure bool
}

func inMemory(t *testing.T, test func(*testing.T, *lab)) {
	testenv.Virtual(t, func(t *testing.T) { test(t, &lab{TB: t, memnet: new(memnet.Network), ca: newAuthority(t)}) })
}

func newAuthority(t testing.TB) *devca.Authority {
	ca, err := devca.New(transporttest.Cluster, devca.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

func (l *lab) check(err error) {
	if l.Helper(); err != nil {
		l.Fatal(err)
	}
}

func (l *lab) listen(at netip.AddrPort) (listener net.Listener) {
	at = cmp.Or(at, netip.AddrPortFrom(loopback, 0))
	var err error
	if l.memnet != nil {
		listener, err = l.memnet.Listen(at)
	} else {
		if listener, err = bind.TCP(at); err != nil && at.Addr().Is6() {
			testenv.Unavailable(l, "the system has no IPv6: %v", err)
		}
	}
	l.check(err)
	l.Cleanup(func() { listener.Close() })
	return listener
}

// connect returns a bare connection.
func (l *lab) connect(to netip.AddrPort) net.Conn {
	dial := new(net.Dialer).DialContext
	if l.memnet != nil {
		dial = l.memnet.DialContext
	}
	conn, err := dial(l.Context(), "tcp", to.String())
	l.check(err)
	l.Cleanup(func() { conn.Close() })
	return conn
}

// setup is what a node is opened with.
type setup struct {
	Config
	transport.LocalNode
	ca *devca.Authority
}

type node struct {
	*network
	lab *lab
}

func (l *lab) open(id string, changes ...func(*setup)) *node {
	s := setup{Config{Insecure: l.isInsecure}, transporttest.LocalNode(id), l.ca}
	if l.memnet != nil {
		s.Dial = l.memnet.DialContext
	} else {
		s.DialTimeout = mesh.MaxDialTimeout
	}
	for _, change := range changes {
		change(&s)
	}
	if s.Listener == nil {
		s.Listener, s.Listen = l.listen(s.Listen), netip.AddrPort{}
	}
	if !s.Insecure {
		ca, dir := *s.ca, l.TempDir()
		ca.Cluster = s.Cluster
		pair, err := ca.Issue(s.NodeID, devca.Options{})
		l.check(errors.Join(err, ca.Write(dir, true), pair.Write(dir, true)))
		s.CertFile, s.KeyFile, s.CAFile = pair.CertFile(dir), pair.KeyFile(dir), ca.Pair.CertFile(dir)
	}
	t, err := s.Open(s.LocalNode)
	l.check(err)
	if l.memnet == nil {
		mesh.SetQueueExpiry(t.(*network).Mesh, testenv.Hung)
	}
	l.Cleanup(func() { t.Close() })
	return &node{t.(*network), l}
}

func insecure(s *setup) { s.Insecure = true }

// socketTo completes a handshake, and leaves the frames to the test.
func (n *node) socketTo(to netip.AddrPort) *socket {
	d, err := n.dialSocket(n.lab.Context(), to, n.newHello(0, 1))
	n.lab.check(err)
	return d.socket
}

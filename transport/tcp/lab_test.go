package tcp

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"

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
	conn, err := l.memnet.DialContext(l.Context(), "tcp", to.String())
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
	// address is where peers reach the node.
	address netip.AddrPort
}

func (l *lab) open(id string, changes ...func(*setup)) *node {
	s := setup{Config{Insecure: l.isInsecure}, transporttest.LocalNode(id), l.ca}
	if l.memnet != nil {
		s.Dial = l.memnet.DialContext
	} else {
		s.DialTimeout = bounds.MaxDialTimeout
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
	return &node{t.(*network), l, t.Info().LocalAddr}
}

func insecure(s *setup) { s.Insecure = true }

// socketTo completes a handshake, and leaves the frames to the test.
func (n *node) socketTo(to netip.AddrPort) *socket {
	d, err := n.dialSocket(n.lab.Context(), to, n.newHello(0, 1))
	n.lab.check(err)
	return d.socket
}

func advertises(address netip.AddrPort) func(*setup) {
	return func(s *setup) { s.Advertised = func(string) netip.AddrPort { return address } }
}

// probe returns a small envelope for a peer.
func (n *node) probe(to *node, sequence uint32) transport.Outbound {
	return transport.Outbound{Target: to.address, ExpectedID: to.local.NodeID, Envelope: transporttest.ProbeEnvelope(n.local.NodeID, sequence)}
}

// call returns a part of a large call.
func (n *node) call(to *node, sequence uint32, size int) transport.Outbound {
	out := n.probe(to, sequence)
	out.Class, out.Envelope.App = transport.ClassBulk, []hearsayv1.AppMessage{{Number: 1, Payload: make([]byte, size)}}
	return out
}

func (n *node) send(out transport.Outbound) {
	n.lab.Helper()
	n.lab.check(n.Send(out))
}

// arrivals is what a node has polled.
type arrivals struct {
	sequences []uint32
	notices   []transport.Notice
	// source is that of the last envelope.
	source netip.AddrPort
}

// collect polls for some virtual time.
func (n *node) collect(duration time.Duration) (got arrivals) {
	end := time.After(duration)
	for batch := make([]transport.Inbound, 16); ; {
		count, err := n.Poll(batch)
		n.lab.check(err)
		for _, in := range batch[:count] {
			if in.Envelope == nil {
				got.notices = append(got.notices, in.Notice)
			} else {
				got.sequences, got.source = append(got.sequences, in.Envelope.Sequence), in.Source
			}
		}
		if count == 0 {
			select {
			case <-n.Ready():
			case <-end:
				return got
			}
		}
	}
}

// moment suffices for everything that waits for no timeout.
const moment = 100 * time.Millisecond

// expect checks that exactly some envelopes arrive within a moment, and no notice. It returns the last source.
func (n *node) expect(sequences ...uint32) netip.AddrPort {
	n.lab.Helper()
	got := n.collect(moment)
	if !slices.Equal(got.sequences, sequences) || len(got.notices) > 0 {
		n.lab.Fatalf("%s has received %v and the notices %v, want %v", n.local.NodeID, got.sequences, got.notices, sequences)
	}
	return got.source
}

// reach checks that an envelope arrives, and returns its source.
func (n *node) reach(to *node) netip.AddrPort {
	n.lab.Helper()
	n.send(n.probe(to, 1))
	return to.expect(1)
}

func (n *node) expectProblem(text string) {
	n.lab.Helper()
	synctest.Wait()
	if found := n.Info().Problems; len(found) != 1 || !strings.HasPrefix(found[0].Text, text) || found[0].Remedy == "" {
		n.lab.Errorf("%s has the problems %+v, want %q", n.local.NodeID, found, text)
	}
}

func (n *node) expectConnections(open int, handshakes uint64) {
	n.lab.Helper()
	synctest.Wait()
	if s := n.Info().Stats; s.Connections != open || s.Handshakes != handshakes {
		n.lab.Errorf("%s has %d connections after %d handshakes, want %d after %d", n.local.NodeID, s.Connections, s.Handshakes, open, handshakes)
	}
}

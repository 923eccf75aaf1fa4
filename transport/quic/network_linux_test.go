package quic_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
)

// hostAt returns the address of a node of host.open.
func hostAt(address string) netip.AddrPort {
	return netip.AddrPortFrom(netip.MustParseAddr(address), 7946)
}

// An interface with a rate limit refuses packets while its queue is full (ENOBUFS).
func TestFullInterfaceQueueClosesNoConnection(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h := newHost(t)
	h.ip("link set lo mtu 1500")
	h.run("tc", "qdisc", "add", "dev", "lo", "root", "tbf", "rate", "1mbit", "burst", "3kb", "limit", "4kb")
	l := onKernel(t)
	a := h.open(l, "a", nil)
	b := h.open(l, "b", func(c *quic.Config) { c.Listen = netip.AddrPortFrom(loopback, 7947) })
	reach(t, a, b, b.addr())
	isFull := func() bool { return !strings.Contains(h.run("tc", "-s", "qdisc", "show", "dev", "lo"), "dropped 0,") }
	var sequence uint32
	testenv.Eventually(t, "a packet that the interface refuses", func() bool {
		for range 5 {
			sequence++
			err := a.Send(transport.Outbound{Target: b.addr(), ExpectedID: "b", Envelope: a.sized(sequence, 1000)})
			if err != nil && !errors.Is(err, transport.ErrQueueFull) {
				t.Fatal(err)
			}
		}
		b.drain()
		return sequence >= 200 && isFull()
	})
	reach(t, a, b, b.addr())
	if got := a.Info().Stats.Handshakes; got != 1 {
		t.Errorf("%d handshakes, want 1", got)
	}
}

// The packets must pass a tunnel of 1,280 bytes between two networks of 1,500.
func TestPathWithSmallestMTU(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	left, router, right := newHost(t), newHost(t), newHost(t)
	left.connect("eth0", "10.1.0.2/24", router, "left", "10.1.0.1/24")
	right.connect("eth0", "10.2.0.2/24", router, "right", "10.2.0.1/24")
	router.run("sysctl", "-qw", "net.ipv4.ip_forward=1")
	left.ip("route add default via 10.1.0.1")
	right.ip("route add default via 10.2.0.1")
	router.ip("link set left mtu 1280")
	router.ip("link set right mtu 1280")
	l := onKernel(t)
	a, b := left.open(l, "a", nil), right.open(l, "b", nil)
	reach(t, a, b, hostAt("10.2.0.2"))
	for _, size := range []int{quic.DefaultMaxDatagramBytes, 50_000} {
		e := a.sized(1, size-100)
		for e.Size() < size {
			e = a.sized(1, len(e.Checkup)+size-e.Size())
		}
		a.send(hostAt("10.2.0.2"), "b", e)
		for r := b.nextEnvelope(); !r.envelope.Equal(e); r = b.nextEnvelope() {
		}
	}
}

func TestTooSmallMTUIsLogged(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	left, right := newHost(t), newHost(t)
	left.connect("eth0", "10.1.0.1/24", right, "eth0", "10.1.0.2/24")
	left.ip("link set eth0 mtu 1200")
	l := onKernel(t)
	reader, writer := io.Pipe()
	defer reader.Close()
	var a *node
	left.do(func() {
		config := l.config("a")
		config.Listen = hostAt("10.1.0.1")
		patient(&config)
		a = l.openWith(config, transport.LocalNode{NodeID: "a", Cluster: "prod", Logger: slog.New(slog.NewTextHandler(writer, nil))})
	})
	a.send(hostAt("10.1.0.2"), "", a.envelope(1))
	line, err := bufio.NewReader(reader).ReadString('\n')
	if err != nil || !strings.Contains(line, "MTU") || !strings.Contains(line, "10.1.0.2") {
		t.Errorf("logged %q, %v", line, err)
	}
}

// A host without a link is no failure of its peers: the interval between dials does not grow,
// so that the nodes reach each other as soon as the link is back.
func TestReturnOfInterface(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	left, right := newHost(t), newHost(t)
	left.connect("eth0", "10.1.0.1/24", right, "eth0", "10.1.0.2/24")
	l := onKernel(t)
	a := left.openWithDefaults(l, "a", func(c *quic.Config) { c.BackoffMin, c.BackoffMax = 10*time.Millisecond, 10*time.Minute })
	b := right.openWithDefaults(l, "b", nil)
	reach(t, a, b, hostAt("10.1.0.2"))
	left.ip("link set eth0 down")
	a.Forget(hostAt("10.1.0.2")) // as the failure detector does
	waitForStats(t, a, "30 failed dials", func(s transport.Stats) bool {
		_ = a.Send(transport.Outbound{Target: hostAt("10.1.0.2"), ExpectedID: "b", Envelope: a.envelope(1)})
		return s.HandshakesFailed >= 30
	})
	left.ip("link set eth0 up")
	reach(t, a, b, hostAt("10.1.0.2"))
	reach(t, b, a, hostAt("10.1.0.1"))
}

// The address of a host changes. One node has dialled, and another one has accepted a
// connection, which QUIC uses with its old local address.
func TestNewAddressOfHost(t *testing.T) {
	testenv.Long(t)
	for _, test := range []struct{ name, listen, old, new, peers string }{
		{"IPv4", "0.0.0.0", "10.1.0.1", "10.1.0.9", "10.1.0.2"},
		{"IPv4 on a socket for both", "::", "10.1.0.1", "10.1.0.9", "10.1.0.2"},
		{"IPv6", "::", "fd77::1", "fd77::9", "fd77::2"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			left, right := newHost(t), newHost(t)
			length := 24
			if strings.Contains(test.old, ":") {
				length = 64
			}
			left.connect("eth0", fmt.Sprintf("%s/%d", test.old, length), right, "eth0", fmt.Sprintf("%s/%d", test.peers, length))
			listen := func(address string, port uint16) func(*quic.Config) {
				return func(c *quic.Config) { c.Listen = netip.AddrPortFrom(netip.MustParseAddr(address), port) }
			}
			l := onKernel(t)
			moved := left.openWithDefaults(l, "moved", listen(test.listen, 7946))
			dialled := right.openWithDefaults(l, "dialled", listen(test.listen, 7946))
			dialling := right.openWithDefaults(l, "dialling", listen(test.peers, 7947))
			reach(t, moved, dialled, hostAt(test.peers))
			reach(t, dialling, moved, hostAt(test.old))
			left.ip("address add %s/%d dev eth0", test.new, length)
			left.ip("address del %s/%d dev eth0", test.old, length)
			left.ip("address replace %s/%d dev eth0", test.new, length) // Linux may have deleted it as a secondary one
			for _, peer := range []*node{dialled, dialling} {
				at := netip.AddrPortFrom(netip.MustParseAddr(test.peers), peer.addr().Port())
				reach(t, moved, peer, at)
				reach(t, peer, moved, hostAt(test.new))
			}
		})
	}
}

package nodetest_test

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// unspecifiedOpener opens transports that report an unspecified local address.
type unspecifiedOpener struct{ transport.Opener }

type unspecifiedTransport struct{ transport.Transport }

func (o unspecifiedOpener) Open(local transport.LocalNode) (transport.Transport, error) {
	t, err := o.Opener.Open(local)
	return unspecifiedTransport{t}, err
}

func (u unspecifiedTransport) Info() transport.Info {
	described := u.Transport.Info()
	described.LocalAddr = netip.AddrPortFrom(netip.IPv4Unspecified(), described.LocalAddr.Port())
	return described
}

func TestNodeWithoutRouteLearnsItsAddressFromASeed(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		seed := start(t, hearsay.Config{NodeID: "a", Cluster: cluster, Transport: open("a")})
		// Start cannot use a route, because it does not know a seed yet.
		resolver := &mutableResolver{err: errors.New("name server is down")}
		opener := &recordingOpener{Opener: open("b")}
		n := start(t, hearsay.Config{
			NodeID: "b", Cluster: cluster, Transport: unspecifiedOpener{opener}, Resolver: resolver, Services: map[string]string{"http": "[::]:8401"},
		})
		resolver.set(nil, seed.LocalAddr())
		if err := n.WaitJoined(testenv.Context(t)); err != nil {
			t.Fatal(err)
		}
		want := opener.opened.Info().LocalAddr
		await(t, seed, "the observed address of b", func(v *hearsay.View) bool {
			m, _ := v.Get("b")
			service, _ := m.Service("http")
			return len(m.Endpoints) == 1 && m.Endpoints[0].Address == want && service == netip.AddrPortFrom(want.Addr(), 8401)
		})
		if got := n.LocalAddr(); !got.Addr().IsUnspecified() {
			t.Errorf("LocalAddr is %v, want the bound address", got)
		}
	})
}

func TestStartWaitsAtMostThreeSecondsForARoute(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		before := time.Now()
		n := start(t, hearsay.Config{NodeID: "a", Cluster: cluster, Transport: unspecifiedOpener{open("a")}, Resolver: slowResolver{}})
		if d := time.Since(before); d > 3*time.Second {
			t.Errorf("Start took %v", d)
		}
		_ = n.Close()
	})
}

// The addresses exist on every host, also without a network.
func TestNodesJoinOnLoopbackAndUnspecifiedAddresses(t *testing.T) {
	testenv.Kernel(t)
	for _, listen := range []string{"127.0.0.1:0", "[::1]:0", "0.0.0.0:0", "[::]:0"} {
		t.Run(listen, func(t *testing.T) {
			address := netip.MustParseAddrPort(listen)
			probe, err := udp.Config{Listen: address, Insecure: true}.Open(transport.LocalNode{NodeID: "x", Cluster: cluster})
			if err != nil {
				testenv.Unavailable(t, "the address is not available: %v", err)
			}
			_ = probe.Close()
			open := func(string) transport.Opener { return udp.Config{Listen: address, Insecure: true} }
			first := start(t, quick(hearsay.Config{NodeID: "a", Transport: open("a")}))
			seed := netip.AddrPortFrom(loopbackOf(address.Addr()), first.LocalAddr().Port())
			second := start(t, quick(hearsay.Config{NodeID: "b", Transport: open("b"), Seeds: []string{seed.String()}}))
			if err := second.WaitJoined(testenv.Context(t)); err != nil {
				t.Fatal(err)
			}
			awaitAll(t, first, second)
		})
	}
}

func loopbackOf(ip netip.Addr) netip.Addr {
	if ip.Is4() {
		return netip.MustParseAddr("127.0.0.1")
	}
	return netip.IPv6Loopback()
}

package nodetest_test

import (
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// otherLoopback returns the loopback address of the other address family, with the same port.
func otherLoopback(a netip.AddrPort) netip.AddrPort {
	if a.Addr().Is4() {
		return netip.AddrPortFrom(netip.IPv6Loopback(), a.Port())
	}
	return netip.AddrPortFrom(loopback.Addr(), a.Port())
}

// The only seed is the name of the first node, such as localhost, and has addresses of both
// families.
func TestFirstNodeStartsWithAddressOfAnotherFamily(t *testing.T) {
	for _, listen := range []string{"127.0.0.1:0", "[::1]:0"} {
		testenv.Virtual(t, func(t *testing.T) {
			socket, err := testnode.Network(t).ListenPacket(netip.MustParseAddrPort(listen))
			must(t, err)
			resolver := &mutableResolver{}
			var j journal
			n := start(t, quick(hearsay.Config{
				NodeID: "a", Transport: udp.Config{Conn: socket, Insecure: true}, Resolver: resolver,
				Logger: slog.New(slog.NewTextHandler(&j, nil)),
			}))
			self := n.LocalAddr()
			resolver.set(nil, otherLoopback(self), self)
			if err := n.WaitJoined(testenv.Context(t)); err != nil {
				t.Errorf("bound to %v: %v", self, err)
			}
			if err := n.SeedError(); err != nil {
				t.Error(err)
			}
			j.await(t, "level=INFO", "addresses of seeds left out", otherLoopback(self).String())
		})
	}
}

// No seed has the address family of the node's socket. The node names the cause and the setting.
// It does not start a cluster of its own, and does not suspect the seed or a firewall.
func TestSeedsOfAnotherFamilyAreNamedInTheLog(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		var j journal
		seed := netip.AddrPortFrom(netip.IPv6Loopback(), 7)
		n := start(t, quick(hearsay.Config{
			NodeID: "a", Transport: openUDP(t)("a"), Seeds: []string{seed.String()},
			Logger: slog.New(slog.NewTextHandler(&j, nil)),
		}))
		const remedy = "set udp.listen to [::1]:"
		j.await(t, "level=WARN", "no seed can be reached", remedy)
		if err := n.SeedError(); err == nil || !strings.Contains(err.Error(), remedy) {
			t.Errorf("SeedError returns %v", err)
		}
		for event := range n.Events(testenv.Context(t), 0) {
			if _, ok := event.(hearsay.SeedUnresponsive); ok {
				break
			}
		}
		if n.Joined() {
			t.Error("the node has started a cluster without its seeds")
		}
		other := start(t, quick(hearsay.Config{
			NodeID: "b", Transport: openUDP(t)("b"), Seeds: []string{n.LocalAddr().String()},
		}))
		awaitAll(t, n, other) // it still answers other nodes
		_ = n.Close()         // ends the log
		if lines := j.lines("firewall"); len(lines) > 0 {
			t.Errorf("logged %q", lines)
		}
	})
}

func TestJoinNamesAnotherAddressFamily(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		n := start(t, quick(hearsay.Config{NodeID: "a", Transport: openUDP(t)("a")}))
		err := n.Join(context.Background(), "[::1]:7") // without a deadline
		if err == nil || !strings.Contains(err.Error(), "set udp.listen to [::1]:") {
			t.Errorf("Join returns %v", err)
		}
	})
}

package hearsaygrpc_test

import (
	"context"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// startBehind starts the node of a client behind a firewall for its gossip.
func startBehind(t *testing.T, firewall *memnet.Firewall, network *memnet.Network, at netip.AddrPort, cfg hearsay.Config) *member {
	t.Helper()
	socket, err := network.ListenPacket(at)
	if err != nil {
		t.Fatal(err)
	}
	cfg.NodeID, cfg.Cluster, cfg.ProbeInterval, cfg.Seed = "client", "test", probeInterval, [2]uint64{testenv.Seed(2), 1}
	cfg.Transport = udp.Config{Conn: firewall.Guard(socket), Insecure: true}
	node, err := hearsay.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { node.Close() })
	return &member{Node: node, network: network}
}

func TestRequestsWaitWhileTheViewIsPending(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		first := startBehind(t, new(memnet.Firewall), new(memnet.Network), netip.MustParseAddrPort("10.0.0.1:7946"), hearsay.Config{})
		c := connect(t, "hearsay:///health", roundRobin, first, nil)
		ctx, cancel := context.WithTimeout(t.Context(), probeInterval)
		defer cancel()
		if _, err := c.check(ctx, ""); status.Code(err) != codes.DeadlineExceeded {
			t.Errorf("while other members may still come: %v", err)
		}
		if _, err := c.check(testenv.Context(t), ""); status.Code(err) != codes.Unavailable {
			t.Errorf("when none has come: %v", err)
		}
	})
}

func TestClientWithoutGossipKeepsServersAndOwners(t *testing.T) {
	for name, isObserver := range map[string]bool{"member": false, "observer": true} {
		t.Run(name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) { keepsServersAndOwners(t, isObserver) })
		})
	}
}

func keepsServersAndOwners(t *testing.T, isObserver bool) {
	config := placement.Config{Shards: 64, Filter: placement.Filter{Name: "servers", Accept: func(c placement.Candidate) bool { return c.ID != "client" }}}
	servers, _ := startPlaced(t, config)
	var firewall memnet.Firewall
	m := startBehind(t, &firewall, servers[0].network, loopback, hearsay.Config{Observer: isObserver, Seeds: []string{servers[0].LocalAddr().String()}})
	m.open(t, config)
	time.Sleep(followLimit)
	requireOwners := func(c *client) {
		t.Helper()
		for i := range 20 {
			key := fmt.Sprint(i)
			owner, _ := servers[0].View().Get(servers[0].shards.Owner([]byte(key)))
			want, _ := owner.Service("health")
			if got, err := c.check(testenv.Context(t), key); got != want.String() {
				t.Fatalf("the key %s goes to %q, want %v: %v", key, got, want, err)
			}
		}
	}
	early := connect(t, "hearsay:///health", byOwner, m, m.shards)
	requireOwners(early)

	firewall.Shut()
	time.Sleep(4 * followLimit)
	if got := m.View().Freshness; got != hearsay.FreshnessStale {
		t.Errorf("the view is %v", got)
	}
	requireOwners(early)
	requireOwners(connect(t, "hearsay:///health", byOwner, m, m.shards))
	if _, err := connect(t, "hearsay:///health", roundRobin, m, nil).check(testenv.Context(t), ""); err != nil {
		t.Error(err)
	}

	servers[3].Close() // its server still answers, but must get no more keys
	firewall.Open()
	time.Sleep(4 * followLimit)
	requireOwners(early)
}

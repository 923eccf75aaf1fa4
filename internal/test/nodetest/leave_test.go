package nodetest_test

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// pair returns two members on a simulated network, and a function that cuts their link.
func pair(t *testing.T) (n1, n2 *hearsay.Node, cut func()) {
	t.Helper()
	network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1)})
	if err != nil {
		t.Fatal(err)
	}
	go memory.Drive(t.Context(), network, time.Millisecond)
	a, b := netip.MustParseAddrPort("10.0.0.1:7946"), netip.MustParseAddrPort("10.0.0.2:7946")
	start := func(id string, address netip.AddrPort) *hearsay.Node {
		return start(t, hearsay.Config{
			NodeID: id, Cluster: "demo", Seeds: []string{a.String()}, ProbeInterval: 200 * time.Millisecond,
			Transport: memory.Config{Network: network, Address: address},
		})
	}
	n1, n2 = start("n1", a), start("n2", b)
	if err := n1.WaitMembers(testenv.Context(t), 2, hearsay.Member.Available); err != nil {
		t.Fatal(err)
	}
	return n1, n2, func() { network.Partition([]netip.AddrPort{a}, []netip.AddrPort{b}) }
}

func TestLeaveWithoutNetworkReturnsError(t *testing.T) {
	for _, limit := range []time.Duration{time.Minute, 50 * time.Millisecond} {
		testenv.Virtual(t, func(t *testing.T) {
			_, n2, cut := pair(t)
			cut()
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			err := n2.Leave(ctx)
			isLate := limit < time.Second
			if !errors.Is(err, hearsay.ErrLeaveUnconfirmed) || errors.Is(err, context.DeadlineExceeded) != isLate {
				t.Errorf("Leave with a limit of %v returns %v", limit, err)
			}
			if n2.Err() == nil {
				t.Error("the node has not ended")
			}
		})
	}
}

// A program often calls Leave with the context that a signal has just cancelled.
func TestLeaveWithCancelledContextIsAnnounced(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		n1, n2, _ := pair(t)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := n2.Leave(ctx); err != nil {
			t.Errorf("Leave returns %v", err)
		}
		for event := range n1.Events(testenv.Context(t), 0) {
			if update, ok := event.(hearsay.TopologyUpdated); ok && len(update.Left)+len(update.Dead) > 0 {
				if len(update.Left) != 1 || update.Left[0].ID != "n2" {
					t.Errorf("n1 sees %+v", update)
				}
				return
			}
		}
		t.Error("n1 has not seen the leave")
	})
}

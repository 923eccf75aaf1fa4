package limiter_test

import (
	"fmt"
	"math"
	"net/netip"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/examples/limiter"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// The test runs real nodes with their goroutines in virtual time. The order of goroutines
// does not depend on a seed, so a run cannot be repeated exactly.
func TestLimitIsSharedByRealNodes(t *testing.T) {
	// With several cores, the timers of a bubble can crash the race detector of Go 1.26.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		network, err := memory.NewNetwork(memory.NetworkConfig{Link: memory.Link{Latency: time.Millisecond}})
		if err != nil {
			t.Fatal(err)
		}
		go memory.Drive(t.Context(), network, time.Millisecond)
		var limiters []*limiter.Limiter
		var seeds []string
		for i := range 3 {
			node, err := hearsay.Start(t.Context(), hearsay.Config{
				NodeID: fmt.Sprint("n", i), Cluster: "test", Seeds: seeds,
				Transport: memory.Config{Network: network, Address: address(i)},
			})
			if err != nil {
				t.Fatal(err)
			}
			defer node.Close()
			seeds = []string{address(0).String()}
			l, err := limiter.Start(node, limit)
			if err != nil {
				t.Fatal(err)
			}
			if err := l.SetDemand(10); err != nil {
				t.Fatal(err)
			}
			limiters = append(limiters, l)
		}
		expect := func(after time.Duration, want ...float64) {
			t.Helper()
			<-time.After(after) // virtual time
			synctest.Wait()
			for i, l := range limiters {
				if got := l.Share(); math.Abs(got-want[i]) > 1e-6 {
					t.Errorf("n%d has a share of %v, want %v", i, got, want[i])
				}
			}
		}
		expect(5*time.Second, limit/3., limit/3., limit/3.)
		network.Partition([]netip.AddrPort{address(0)})
		expect(time.Minute, limit, limit/2, limit/2)
		network.Heal()
		expect(time.Minute, limit/3., limit/3., limit/3.)
	})
}

// address returns the address of a node on the simulated network.
func address(i int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}), memory.DefaultPort)
}

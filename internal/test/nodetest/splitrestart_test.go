package nodetest_test

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// The smaller side of a split must not become a cluster of its own by a restart. Its state files have
// the others as addresses at first, and later as dead members.
func TestRestartBehindASplitGivesNoCurrentView(t *testing.T) {
	testenv.Slow(t)
	for _, splitFor := range []time.Duration{time.Second, 70 * time.Second} {
		for _, isStaggered := range []bool{false, true} { // then the last one is isolated at its end
			t.Run(fmt.Sprint(splitFor, isStaggered), func(t *testing.T) {
				inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
					testRestartBehindSplit(t, open("").(memory.Config).Network, splitFor, isStaggered)
				})
			})
		}
	}
}

func testRestartBehindSplit(t *testing.T, network *memory.Network, splitFor time.Duration, isStaggered bool) {
	dir := t.TempDir()
	address := func(i byte) netip.AddrPort {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, i + 1}), 7946)
	}
	begin := func(i byte) *hearsay.Node {
		id := fmt.Sprint("n", i)
		return start(t, hearsay.Config{
			NodeID: id, Cluster: cluster, Transport: memory.Config{Network: network, Address: address(i)},
			Seeds: []string{address(0).String()}, StateFile: filepath.Join(dir, id),
		})
	}
	isCurrent := func(n *hearsay.Node) bool { return n.View().Freshness == hearsay.FreshnessCurrent }
	nodes := []*hearsay.Node{begin(0), begin(1), begin(2), begin(3), begin(4)}
	awaitAll(t, nodes...)
	after(10 * time.Second)
	network.Partition([]netip.AddrPort{address(0), address(1)})
	after(splitFor)
	if _ = nodes[1].Close(); isStaggered {
		after(30 * time.Second)
	}
	_ = nodes[0].Close()
	for restart, lasts := range []int{130, 20} { // the first run outlasts a regular write of the file
		n0, n1 := begin(0), begin(1)
		for range lasts {
			if after(500 * time.Millisecond); isCurrent(n0) || isCurrent(n1) {
				t.Fatalf("restart %d: two of five members have a current view:\n%s", restart+1, dump(n0.View()))
			}
		}
		if !n0.Joined() || !n1.Joined() || !isCurrent(nodes[2]) {
			t.Errorf("joined: %v and %v; the other side has\n%s", n0.Joined(), n1.Joined(), dump(nodes[2].View()))
		}
		_, _ = n0.Close(), n1.Close()
	}
}

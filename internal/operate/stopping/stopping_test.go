package stopping

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func startCluster(t *testing.T, size int) (all []*hearsay.Node) {
	t.Helper()
	var seeds []string
	for i := range size {
		node, err := hearsay.Start(t.Context(), hearsay.Config{
			NodeID: fmt.Sprint("n", i), Cluster: "test", Seeds: seeds,
			Seed: testnode.Seed(t), Transport: udp.Config{Conn: testnode.Socket(t), Insecure: true},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = node.Close() })
		all, seeds = append(all, node), append(seeds, node.LocalAddr().String())
		time.Sleep(time.Second)
	}
	return all
}

func TestAllStopTogetherWithoutAnError(t *testing.T) {
	for gap := time.Duration(0); gap < time.Second; gap = 2*gap + time.Millisecond {
		for _, size := range []int{2, 3, 5} {
			testenv.Virtual(t, func(t *testing.T) {
				var stops sync.WaitGroup
				for _, node := range startCluster(t, size) {
					stops.Go(func() {
						if err := Stop(node, 5*time.Second); err != nil {
							t.Errorf("%s of %d, %v apart: %v", node.ID(), size, gap, err)
						}
					})
					time.Sleep(gap)
				}
				stops.Wait()
			})
		}
	}
}

func TestCrashedMemberDoesNotFailTheStop(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		all := startCluster(t, 3)
		_ = all[0].Close()
		began := time.Now()
		if err := Stop(all[1], time.Second); err != nil || time.Since(began) > time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

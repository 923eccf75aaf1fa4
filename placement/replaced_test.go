package placement_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// The new process starts unhealthy, so the shards of the old one go to members that have been in contact all the time.
func TestReplacedProcessIsNoSecondHolder(t *testing.T) {
	for _, c := range []struct{ isCut, takeover bool }{{false, true}, {true, false}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) { replaceHolder(t, c.isCut, c.takeover) })
		})
	}
}

func replaceHolder(t *testing.T, isCut, takeover bool) {
	const shards, step = 8, 10 * time.Millisecond
	network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1)})
	if err != nil {
		t.Fatal(err)
	}
	go memory.Drive(t.Context(), network, step)
	var nodes []*hearsay.Node
	var all []*placement.Shards
	start := func(config hearsay.Config) {
		config.Cluster, config.Transport = "test", memory.Config{Network: network}
		config.Seed = [2]uint64{testenv.Seed(1), uint64(len(nodes))}
		if len(nodes) > 0 {
			config.Seeds = []string{nodes[0].LocalAddr().String()}
		}
		node, err := hearsay.Start(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = node.Close() })
		s, err := placement.Start(node, placement.Config{Shards: shards, Quorum: startGroup(t, node, 3)})
		if err != nil {
			t.Fatal(err)
		}
		nodes, all = append(nodes, node), append(all, s)
	}
	watch := func(d time.Duration) {
		for left := d; left >= 0; left -= step {
			time.Sleep(step)
			synctest.Wait()
			for shard := range shards {
				if count := holdersOf(all, shard); count > 1 || count == 0 && left == 0 {
					t.Fatalf("after %v, shard %d has %d holders", d-left, shard, count)
				}
			}
		}
	}
	for _, id := range []string{"a", "b", "c"} {
		start(hearsay.Config{NodeID: id})
	}
	watch(15 * time.Second)
	start(hearsay.Config{NodeID: "c", Takeover: takeover, Health: hearsay.HealthUnhealthy})
	if old := nodes[2].LocalAddr(); isCut {
		for _, other := range nodes {
			network.Cut(old, other.LocalAddr())
			network.Cut(other.LocalAddr(), old)
		}
	}
	watch(repairLimit)
}

func holdersOf(all []*placement.Shards, shard int) (count int) {
	for _, s := range all {
		if s.HoldsShard(shard) {
			count++
		}
	}
	return count
}

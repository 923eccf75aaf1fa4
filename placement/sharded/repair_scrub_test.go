package sharded

import (
	"fmt"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/placement"
)

func TestScrubRepairsAllReplicasWithinAWeek(t *testing.T) {
	for _, kind := range []storeKind{plain, batched} {
		c := damagedMap{mapCluster: deployMap(t, 3, kind)}
		shards := map[int]bool{}
		for i := 0; len(shards) < c.shards; i++ {
			key := fmt.Sprint("k", i)
			shards[placement.ShardOf([]byte(key), c.shards)] = true
			c.keys = append(c.keys, key)
			c.check(c.put(key, key, 0))
			c.damage(key, c.hosts[i%3], c.hosts[(i+1)%3])
		}
		for range c.shards {
			for _, n := range c.Nodes() {
				n.ShiftClock(scrubInterval / time.Duration(c.shards))
			}
			c.run(15 * time.Second)
		}
		forAll(c.hosts, c.expectIntact)
		c.expectNoFinding()
	}
}

package sharded

import (
	"net/http"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// hideShards makes each visit of a shard panic, unless the shard has one of some keys. restore undoes that.
func (c *cluster) hideShards(keys ...string) (restore func()) {
	hidden := map[*Service][]*shard{}
	for _, s := range c.services {
		left := make([]*shard, len(s.all))
		for _, key := range keys {
			left[s.shardOf(key).number] = s.shardOf(key)
		}
		hidden[s], s.all = s.all, left
	}
	return func() {
		for s, all := range hidden {
			s.all = all
		}
	}
}

func TestIdleMapVisitsNoShards(t *testing.T) {
	for _, kind := range []storeKind{inMemory, plain, batched} {
		t.Run(string(kind), func(t *testing.T) {
			c := deployMap(t, 4, kind)
			c.check(c.put("lasting", "x", 0))
			c.check(c.put("expiring", "x", time.Hour))
			c.run(epochLifetime + 10*time.Second)
			restore := c.hideShards()
			c.run(time.Minute)
			restore()
			c.want("lasting", "x")
		})
	}
}

// No request touches the shard after the write.
func TestIdleShardDoesWhatTimeMakesDue(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := deployMap(t, 3, batched)
	const lifetime = 5 * time.Minute
	c.check(c.put("k", "x", lifetime))
	c.run(time.Second)
	expect := func(what string, holds func(*shard) bool) {
		t.Helper()
		for _, n := range c.hosts {
			if !holds(c.services[n.ID()].shardOf("k")) {
				t.Fatalf("at %v, %v has not %s", c.Now(), n, what)
			}
		}
	}
	first := c.services[c.hosts[0].ID()].shardOf("k").epoch
	c.run(c.words.s.config.Timeout + maxRequestAge + time.Second)
	expect("forgotten the request", func(sh *shard) bool { return sh.appliedRequests.Oldest() == 0 })
	c.run(epochLifetime)
	expect("got a new epoch", func(sh *shard) bool { return first.isBefore(sh.epoch) })
	c.run(lifetime - epochLifetime)
	expect("deleted the key", func(sh *shard) bool { return sh.Tombstones == 1 })
	c.run(2 * forgetInterval)
	expect("forgotten the tombstone", func(sh *shard) bool { return sh.Len() == 0 })
}

func TestRequestVisitsOnlyItsShard(t *testing.T) {
	d, owners := deployThree(t, plain)
	d.run(epochLifetime + 10*time.Second)
	defer d.hideShards("k0")()
	d.must(http.MethodPut, owners[1], "k0", "new")
	d.run(5 * time.Second)
	d.expectValue(owners[2], "k0", "new")
}

//go:build unix

package diskstore

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

var checkTime = flag.Duration("check-time", 0, "time for which TestRandomKillsLoseNothing kills processes")

// recoveryLimit is the time from the restart of a majority until all shards have confirmed a write.
const recoveryLimit = 15 * time.Second

func TestKillsLoseNothing(t *testing.T) {
	testenv.Long(t)
	c := startCluster(t, 3, 16, 100*time.Millisecond)
	killAllAndWakeStale(c, c.ids)
	c.finish()
}

// This is a measurement, too: unlike other tests, it fails if a recovery is slow.
func TestRandomKillsLoseNothing(t *testing.T) {
	testenv.Long(t)
	if *checkTime == 0 {
		testenv.NotApplicable(t, "make disk-checker runs it")
	}
	faults := []func(c *cluster, ids []string){killOne, killTwo, killAll, killAllAndMissOne, killAllAndWakeStale, killDuringRecovery}
	for _, members := range []int{3, 5} {
		t.Run(fmt.Sprint(members), func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, members, 256, 20*time.Millisecond)
			for c.history.Now() < *checkTime {
				for _, fault := range shuffled(c.random, faults) {
					c.pause()
					fault(c, shuffled(c.random, c.ids))
					c.settle()
				}
			}
			if c.finish(); c.slowest > recoveryLimit {
				t.Errorf("a recovery took %v, and the limit is %v", c.slowest, recoveryLimit)
			}
		})
	}
}

func shuffled[T any](random *rand.Rand, all []T) (result []T) {
	for _, i := range random.Perm(len(all)) {
		result = append(result, all[i])
	}
	return result
}

func killOne(c *cluster, ids []string) {
	c.kill(ids[0])
	c.awaitService("one is missing")
	c.start(ids[0])
}

func killTwo(c *cluster, ids []string) {
	c.kill(ids[:2]...)
	c.pause()
	c.start(ids[:2]...)
	c.awaitService("two have restarted")
}

func killAll(c *cluster, ids []string) {
	c.kill(ids...)
	c.start(ids...)
	c.awaitService("all have restarted")
}

func killAllAndMissOne(c *cluster, ids []string) {
	c.kill(ids...)
	c.start(ids[1:]...)
	c.awaitService("all but one have restarted")
	c.start(ids[0])
}

// killAllAndWakeStale brings back a member that has missed writes, instead of one that has them.
func killAllAndWakeStale(c *cluster, ids []string) {
	last := len(ids) - 1
	c.kill(ids[0])
	c.awaitService("one is missing")
	c.kill(ids[1:]...)
	c.start(ids[:last]...)
	c.awaitService("all but one have restarted, one of them stale")
	c.start(ids[last])
}

func killDuringRecovery(c *cluster, ids []string) {
	for range 4 {
		victims := shuffled(c.random, ids)[c.random.IntN(len(ids)):]
		c.kill(victims...)
		c.start(victims...)
		c.pause()
	}
	c.awaitService("several have restarted repeatedly")
}

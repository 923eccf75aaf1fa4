package admin

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
)

func TestKVLifetimeCountsFromTheClusterTime(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		const behind = 2 * time.Hour // the clock of a, which is that of the test
		nodes := cluster(t, "a", "b", "c")
		synctest.Wait() // the loops rest, so their clocks can be replaced
		for _, node := range nodes[1:] {
			clocks := nodeapi.Of(node).Clocks
			nodecore.Of(node).SetClocks(func() (membership.Instant, time.Time) {
				monotonic, wall := clocks()
				return monotonic, wall.Add(behind)
			})
		}
		synctest.Wait()
		k := keep(t, nodes[0], 0, Config{})
		keep(t, nodes[1], 0, Config{})
		<-time.After(2 * time.Second)
		must(t, k.write(0, KVSet("ban", nil, time.Hour)))
		e, err := k.client.GetKV(t.Context(), "ban")
		if left := time.Until(e.ExpiresAt) - behind; err != nil || left.Round(time.Minute) != time.Hour {
			t.Errorf("the ban lasts for %v: %v", left, err)
		}
	})
}

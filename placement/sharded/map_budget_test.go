package sharded

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const largeValueBytes = 200_000

// beginLargePuts starts puts on the client. They share one value, so all further memory is the map's.
func (c *mapCluster) beginLargePuts(count int) (results map[int]error) {
	results = map[int]error{}
	value := &word{Value: strings.Repeat("x", largeValueBytes)}
	for i := range count {
		c.client.Go(func() { results[i] = c.words.Put(c.ctx, fmt.Sprint(i), value, 0) })
	}
	return results
}

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestWaitingPutsTakeTheirSizeOnceUpToABudget(t *testing.T) {
	testenv.Slow(t)
	for _, puts := range []int{100, 500} {
		c := deployMap(t, 3, inMemory)
		for _, n := range c.hosts {
			n.Pause(1500 * time.Millisecond)
		}
		before := liveHeap()
		results := c.beginLargePuts(puts)
		c.run(time.Second)
		if growth, limit := liveHeap()-before, min(puts*largeValueBytes, writingBytes)*3/2; growth > limit {
			t.Errorf("%d puts take %d bytes, want up to %d", puts, growth, limit)
		}
		c.until(func() bool { return len(results) == puts })
		for _, err := range results {
			c.check(err)
		}
	}
}

func TestPutThatGetsNoBudgetHasNoEffect(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := deployMap(t, 3, inMemory)
	for _, n := range c.hosts {
		n.Pause(1500 * time.Millisecond)
	}
	const admitted = writingBytes / largeValueBytes
	c.words.s.config.Timeout = 2 * time.Second
	results := c.beginLargePuts(admitted + 10)
	c.run(1200 * time.Millisecond)
	if len(results) != 10 {
		t.Fatalf("%d puts have ended", len(results))
	}
	var refused []string
	for key, err := range results {
		if !errors.Is(err, hearsay.ErrNotCalled) || !strings.Contains(err.Error(), "earlier writes are waiting") {
			t.Errorf("got %v", err)
		}
		refused = append(refused, fmt.Sprint(key))
	}
	c.run(5 * time.Second)
	for _, key := range refused {
		c.want(key, absent)
	}
	if used := c.words.s.budgets.writing.Used(); used != 0 {
		t.Errorf("%d bytes of the budget are still taken", used)
	}
}

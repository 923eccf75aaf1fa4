package placement_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

// handOver moves shards as a service does: a new owner loads a shard, and reports that it is ready.
func handOver(w *world, n *sim.Node) {
	self := w.shards[n]
	for c := range self.Changes(context.Background()) {
		if slices.Contains(c.To, n.ID()) {
			n.After(10*time.Millisecond, func() { self.SetReady(c.Shard) })
		}
	}
}

// limitGaps fails the run if a shard has no holder for a time.
func (w *world) limitGaps(limit time.Duration) {
	freeSince := make([]time.Duration, w.config.Shards)
	w.Always("short gaps", func() error {
		for shard, since := range freeSince {
			switch {
			case since != 0 && w.Now()-since >= limit:
				return fmt.Errorf("shard %d has had no holder for %v", shard, w.Now()-since)
			case w.holder(shard) != nil:
				freeSince[shard] = 0
			case since == 0:
				freeSince[shard] = w.Now()
			}
		}
		return nil
	})
}

// checkPromises asks for promises all the time, and fails the run if another process holds a shard during one.
func (w *world) checkPromises() {
	type promise struct {
		by    *placement.Shards
		until time.Duration
	}
	promises := make([]promise, w.config.Shards)
	w.Always("promises are kept", func() error {
		for shard, p := range promises {
			n := w.holder(shard)
			if n == nil {
				continue
			}
			if w.shards[n] != p.by && w.Now() < p.until {
				return fmt.Errorf("%v holds shard %d %v before the end of a promise", n, shard, p.until-w.Now())
			}
			if fence, d := w.shards[n].Promise(shard); fence != 0 {
				promises[shard] = promise{w.shards[n], w.Now() + d}
			}
		}
		return nil
	})
}

// movePlanned moves shards in each way that involves no fault. The world has five nodes.
func (w *world) movePlanned() {
	nodes := w.running()
	for _, move := range []func(){w.Add("new").Start, func() { w.stop(nodes[0]) }, nodes[0].Start, nodes[1].Leave} {
		move()
		w.run(3 * time.Second)
		w.settle()
	}
	nodes[2].Go(w.shards[nodes[2]].Close)
	w.run(time.Second)
	w.until("holders after Close", w.isAllHeld, repairLimit)
}

func TestSimulatedQuorumPlannedMovesHaveShortGaps(t *testing.T) {
	testenv.Slow(t)
	for name, o := range map[string]worldOptions{
		"plain":    {},
		"handover": {config: placement.Config{Copies: 2, Handover: time.Minute}, serve: handOver},
	} {
		t.Run(name, func(t *testing.T) {
			forEachSeed(t, 5, o, func(_ *testing.T, w *world) {
				w.limitGaps(300 * time.Millisecond)
				w.movePlanned()
			})
		})
	}
}

func TestSimulatedQuorumMovesThousandsOfShards(t *testing.T) {
	testenv.Long(t)
	forEachSeed(t, 3, worldOptions{config: placement.Config{Shards: 4096}}, func(_ *testing.T, w *world) {
		n := w.holder(0)
		n.Crash()
		w.until("the takeover", w.isAllHeld, repairLimit)
		w.limitGaps(300 * time.Millisecond)
		n.Start()
		w.settle()
		w.stop(w.holder(1))
		w.settle()
	})
}

func TestSimulatedQuorumKeepsPromises(t *testing.T) {
	testenv.Slow(t)
	forEachSeed(t, 5, worldOptions{}, func(t *testing.T, w *world) {
		s := w.shards[w.holder(0)]
		if fence, d := s.Promise(0); fence != s.Fence(0) || d != 500*time.Millisecond {
			t.Errorf("the promise is %d for %v, and the token %d", fence, d, s.Fence(0))
		}
		w.checkPromises()
		w.movePlanned()
		w.holder(0).Restart()
		w.until("holders", w.isAllHeld, repairLimit)
	})
}

package quorum

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
	"github.com/hearsay-gossip/hearsay/sim"
)

const (
	expiry = locktable.ExpiryIntervals * time.Second
	// startSteps is the time for the steps between the waits of a start, each of which takes a tick or a retry.
	startSteps = 1750 * time.Millisecond
	// viewWait outlasts the spread of the starts, and the wait of the view for an older cluster.
	viewWait = 10 * time.Second
)

// lateStart makes the processes start their groups together, when their views have long been current.
type lateStart struct{ at time.Duration }

func (s *lateStart) wait(w *world, n *sim.Node) bool {
	_ = n.WaitSignal(n.Context(s.at-w.Now()), nil)
	return n.Running()
}

func lateWorld(t *testing.T, seed uint64) (w *world, start *lateStart) {
	start = &lateStart{viewWait}
	w = newWorld(t, setup{nodes: 3, seed: seed, prepare: func(n *sim.Node) bool { return start.wait(w, n) }})
	return w, start
}

func (w *world) isAnyShardHeld() bool {
	return slices.ContainsFunc(w.holders[:job], func(h holder) bool { return h.isHeld })
}

// expectBetween runs until a condition holds, which must begin within some times after a start.
func (w *world) expectBetween(what string, condition func() bool, start, least, most time.Duration) {
	w.t.Helper()
	w.until(what, condition, time.Minute)
	if took := w.Now() - start; took < least || took > most {
		w.t.Errorf("%s came after %v, want %v to %v", what, took, least, most)
	}
}

// The leases of a predecessor could last until an expiry after the start.
func TestNewGroupWaitsForOneExpiry(t *testing.T) {
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		w, start := lateWorld(t, seed)
		w.expectBetween("the first grant", func() bool { return !w.isNoneHeld() }, start.at, expiry, expiry+startSteps)
	})
}

func TestLeaderThatHasNotFoundedTheGroupWaitsToo(t *testing.T) {
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		w, start := lateWorld(t, seed)
		w.until("a leader", func() bool { return w.leader() != nil }, time.Minute)
		founder, next := w.leader(), w.processes[w.others(w.leader().node)[0]]
		w.must(w.on(founder.node, func(context.Context) error {
			founder.do(func() { founder.replica.raft.TransferLeader(next.candidateID()) })
			return nil
		}))
		w.until("the next leader", func() bool { return w.leader() == next }, time.Second)
		w.expectBetween("the first grant", func() bool { return !w.isNoneHeld() }, start.at, expiry, repairLimit)
	})
}

func TestWaitsOfAFoundingRunSideBySide(t *testing.T) {
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		w := newWorld(t, setup{nodes: 3, seed: seed})
		w.until("the last start", func() bool { return len(w.running()) == 3 }, time.Minute)
		w.expectBetween("the last grant", w.isAllHeld, w.Now(), expiry, expiry+startSteps)
	})
}

func TestRestartOfAllShortensOnlyTheWaitForShards(t *testing.T) {
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		w, start := lateWorld(t, seed)
		w.until("the first grants", w.isAllHeld, time.Minute)
		w.stop(w.Nodes()...)
		start.at = w.Now() + viewWait
		each(w.Nodes(), (*sim.Node).Start)
		const election, promise = time.Second, time.Second / 2
		w.expectBetween("the first shard", w.isAnyShardHeld, start.at, election+promise, 2*time.Second+startSteps)
		w.expectBetween("the job", func() bool { return w.holders[job].isHeld }, start.at, election+expiry, repairLimit)
	})
}

// The absent member could hold shards that restored disks have forgotten.
func TestShardsWaitWhileAMemberIsAbsentAfterAnOutage(t *testing.T) {
	config := func(n *sim.Node) Config { return Config{Expect: 3 * min(n.Index(), 1)} }
	scenario(t, setup{nodes: 4, config: config}, func(w *world) {
		client, voters := w.running()[0], w.Nodes()[1:]
		client.shards.Close()
		w.run(time.Second)
		w.stop(voters...)
		client.node.Crash()
		each(voters, (*sim.Node).Start)
		w.expectBetween("the first shard", w.isAnyShardHeld, w.Now(), time.Second+expiry, repairLimit)
	})
}

package quorum

import (
	"flag"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

var samples = flag.Int("samples", 5, "the number of seeds for each measured time")

// measure fails if a time exceeds its limit with any seed, and logs the median and the worst.
func measure(t *testing.T, limit time.Duration, run func(t *testing.T, seed uint64) time.Duration) {
	var all []time.Duration
	sim.Seeds(t, *samples, func(t *testing.T, seed uint64) {
		took := run(t, seed)
		if all = append(all, took); took > limit {
			t.Errorf("it took %v, want at most %v", took, limit)
		}
	})
	if slices.Sort(all); len(all) > 0 {
		t.Logf("median %v, worst %v", all[len(all)/2].Round(time.Millisecond), all[len(all)-1].Round(time.Millisecond))
	}
}

func TestTakeoverAfterTheCrashOfAFollower(t *testing.T) {
	testenv.Slow(t)
	measure(t, 7*time.Second, func(t *testing.T, seed uint64) time.Duration {
		w := readyWorld(t, setup{nodes: 5, seed: seed})
		w.others(w.leader().node)[seed%4].Crash()
		w.run(10 * time.Second)
		return w.longestGap()
	})
}

func TestTakeoverAfterTheCrashOfTheRaftLeader(t *testing.T) {
	testenv.Slow(t)
	measure(t, 8*time.Second, func(t *testing.T, seed uint64) time.Duration {
		w := readyWorld(t, setup{nodes: 5, seed: seed})
		w.leader().node.Crash()
		w.run(10 * time.Second)
		return w.longestGap()
	})
}

// timeWithoutLease runs a world, and returns the longest total for which a running process has had no lease.
func (w *world) timeWithoutLease(d time.Duration) (longest time.Duration) {
	const step = 10 * time.Millisecond
	all := w.running()
	totals := make([]time.Duration, len(all))
	for range d / step {
		w.run(step)
		for i, p := range all {
			if p.remaining() == 0 || p.reporter.leasesLost > 0 && totals[i] == 0 {
				totals[i] += step
			}
		}
	}
	return slices.Max(totals)
}

func TestLeasesOutlastTheCrashOfTheRaftLeader(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct{ roundTrip, limit time.Duration }{{2 * time.Millisecond, 0}, {80 * time.Millisecond, 0}, {250 * time.Millisecond, 2 * time.Second}} {
		t.Run(c.roundTrip.String(), func(t *testing.T) {
			measure(t, c.limit, func(t *testing.T, seed uint64) time.Duration {
				w := readyWorld(t, setup{nodes: 5, seed: seed, link: sim.Link{Latency: c.roundTrip / 2, Spread: time.Millisecond}})
				w.leader().node.Crash()
				return w.timeWithoutLease(10 * time.Second)
			})
		})
	}
}

func TestLeasesOutlastAnHourOfLoss(t *testing.T) {
	testenv.Long(t)
	sim.Seeds(t, 1, func(t *testing.T, seed uint64) {
		w := readyWorld(t, setup{nodes: 7, seed: seed, link: sim.Link{Latency: time.Millisecond, Loss: 0.05}})
		if gap := w.timeWithoutLease(time.Hour); gap > 0 {
			t.Errorf("a member had no lease for %v", gap)
		}
	})
}

func TestRollingRestartLeavesOnlyShortGaps(t *testing.T) {
	testenv.Slow(t)
	measure(t, 300*time.Millisecond, func(t *testing.T, seed uint64) time.Duration {
		w := readyWorld(t, setup{nodes: 2 + int(seed%5), seed: seed, isMemory: seed%2 == 0})
		for _, n := range w.Nodes() {
			w.stop(n)
			n.Start()
			w.run(2*time.Second + w.upTo(time.Second))
		}
		return w.longestGap()
	})
}

// Elections fail over a slow link, and each failure lengthens the pause before the next.
func TestFailedElectionsDoNotProlongAnOutage(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, *samples, func(t *testing.T, seed uint64) {
		w := readyWorld(t, setup{nodes: 3, seed: seed, link: sim.Link{Latency: 150 * time.Millisecond}})
		leader := w.leader().node
		followers := w.others(leader)
		leader.Crash()
		w.Cut(followers[0], followers[1])
		w.run(100 * time.Millisecond)
		for _, n := range followers {
			w.processes[n].replica.election.term -= maxBackoff // as after that many terms without a winner
		}
		w.run(5 * time.Second)
		if w.leader() != nil {
			t.Fatal("the first campaigns have not failed")
		}
		w.Heal()
		raft := w.processes[followers[0]].replica.raft
		term := raft.BasicStatus().GetTerm()
		w.until("the next election", func() bool { return raft.BasicStatus().GetTerm() > term }, 9*time.Second)
		w.until("the locks", w.isAllHeld, time.Minute) // any election can end in a split vote
	})
}

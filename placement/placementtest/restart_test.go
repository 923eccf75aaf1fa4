package placementtest_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

// restartTime has five periods in which a node looks for its last run, and Contact.Lag three times: until the first
// member vouches for the others, until they take shards, and as a margin for the joins.
const restartTime = (5 + 3*3) * time.Second

// startWithFiles starts members with state files. All are seeds, so any two of them can begin a cluster. Members for
// which holds is false never call Holds or Contact.
func startWithFiles(t *testing.T, nodes int, seed uint64, holds func(*sim.Node) bool) *holders {
	h := &holders{t: t, shards: map[*sim.Node]*placement.Shards{}}
	var err error
	h.Cluster, err = sim.New(sim.Options{
		Nodes: nodes, SeedNodes: nodes, Seed: seed, Config: func(int) hearsay.Config { return hearsay.Config{StateFile: "state"} },
		Main: func(n *sim.Node) (err error) {
			if holds == nil || holds(n) {
				h.shards[n], err = placement.Start(n, placement.Config{Shards: heldShards})
				h.rule.Add(n, h.shards[n])
			}
			return err
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	h.Always("one holder", h.rule.Check)
	h.await(time.Minute, h.areAllHeld)
	h.run(10 * time.Second)
	return h
}

// leave lets members leave, with a time after each.
func (h *holders) leave(gap time.Duration, nodes ...*sim.Node) {
	for _, n := range nodes {
		n.Leave()
		h.run(gap)
	}
	h.run(time.Second)
}

func startAll(nodes ...*sim.Node) {
	for _, n := range nodes {
		n.Start()
	}
}

func (h *holders) shuffled() []*sim.Node {
	nodes := slices.Clone(h.Nodes())
	h.Rand().Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes
}

// wantNoMajority fails if one of the nodes gets a majority within a minute.
func (h *holders) wantNoMajority(nodes ...*sim.Node) {
	h.t.Helper()
	hasMajority := func(n *sim.Node) bool { return h.shards[n] != nil && n.Contact().Majority }
	for range 300 {
		if h.run(200 * time.Millisecond); slices.ContainsFunc(nodes, hasMajority) {
			h.t.Fatalf("one of %v has the majority", nodes)
		}
	}
}

// Each member is back before the one before it is old enough to outvote the dead one.
func TestQuickRollingRestartAfterACrashKeepsTheMajority(t *testing.T) {
	sim.Seeds(t, 2, func(t *testing.T, seed uint64) {
		h := startWithFiles(t, 4, seed, nil)
		h.Node("n0").Crash()
		h.run(15 * time.Second)
		for _, n := range h.Nodes()[1:] {
			n.Go(func() {
				if err := errors.Join(n.Drain(n.Context(time.Minute)), n.LeaveAndWait(n.Context(time.Minute))); err != nil {
					t.Error(err)
				}
			})
			h.await(time.Minute, func() bool { return !n.Running() })
			n.Start()
			h.await(restartTime, func() bool { return n.Contact().Majority })
		}
		h.await(restartTime, h.areAllHeld)
	})
}

func TestLastMemberThatLeftHoldsWithAnyOther(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 4**seedCount, func(t *testing.T, seed uint64) {
		h := startWithFiles(t, 5, seed, nil)
		order := h.shuffled()
		h.leave(time.Second, order...)
		h.run(time.Hour)
		startAll(order[4], order[seed%4])
		t.Log("all shards are held after", h.await(restartTime, h.areAllHeld))
	})
}

func TestMembersThatLeftWaitForThoseThatOutlivedThem(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, *seedCount, func(t *testing.T, seed uint64) {
		for _, gap := range []time.Duration{0, time.Second} {
			// One of the three does not use the placement, so it has no lease that would call it a newcomer.
			h := startWithFiles(t, 5, seed, func(n *sim.Node) bool { return n.Index() != int(seed%2) })
			first := h.Nodes()[:3]
			h.leave(gap, first...)
			h.Split(first)
			for range 2 { // the files keep the outlivers over further restarts
				startAll(first...)
				h.wantNoMajority(first...)
				if problem := first[2].Contact().Problem; !strings.HasSuffix(problem, "hearsay forget n3 n4") || !h.areAllHeld() {
					t.Errorf("the others hold all shards: %v; n2 says %q", h.areAllHeld(), problem)
				}
				h.leave(gap, first[2], first[1], first[0])
			}
			h.Heal()
			startAll(first...)
			h.await(restartTime, func() bool { return first[2].Contact().Majority && h.areAllHeld() })
		}
	})
}

// n0 has all its outlivers. But these were replaced in turn, by members that n0 has never known.
func TestMemberWaitsForTheOutliversOfItsOutlivers(t *testing.T) {
	sim.Seeds(t, *seedCount, func(t *testing.T, seed uint64) {
		h := startWithFiles(t, 4, seed, nil)
		n := h.Nodes()
		h.leave(time.Second, n[3], n[2], n[0])
		for i := 2; i <= 3; i++ {
			n[i].Start()
			h.run(restartTime)
			h.leave(0, n[i-1])
		}
		h.Split(n[:3])
		h.run(time.Second) // a datagram that is on its way would tell n0 of n3
		startAll(n[:3]...)
		h.wantNoMajority(n[:3]...)
		if problem := n[0].Contact().Problem; !strings.Contains(problem, "have not reconnected to n2") {
			t.Errorf("n0 says %q", problem)
		}
	})
}

// n0 has crashed before it heard that n1 and n2 left. With them, it would be three of five.
func TestCrashedMemberDoesNotCountOnThoseThatWait(t *testing.T) {
	sim.Seeds(t, *seedCount, func(t *testing.T, seed uint64) {
		h := startWithFiles(t, 5, seed, nil)
		first := h.Nodes()[:3]
		first[0].Crash()
		h.leave(0, first[1:]...)
		h.Split(first)
		startAll(first...)
		h.wantNoMajority(first...)
	})
}

// The deaths of the others are too old to count for a new process, but its file still has these members.
func TestSmallerSideRestartsAfterALongSplit(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 1, func(t *testing.T, seed uint64) {
		h := startWithFiles(t, 5, seed, nil)
		smaller := h.Nodes()[:2]
		h.Split(smaller)
		h.run(11 * time.Minute)
		for _, n := range smaller {
			n.Restart()
		}
		h.wantNoMajority(smaller...)
	})
}

// Members leave or crash, in order or together, and some start again on both sides of a split. That takes less than the
// ten minutes after which they would stop waiting.
func TestRestartsIntoSplitsNeverCauseTwoHolders(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 10**seedCount, func(t *testing.T, seed uint64) {
		h := startWithFiles(t, 2+int(seed%6), seed, nil)
		random := h.Rand()
		for range 4 {
			nodes := h.shuffled()
			if random.IntN(2) == 0 {
				nodes = nodes[:1+random.IntN(len(nodes))]
			}
			longestGap := []time.Duration{1, 5 * time.Millisecond, 300 * time.Millisecond, 4 * time.Second}[random.IntN(4)]
			crashes := []float64{0, 0, 0.3, 1}[random.IntN(4)]
			for _, n := range nodes {
				if random.Float64() < crashes {
					n.Crash()
				} else {
					n.Leave()
				}
				h.run(time.Duration(random.Int64N(int64(longestGap))))
			}
			h.run(time.Duration(random.Int64N(int64(10 * time.Second))))
			h.Split(h.shuffled()[:1+random.IntN(len(h.Nodes())-1)])
			for _, n := range h.shuffled() {
				if random.IntN(4) > 0 {
					n.Start()
				}
			}
			h.run(30 * time.Second)
			if random.IntN(2) == 0 {
				h.Heal()
				h.run(time.Duration(random.Int64N(int64(20 * time.Second))))
			}
		}
		h.Heal()
		startAll(h.Nodes()...)
		h.await(3*time.Minute, func() bool { return h.Agreed() && h.areAllHeld() }) // less than the wait for a last run has left
	})
}

// All leave at once, so the observer misses that. The members have no state files.
func TestNewClusterHoldsBesideTheObserverOfAnEarlierOne(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 2**seedCount, func(t *testing.T, seed uint64) {
		h := &holders{t: t, shards: map[*sim.Node]*placement.Shards{}}
		var err error
		h.Cluster, err = sim.New(sim.Options{
			Nodes: 6, Seed: seed, Config: func(i int) hearsay.Config { return hearsay.Config{Observer: i == 5} },
			Main: func(n *sim.Node) (err error) {
				h.shards[n], err = placement.Start(n, placement.Config{Shards: heldShards})
				return err
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer h.Close()
		h.run(15 * time.Second)
		h.leave(0, h.Nodes()[:5]...)
		h.run([]time.Duration{0, time.Hour}[seed%2])
		startAll(h.Nodes()[:3]...)
		h.await(restartTime, h.areAllHeld)
		t.Log("the observer agrees after", h.await(time.Minute, func() bool { return h.Agreed() }))
		if h.run(time.Minute); !h.areAllHeld() || h.shards[h.Node("n5")].Epoch() != h.shards[h.Node("n0")].Epoch() {
			t.Errorf("all shards are held: %v; the observer has %v", h.areAllHeld(), h.Node("n5").View())
		}
	})
}

// A state file has only the first 33 members. Those that leave first do not know the last one by name.
func TestLargeClusterWaitsForItsLastMember(t *testing.T) {
	testenv.Long(t)
	h := startWithFiles(t, 36, testenv.Seed(1), nil)
	first, last := h.Nodes()[:35], h.Nodes()[35]
	h.leave(500*time.Millisecond, h.Nodes()...)
	startAll(first...)
	h.wantNoMajority(first...)
	last.Start()
	h.await(time.Minute, h.areAllHeld) // seeds that were silent get a Join in each ten periods
}

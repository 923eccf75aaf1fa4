package quorum

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestMemberChangesSidesAfterALongPartition(t *testing.T) {
	testenv.Long(t)
	scenario(t, setup{nodes: 5}, func(w *world) {
		w.Split(w.Nodes()[:2])
		w.run(11 * time.Minute)
		w.Split(w.Nodes()[:3])
		w.run(2 * time.Minute)
		if !w.holders[job].isHeld {
			w.t.Error("nobody leads")
		}
		w.Heal()
		w.wantVoters(5)
	})
}

func TestHostsAreReplacedWithoutALeave(t *testing.T) {
	testenv.Slow(t)
	for _, isMemory := range []bool{false, true} {
		scenario(t, setup{nodes: 7, isMemory: isMemory, config: expecting(3)}, func(w *world) {
			for _, n := range w.Nodes()[3:] { // the spare hosts, which are seeds
				w.stop(n)
				fileOf(n).Bytes = nil
			}
			for i, n := range w.Nodes()[:4] {
				n.Crash()
				w.Nodes()[i+3].Start()
				w.wantVoters(3)
			}
		})
	}
}

func TestTwoOfThreeResumeAfterAPowerCut(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		for _, missing := range w.Nodes() {
			each(w.Nodes(), (*sim.Node).Crash)
			each(w.others(missing), (*sim.Node).Start)
			w.until("holders", w.isAllHeld, repairLimit)
			w.run(15 * time.Second)
			w.wantFinding(w.others(missing)[0], findingDegraded, missing.ID())
		}
	})
}

func TestFourOfFiveResumeAfterACleanStop(t *testing.T) {
	testenv.Slow(t)
	scenario(t, setup{nodes: 5}, func(w *world) {
		for i, missing := range w.Nodes() {
			if i%2 == 0 {
				each(w.Nodes(), func(n *sim.Node) { w.stop(n) })
			}
			w.stop(w.Nodes()...)
			each(w.others(missing), (*sim.Node).Start)
			w.until("holders", w.isAllHeld, repairLimit)
			missing.Start()
			w.wantVoters(5)
		}
	})
}

func TestGroupWithoutDisksShrinksToOne(t *testing.T) {
	scenario(t, setup{nodes: 7, isMemory: true}, func(w *world) {
		w.stop(w.others(w.Nodes()[w.Rand().IntN(7)])...)
		w.wantVoters(1)
	})
}

func TestStopOfOneOfThreeEphemeralCandidatesLeavesOneVoter(t *testing.T) {
	config := func(*sim.Node) Config { return Config{Expect: 3, Ephemeral: true} }
	scenario(t, setup{nodes: 3, config: config}, func(w *world) {
		stopped := w.Nodes()[w.Rand().IntN(3)]
		w.stop(stopped)
		w.wantVoters(1)
		fileOf(stopped).Bytes = nil
		stopped.Start()
		w.wantVoters(3)
	})
}

func TestNewGroupFollowsAScaleToZeroWhileAClientStays(t *testing.T) {
	config := func(n *sim.Node) Config { return Config{Expect: 3 * min(n.Index(), 1), Ephemeral: true} }
	scenario(t, setup{nodes: 4, config: config}, func(w *world) {
		for candidates, round := w.Nodes()[1:], 0; round < 2; round++ {
			if round == 0 {
				each(candidates, func(n *sim.Node) { w.stop(n) })
			}
			w.stop(candidates...)
			each(candidates, (*sim.Node).Start)
			w.wantVoters(3)
		}
	})
}

func TestVotersSurviveTheLossOfAnyZone(t *testing.T) {
	testenv.Slow(t)
	for _, zones := range []string{"aaaaabc", "aaabbcc"} {
		scenario(t, setup{nodes: 7, config: expecting(4), zone: func(node int) string { return zones[node : node+1] }}, func(w *world) {
			for _, zone := range []string{"a", "b", "c"} {
				lost := slices.DeleteFunc(w.others(), func(n *sim.Node) bool { return n.Zone() != zone })
				each(lost, (*sim.Node).Crash)
				w.run(10 * time.Second)
				if !w.holders[job].isHeld {
					w.t.Fatalf("nobody leads without zone %s\n%s", zone, w.describe())
				}
				each(lost, (*sim.Node).Start)
				w.run(10 * time.Second)
			}
		})
	}
}

func TestLearnerGetsASnapshotThatExceedsACall(t *testing.T) {
	testenv.Long(t)
	w := readyWorld(t, setup{nodes: 3, shards: 1 << 17})
	if size := len(w.leader().replica.table.Snapshot()); size < 256<<10 {
		t.Fatalf("the snapshot has only %d bytes", size)
	}
	w.Add("n3")
	w.Add("n4")
	w.wantVoters(5)
	w.until("all shards", func() bool {
		return !slices.ContainsFunc(w.running(), func(p *process) bool { return p.holdings.count < w.shards/5 })
	}, repairLimit)
}

func TestMixedCandidatesResumeAfterACleanStopInAnyOrder(t *testing.T) {
	testenv.Slow(t)
	for _, kinds := range []string{"pe", "pee", "ppe", "ppee", "pppee"} {
		config := func(n *sim.Node) Config { return Config{Expect: len(kinds), Ephemeral: kinds[n.Index()] == 'e'} }
		t.Run(kinds, func(t *testing.T) {
			scenario(t, setup{nodes: len(kinds), config: config}, func(w *world) {
				for round := range 4 {
					order := w.Rand().Perm(len(kinds))[:min(round, 1)*len(kinds)]
					w.t.Logf("stopping %v, and then all", order)
					for _, i := range order {
						w.stop(w.Nodes()[i])
						w.run(w.upTo(2 * time.Second))
					}
					w.stop(w.Nodes()...)
					each(w.Nodes()[strings.Index(kinds, "e"):], func(n *sim.Node) { fileOf(n).Bytes = nil })
					each(w.Nodes(), (*sim.Node).Start)
					w.until("holders", w.isAllHeld, repairLimit)
					w.run(3 * time.Second)
				}
			})
		})
	}
}

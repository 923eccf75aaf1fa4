package placement_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

var thereAndBack = []placement.Stage{placement.StageBoth, placement.StageQuorum, placement.StageBoth, placement.StageGossip}

// skewClocks sets the clocks hours apart.
func (w *world) skewClocks() {
	for i, hours := range w.Rand().Perm(len(w.Nodes())) {
		w.Nodes()[i].ShiftClock(time.Duration(hours) * time.Hour)
	}
}

// isCompleteAt reports whether a node finds all members at a stage.
func (w *world) isCompleteAt(stage placement.Stage, n *sim.Node) bool {
	stages, _ := placement.Stages(n)
	return len(stages) == len(w.Nodes()) && !slices.ContainsFunc(stages, func(m placement.MemberStage) bool { return m.Stage != stage })
}

// switchThereAndBack restarts each node at each stage, and calls afterRestart each time.
func (w *world) switchThereAndBack(afterRestart func()) {
	for _, stage := range thereAndBack {
		for _, i := range w.Rand().Perm(len(w.Nodes())) {
			w.restartAt(stage, w.Nodes()[i])
			afterRestart()
			w.settle()
		}
		for _, n := range w.Nodes() {
			if !w.isCompleteAt(stage, n) || w.finding(n, "skipped_stage") != "" {
				w.t.Fatalf("%v does not find stage %s complete\n%s", n, stage, w.describe())
			}
		}
	}
}

func TestSimulatedQuorumSwitchUnderFaults(t *testing.T) {
	testenv.Long(t)
	faults := []func(*sim.Node, time.Duration){(*sim.Node).Pause, (*sim.Node).SplitOff, (*sim.Node).CutOff}
	forEachSeed(t, 5, worldOptions{stage: placement.StageGossip, config: placement.Config{Shards: 6}}, func(_ *testing.T, w *world) {
		w.skewClocks()
		w.run(repairLimit)
		w.checkPromises()
		w.switchThereAndBack(func() {
			w.run(time.Second + w.upTo(5*time.Second))
			d := time.Second + w.upTo(20*time.Second)
			faults[w.Rand().IntN(len(faults))](w.Nodes()[w.Rand().IntN(5)], d)
			w.run(d)
		})
	})
}

func TestSimulatedQuorumSwitchKeepsTokensRisingWithSkewedClocks(t *testing.T) {
	testenv.Slow(t)
	for name, o := range map[string]worldOptions{
		"leader":   {config: placement.Config{Shards: 1}},
		"handover": {config: placement.Config{Handover: time.Minute}, serve: handOver},
	} {
		o.stage, o.candidates = placement.StageGossip, 3
		t.Run(name, func(t *testing.T) {
			forEachSeed(t, 4, o, func(_ *testing.T, w *world) {
				w.skewClocks()
				w.Nodes()[3].ShiftClock(24 * time.Hour) // it never leads the quorum
				w.run(repairLimit)
				w.switchThereAndBack(func() {})
			})
		})
	}
}

// The voter's clock makes the token of the lock far greater than all that gossip has carried.
func TestSimulatedQuorumTokenIsKnownBeforeItIsUsed(t *testing.T) {
	notVoter := placement.Filter{Name: "clients", Accept: func(c placement.Candidate) bool { return c.ID != "n0" }}
	o := worldOptions{stage: placement.StageGossip, candidates: 1, config: placement.Config{Shards: 1, Filter: notVoter}}
	forEachSeed(t, 4, o, func(_ *testing.T, w *world) {
		n := w.holder(0)
		w.Nodes()[0].ShiftClock(time.Hour)
		w.run(repairLimit)
		w.Nodes()[0].ShiftClock(time.Hour)
		w.restartAt(placement.StageBoth, n)
		w.until("its lease", func() bool { return w.holder(0) == n }, settleLimit)
		n.Crash()
		w.until("the takeover", w.isAllHeld, repairLimit)
	})
}

func TestSimulatedQuorumTokenOutlastsItsOnlyHolder(t *testing.T) {
	onlyOne := placement.Filter{Name: "n2", Accept: func(c placement.Candidate) bool { return c.ID == "n2" }}
	o := worldOptions{stage: placement.StageBoth, candidates: 1, config: placement.Config{Shards: 1, Filter: onlyOne}}
	forEachSeed(t, 3, o, func(_ *testing.T, w *world) {
		w.Node("n0").ShiftClock(time.Hour)
		w.run(repairLimit)
		for _, stage := range []placement.Stage{placement.StageBoth, placement.StageGossip} {
			w.restartAt(stage, w.Node("n2"))
			w.settle()
		}
	})
}

// The only voter keeps its locks while it is cut off, and members with the gossip lease hold its shards.
func TestSimulatedQuorumLockIsRenewedAfterAGossipHolder(t *testing.T) {
	forEachSeed(t, 3, worldOptions{stage: placement.StageGossip, candidates: 1}, func(_ *testing.T, w *world) {
		w.restartAt(placement.StageBoth, w.Node("n0"))
		w.settle()
		w.Node("n0").CutOff(20 * time.Second)
		w.run(20 * time.Second)
		w.settle()
	})
}

func TestSimulatedQuorumGivesWayAfterASkippedStage(t *testing.T) {
	testenv.Slow(t)
	for from, to := range map[placement.Stage]placement.Stage{
		placement.StageGossip: placement.StageQuorum, placement.StageQuorum: placement.StageGossip,
	} {
		t.Run(string(from), func(t *testing.T) {
			forEachSeed(t, 3, worldOptions{stage: from}, func(t *testing.T, w *world) {
				w.skewClocks()
				w.run(repairLimit)
				w.checkPromises()
				hasty := w.Nodes()[0]
				w.restartAt(to, hasty)
				w.run(30 * time.Second)
				for _, n := range w.Nodes() {
					mustGiveWay, finding := (n == hasty) == (to == placement.StageQuorum), w.finding(n, "skipped_stage")
					if mustGiveWay != strings.Contains(finding, "KeepGossipLease") || mustGiveWay && w.heldBy(n) > 0 || !w.isAllHeld() {
						t.Fatalf("%v has the finding %q\n%s", n, finding, w.describe())
					}
				}
				if strings.Contains(w.finding(hasty, "skipped_stage"), "without Quorum") != (to == placement.StageQuorum) {
					t.Errorf("the finding is %q", w.finding(hasty, "skipped_stage"))
				}
				if to == placement.StageQuorum { // the first step of that remedy
					w.restartAt(placement.StageGossip, hasty)
					w.settle()
				}
				w.restartAt(placement.StageBoth, hasty)
				w.settle()
			})
		})
	}
}

// The voter is on the smaller side, so that each side could hold by its own lease.
func TestSimulatedQuorumSkippedStageBehindAPartition(t *testing.T) {
	testenv.Slow(t)
	for from, c := range map[placement.Stage]struct {
		to    placement.Stage
		hasty []int
	}{
		placement.StageGossip: {placement.StageQuorum, []int{0, 1}},
		placement.StageQuorum: {placement.StageGossip, []int{2, 3, 4}},
	} {
		o := worldOptions{stage: from, candidates: 1}
		o.Config = func(int) hearsay.Config { return hearsay.Config{DataDir: "data", ReapAfter: time.Minute} }
		t.Run(string(from), func(t *testing.T) {
			forEachSeed(t, 5, o, func(t *testing.T, w *world) {
				w.Split(w.Nodes()[:2])
				w.run(20 * time.Second)
				for _, stage := range []placement.Stage{placement.StageBoth, c.to} {
					for _, i := range c.hasty {
						w.restartAt(stage, w.Nodes()[i])
						w.run(10 * time.Second)
					}
					stages, _ := placement.Stages(w.Nodes()[c.hasty[0]])
					if !slices.ContainsFunc(stages, func(m placement.MemberStage) bool { return m.Dead && m.Stage == from }) {
						t.Errorf("stage %s seems complete: %v", stage, stages)
					}
				}
				w.run(time.Minute)
				if finding := w.finding(w.Nodes()[c.hasty[0]], "skipped_stage"); !strings.Contains(finding, "hearsay forget") {
					t.Errorf("the finding is %q\n%s", finding, w.describe())
				}
				w.Heal()
				w.run(time.Minute)
				w.until("holders", w.isAllHeld, repairLimit)
			})
		})
	}
}

// The new member must not hold a shard before it has learned the stage of the others.
func TestSimulatedQuorumSkippedStageOnALossyNetwork(t *testing.T) {
	o := worldOptions{stage: placement.StageGossip, config: placement.Config{Shards: 4}}
	o.Link.Loss = 0.1
	forEachSeed(t, 3, o, func(_ *testing.T, w *world) {
		n := w.Nodes()[0]
		w.stages[n] = placement.StageQuorum
		for range 5 {
			n.Restart()
			w.run(8 * time.Second)
		}
	})
}

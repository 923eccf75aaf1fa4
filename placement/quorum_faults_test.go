package placement_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestSimulatedQuorumTakesOverAfterACrash(t *testing.T) {
	forEachSeed(t, 3, worldOptions{}, func(_ *testing.T, w *world) {
		w.holder(0).Crash()
		w.until("the takeover", w.isAllHeld, repairLimit)
	})
}

func TestSimulatedQuorumOutlastsAMemberThatChangesSides(t *testing.T) {
	testenv.Long(t)
	forEachSeed(t, 5, worldOptions{config: placement.Config{Shards: 4}}, func(_ *testing.T, w *world) {
		w.Split(w.Nodes()[:2])
		w.run(11 * time.Minute)
		w.Split(w.Nodes()[:3])
		w.run(2 * time.Minute)
		w.until("one side to hold all", w.isAllHeld, repairLimit)
		w.Heal()
		w.settle()
	})
}

func TestSimulatedQuorumOutlastsHostsThatAreReplacedWithoutALeave(t *testing.T) {
	testenv.Slow(t)
	forEachSeed(t, 3, worldOptions{}, func(_ *testing.T, w *world) {
		for i, old := range w.running() {
			w.Add(fmt.Sprint("new", i)).Start()
			w.settle()
			old.Crash()
			w.until("the takeover", w.isAllHeld, repairLimit)
			w.run(repairLimit)
		}
		w.settle()
	})
}

func TestSimulatedQuorumResumesWithTwoOfThree(t *testing.T) {
	forEachSeed(t, 3, worldOptions{}, func(_ *testing.T, w *world) {
		for _, n := range w.Nodes() {
			n.Crash()
			w.run(time.Minute)
		}
		w.Nodes()[0].Start()
		w.Nodes()[1].Start()
		w.until("holders", w.isAllHeld, repairLimit)
	})
}

func TestSimulatedQuorumResumesWithFourOfFiveAfterACleanStop(t *testing.T) {
	forEachSeed(t, 5, worldOptions{}, func(_ *testing.T, w *world) {
		w.stop(w.Nodes()...)
		w.run(time.Minute)
		for _, i := range w.Rand().Perm(5)[:4] {
			w.Nodes()[i].Start()
		}
		w.until("holders", w.isAllHeld, repairLimit)
	})
}

func TestSimulatedQuorumHasOneHolderUnderRandomFaults(t *testing.T) {
	testenv.Long(t)
	faults := draw.Faults((*sim.Node).CrashFor)
	o := worldOptions{config: placement.Config{Shards: 8, Handover: time.Minute}, serve: handOver}
	o.Link.Loss = 0.01
	forEachSeed(t, 5, o, func(_ *testing.T, w *world) {
		w.skewClocks()
		w.checkPromises()
		for _, n := range w.Nodes() {
			n.SetClockRate(0.9 + 0.2*w.Rand().Float64())
		}
		for _, d := range []time.Duration{10 * time.Second, time.Minute, 20 * time.Minute, time.Minute} {
			draw.One(w.Rand(), faults...)(w.Nodes()[w.Rand().IntN(5)], d)
			w.Disturb(d, faults...)
			w.run(d)
			w.until("holders", w.isAllHeld, repairLimit)
		}
	})
}

func TestSimulatedQuorumLossKeepsOwnersAndIsExplained(t *testing.T) {
	testenv.Slow(t)
	forEachSeed(t, 5, worldOptions{candidates: 3}, func(t *testing.T, w *world) {
		w.Split(w.Nodes()[:2])
		w.run(time.Minute)
		if held := w.heldBy(w.Nodes()[:2]...); held != w.config.Shards {
			t.Errorf("the side with most voters and fewer members holds %d shards", held)
		}
		for _, n := range w.Nodes()[2:] {
			if s := w.shards[n]; len(s.Table().Members()) != 3 || !strings.Contains(s.Explain(), "lacks 2 of its 3 votes") {
				t.Errorf("%v has the owners %v: %s", n, s.Table().Members(), s.Explain())
			}
		}
		for i, n := range w.Nodes() {
			if got, want := len(w.shards[n].LastGoodTable().Members()), []int{2, 2, 3, 3, 3}[i]; got != want {
				t.Errorf("%v routes to %d members, want %d", n, got, want)
			}
		}
		w.Heal()
		w.settle()
	})
}

func TestSimulatedQuorumMovesShardsFromAMemberWithoutALease(t *testing.T) {
	forEachSeed(t, 6, worldOptions{candidates: 1, config: placement.Config{Shards: 64}}, func(t *testing.T, w *world) {
		voter, client := w.Nodes()[0], w.Nodes()[5]
		w.Cut(voter, client)
		w.Cut(client, voter)
		w.until("the end of its lease", func() bool { return locks.Of(w.groups[client]).Remaining() == 0 }, repairLimit)
		w.until("other holders", w.isAllHeld, repairLimit)
		if m, _ := voter.View().Get(client.ID()); !m.Available() {
			t.Errorf("the member is %v, so gossip has moved its shards", m.Status)
		}
		w.Heal()
		w.settle()
	})
}

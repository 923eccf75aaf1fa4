package topic_test

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/topic"
)

// A sender is replaced so soon that only some members have listed it. The general checker seldom gets there.
func TestSimulatedCheckerFindsNoGapAfterAShortLife(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, seedCount(), func(t *testing.T, seed uint64) {
		w := randomWorld(t, seed, sim.Link{})
		sender := w.Add("job")
		for range 4 {
			witness := draw.One(w.Rand(), w.Nodes()[:3]...)
			w.Split([]*sim.Node{witness, sender})
			sender.Start()
			w.publish(sender)
			w.run(w.anyTime(time.Second))
			sender.Crash()
			w.Heal()
			witness.CutOff(w.anyTime(8 * time.Second))
			sender.Start()
			if hasStateFiles(seed) { // the notice must then precede this message
				w.publish(sender)
			}
			w.run(w.anyTime(time.Second))
			switch w.Rand().IntN(4) {
			case 0:
				w.leave(sender)
				sender.Start()
			case 1:
				w.leave(witness)
			}
			w.verify()
			witness.Start()
			w.agree()
			w.leave(sender)
			w.run(5 * time.Second)
		}
	})
}

// shortLife lets a sender publish and end while only the witness lists it. The witness stays cut off.
func (w *world) shortLife(witness, sender *sim.Node, end func(*sim.Node)) {
	w.Split([]*sim.Node{witness, sender})
	sender.Start()
	w.publish(sender)
	must(w.t, w.Until(func() bool { return w.processes[sender].isKnown }, time.Minute))
	w.run(3 * time.Second)
	end(sender)
	must(w.t, w.Until(func() bool { return !sender.Running() }, time.Hour))
	w.Heal()
	w.Split([]*sim.Node{witness})
}

// patientScenario plays a fault without state files, among nodes that tolerate a long silence. A death would give a notice.
func patientScenario(t *testing.T, play func(w *world, witness, sender *sim.Node)) {
	sim.Seeds(t, 4**scenarioSeeds, func(t *testing.T, seed uint64) {
		w := newWorld(t, sim.Options{Nodes: 3, Seed: seed, Config: func(int) hearsay.Config {
			return hearsay.Config{PauseTolerance: 100 * time.Second, StateBudget: 8 << 10}
		}})
		play(w, w.Node("n0"), w.Add("job"))
		w.Heal()
		w.verify()
	})
}

func TestSimulatedTwoProcessesGetTheSameCounter(t *testing.T) {
	testenv.Slow(t)
	patientScenario(t, func(w *world, witness, sender *sim.Node) {
		w.shortLife(witness, sender, (*sim.Node).Crash)
		sender.Start()
		w.run(time.Second)
	})
}

// The subscribers list the sender, and later see it removed. Only the witness has seen it use topics.
func TestSimulatedFirstUseAndLeaveBehindAPartition(t *testing.T) {
	testenv.Slow(t)
	patientScenario(t, func(w *world, witness, _ *sim.Node) {
		sender := w.Add("plain")
		w.run(settleTime)
		w.Split([]*sim.Node{witness, sender})
		w.start(sender)
		w.publish(sender)
		w.leave(sender)
	})
}

func TestSimulatedWitnessMissesTheSecondProcess(t *testing.T) {
	testenv.Slow(t)
	for name, end := range map[string]func(*world, *sim.Node){
		"crash": func(_ *world, n *sim.Node) { n.Crash() },
		"leave": (*world).leave,
		"crash after the farewell": func(w *world, n *sim.Node) {
			n.Leave()
			w.run(3500 * time.Millisecond)
			n.Crash()
		},
	} {
		t.Run(name, func(t *testing.T) {
			patientScenario(t, func(w *world, witness, sender *sim.Node) {
				w.shortLife(witness, sender, func(n *sim.Node) { end(w, n) })
				witness.ShiftClock(time.Hour)
				sender.Start()
				w.run(time.Second)
				w.leave(sender)
				sender.Start()
				w.run(65 * time.Second)
			})
		})
	}
}

func TestSimulatedWitnessLeavesBeforeItSeesTheRestart(t *testing.T) {
	testenv.Slow(t)
	patientScenario(t, func(w *world, witness, sender *sim.Node) {
		w.shortLife(witness, sender, (*sim.Node).Crash)
		sender.Start()
		w.run(time.Second)
		witness.Leave()
		w.run(10 * time.Millisecond)
	})
}

func TestSimulatedSightingWaitsForRoom(t *testing.T) {
	testenv.Slow(t)
	patientScenario(t, func(w *world, witness, sender *sim.Node) {
		// Subscriptions use up the state budget.
		ctx, makeRoom := context.WithCancel(context.Background())
		defer makeRoom()
		for i := 0; ; i++ {
			messages, err := topic.Bytes(strconv.Itoa(i)).Subscribe(ctx, witness)
			if err != nil {
				break
			}
			witness.Go(func() {
				for range messages {
				}
			})
		}
		w.shortLife(witness, sender, (*sim.Node).Crash)
		sender.Start()
		w.run(time.Second)
		w.Heal()
		w.run(2 * time.Minute)
		if !w.hasFinding(witness, "topic_undelivered") {
			w.t.Error("no finding says that the sighting does not fit")
		}
	})
}

func TestSimulatedCrashThatAllHaveSeenGivesOneNotice(t *testing.T) {
	scenario(t, func(w *world, sender, subscriber *sim.Node) {
		sender.Restart()
		w.verify()
		if got := w.reader(subscriber).notices; got != 1 {
			w.t.Errorf("%d notices", got)
		}
	})
}

// A seed that joins another new seed takes a counter that is too low, and raises it later.
func TestSimulatedSeedsThatRestartTogetherGiveNoNotice(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 4**scenarioSeeds, func(t *testing.T, seed uint64) {
		w := newWorld(t, sim.Options{Nodes: 6, Seed: seed})
		for pair := range slices.Chunk(w.Nodes()[:4], 2) {
			for _, n := range pair {
				w.publish(n)
				n.Leave()
			}
			for _, n := range pair {
				must(t, w.Until(func() bool { return !n.Running() }, time.Hour))
				n.Start()
			}
			w.run(3 * time.Second)
		}
		w.verify()
		w.expectNoNotices(w.Nodes()[4:]...)
	})
}

// The new subscriber is the seed of the sender's next process, which thus gets the counter of the last one.
func TestSimulatedNewSubscriberGetsItsNoticeBeforeTheFirstMessage(t *testing.T) {
	sim.Seeds(t, 4**scenarioSeeds, func(t *testing.T, seed uint64) {
		w := newWorld(t, sim.Options{Nodes: 3, Seed: seed})
		sender, subscriber := w.Node("n0"), w.Node("n2")
		w.Split([]*sim.Node{w.Node("n1")})
		subscriber.Restart()
		w.publish(sender)
		sender.Restart()
		w.publish(sender)
		w.run(3 * time.Second)
		w.Heal()
		w.verify()
	})
}

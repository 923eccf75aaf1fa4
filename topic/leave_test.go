package topic_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// leaveInHaste leaves with a context that is already done.
func (w *world) leaveInHaste(n *sim.Node) {
	done, cancel := context.WithCancel(context.Background())
	cancel()
	_ = w.await(n, func(context.Context) error { return n.LeaveAndWait(done) }) // it fails if a message is still queued
}

// A sender ends for good just after its first message, during outages that are mostly too short for a death.
func TestSimulatedCheckerFindsNoGapAfterAFirstAndLastMessage(t *testing.T) {
	testenv.Slow(t)
	ends := map[string]func(*world, *sim.Node){
		"leave":       (*world).leave,
		"hasty leave": (*world).leaveInHaste,
		"crash":       func(_ *world, n *sim.Node) { n.Crash() },
	}
	for _, name := range slices.Sorted(maps.Keys(ends)) {
		t.Run(name, func(t *testing.T) {
			sim.Seeds(t, seedCount(), func(t *testing.T, seed uint64) {
				w := randomWorld(t, seed, sim.Link{Latency: time.Millisecond << (seed % 7)})
				subscribers := w.Nodes()
				w.Add("plain")
				w.run(10 * time.Second)
				sender := w.Add(draw.One(w.Rand(), "job", "plain-at-first"))
				sender.Start()
				if w.processes[sender] == nil {
					w.agree()
					w.start(sender)
				}
				outage := draw.Below(w.Rand(), 10*time.Second)
				for _, n := range draw.One(w.Rand(), subscribers, subscribers[len(subscribers)-1:]) {
					n.CutOff(outage)
				}
				w.run(w.anyTime(time.Second))
				sender.CutOff(w.anyTime(5 * time.Second))
				w.publish(sender)
				ends[name](w, sender)
				w.verify()
			})
		})
	}
}

// No user of topics gets any state of the sender. A member without topics tells them of the leave.
func TestSimulatedNobodyGetsTheFarewell(t *testing.T) {
	testenv.Slow(t)
	for name, publishes := range map[string]bool{"publisher": true, "subscriber": false} {
		t.Run(name, func(t *testing.T) {
			patientScenario(t, func(w *world, _, _ *sim.Node) {
				relay, sender := w.Add("plain"), w.Add("plain-at-first")
				w.run(settleTime)
				w.resetCounts()
				w.Split([]*sim.Node{relay, sender})
				w.start(sender)
				if publishes {
					w.publish(sender)
				}
				w.leave(sender)
				w.Heal()
				w.verify()
				if !publishes {
					w.expectNoNotices(w.Nodes()...)
				}
			})
		})
	}
}

// The other subscribers never list the sender, and the gossip about its leave has ended when they are back.
func TestSimulatedWholeLifeBehindAPartition(t *testing.T) {
	testenv.Slow(t)
	patientScenario(t, func(w *world, witness, _ *sim.Node) {
		relay := w.Add("plain")
		w.run(settleTime)
		sender := w.Add("brief")
		w.Split([]*sim.Node{witness, relay, sender})
		sender.Start()
		w.run(3 * time.Second)
		w.publish(sender)
		w.leave(sender)
		w.run(settleTime)
	})
}

// There are enough members for the witnesses to take turns.
func TestSimulatedCheckerFindsNoGapAmongManyWitnesses(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, max(seedCount()/4, 1), func(t *testing.T, seed uint64) {
		w := newWorld(t, sim.Options{Nodes: 20, Seed: seed, Config: func(int) hearsay.Config {
			return hearsay.Config{PauseTolerance: 100 * time.Second}
		}})
		w.Split(w.Nodes()[1+w.Rand().IntN(19):])
		sender := w.Add("job")
		must(t, w.Until(func() bool { return w.processes[sender] != nil && w.processes[sender].isKnown }, time.Minute))
		w.run(3 * time.Second)
		w.publish(sender)
		w.leave(sender)
		w.run(settleTime)
		w.Heal()
		w.verify()
	})
}

// The subscriber is cut off while the sender joins, crashes and is declared dead. It survives that with about a third
// of the seeds, in which it is probed late.
func TestSimulatedSenderDiesUnseen(t *testing.T) {
	sim.Seeds(t, seedCount(), func(t *testing.T, seed uint64) {
		w := newWorld(t, sim.Options{Nodes: 5, Seed: seed})
		w.Split([]*sim.Node{w.Node("n4")})
		sender := w.Add("job")
		sender.Start()
		must(t, w.Until(func() bool { return w.processes[sender].isKnown }, time.Minute))
		w.publish(sender)
		sender.Crash()
		must(t, w.Until(func() bool {
			m, _ := w.Node("n0").View().Get(sender.ID())
			return m.Status == hearsay.StatusDead
		}, time.Minute))
		w.run(time.Second) // the gossip about the death ends
		w.Heal()
		w.verify()
	})
}

// The subscriber shows the sender as dead before and after its own outage.
func TestSimulatedSenderReturnsAndLeavesUnseen(t *testing.T) {
	testenv.Slow(t)
	for _, age := range []time.Duration{10 * time.Second, 11 * time.Minute} {
		t.Run(age.String(), func(t *testing.T) {
			scenario(t, func(w *world, _, subscriber *sim.Node) {
				sender := w.Add("job")
				w.run(time.Second)
				w.publishTo(sender, 1, 100) // reminders cover only this other topic
				w.run(age)
				sender.CutOff(13 * time.Second)
				w.run(13 * time.Second)
				subscriber.CutOff(3 * time.Second)
				must(w.t, w.Until(func() bool {
					m, _ := w.Node("n0").View().Get(sender.ID())
					return m.Status.Live()
				}, time.Minute))
				w.publish(sender)
				w.leaveInHaste(sender)
			})
		})
	}
}

// The subscribers never learn that the only witness used topics.
func TestSimulatedWitnessLeavesUnheard(t *testing.T) {
	testenv.Slow(t)
	patientScenario(t, func(w *world, relay, _ *sim.Node) {
		w.leave(relay)
		w.downgraded = relay
		delete(w.processes, relay)
		relay.Start()
		witness := w.Add("plain-at-first")
		w.run(settleTime)
		sender := w.Add("brief")
		w.Split([]*sim.Node{relay, witness, sender})
		w.start(witness)
		sender.Start()
		w.run(3 * time.Second)
		w.publish(sender)
		w.leave(sender)
		w.run(settleTime)
		w.leave(witness)
	})
}

func TestSimulatedFirstUseReportsNoOldLeaves(t *testing.T) {
	testenv.Slow(t)
	w := newWorld(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)})
	late := w.Add("plain-at-first")
	for i := range 33 { // more than a report can name
		job := w.Add(fmt.Sprint("job", i))
		w.run(2 * time.Second)
		w.publish(job)
		w.leaveInHaste(job)
	}
	w.verify()
	w.resetCounts()
	w.start(late)
	w.verify()
	w.expectNoNotices(w.Nodes()[:2]...)
}

// Each job leaves while others start and end, so that no two digests stay equal.
func TestSimulatedCheckerFindsNoNeedlessNoticeAmongShortJobs(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, seedCount(), func(t *testing.T, seed uint64) {
		w := newWorld(t, sim.Options{Nodes: 5, Seed: seed, Link: sim.Link{Latency: 10 * time.Millisecond, Loss: 0.05}})
		subscribers := w.Nodes()
		for i := range 10 {
			job := w.Add(fmt.Sprint("job", i))
			job.Start()
			job.After(2*time.Second, func() {
				w.publish(job)
				job.Leave()
			})
			w.run(400 * time.Millisecond)
		}
		w.run(20 * time.Second)
		w.expectNoNotices(subscribers...)
	})
}

func TestSimulatedFarewellReachesAMemberThatGossipHasMissed(t *testing.T) {
	scenario(t, func(w *world, sender, subscriber *sim.Node) {
		subscriber.CutOff(time.Second + time.Millisecond)
		w.leave(sender)
		w.verify()
		w.expectNoNotices(w.Nodes()...)
	})
}

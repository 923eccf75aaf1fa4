package topic_test

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

var scenarioSeeds = flag.Int("scenario-seeds", 2, "the number of seeds for each scenario")

// scenario plays a fault among five nodes, and checks the guarantee afterwards. The sender has published before.
func scenario(t *testing.T, play func(w *world, sender, subscriber *sim.Node)) {
	sim.Seeds(t, *scenarioSeeds, func(t *testing.T, seed uint64) {
		w := newWorld(t, sim.Options{Nodes: 5, Seed: seed, Config: func(int) hearsay.Config {
			return hearsay.Config{StateFile: "state"}
		}})
		sender := w.Node("n4")
		w.publish(sender)
		w.verify()
		w.resetCounts()
		play(w, sender, w.Node("n3"))
		w.verify()
	})
}

func TestSimulatedBlockedLinkGivesANoticeForTheLastMessage(t *testing.T) {
	scenario(t, func(w *world, sender, subscriber *sim.Node) {
		w.Cut(sender, subscriber)
		w.publish(sender)
		if w.flush(sender) == nil {
			w.t.Error("Flush has hidden the loss")
		}
		w.verify()
		w.expectNoNotices(w.Nodes()[:3]...)
		if !w.hasFinding(sender, "topic_undelivered") {
			w.t.Error("there is no finding")
		}
		w.Heal()
		w.run(time.Minute)
		w.publish(sender)
		must(w.t, w.flush(sender))
		if w.hasFinding(sender, "topic_undelivered") {
			w.t.Error("the finding stays")
		}
	})
}

func TestSimulatedShortFaultsLoseNothing(t *testing.T) {
	scenario(t, func(w *world, sender, subscriber *sim.Node) {
		w.Cut(subscriber, sender)
		w.Node("n0").Pause(time.Second)
		w.publish(sender)
		w.publish(sender)
		w.run(5 * time.Second)
		w.Heal()
		w.verify()
		w.expectNoNotices(w.Nodes()...)
	})
}

func TestSimulatedSubscriptionThatTheSenderDoesNotKnowYet(t *testing.T) {
	scenario(t, func(w *world, sender, subscriber *sim.Node) {
		w.reader(subscriber).stop()
		w.run(5 * time.Second)
		w.subscribe(subscriber, 0)
		w.publish(sender)
	})
}

func TestSimulatedShortLivedPublisher(t *testing.T) {
	scenario(t, func(w *world, _, _ *sim.Node) {
		n := w.Add("job")
		n.Start()
		w.publish(n)
		must(w.t, w.flush(n))
		w.publish(n)
		w.publish(n)
		must(w.t, w.await(n, n.LeaveAndWait))
		w.verify()
		w.expectNoNotices(w.Nodes()...)
	})
}

func TestSimulatedLeaveBehindABlockedLink(t *testing.T) {
	scenario(t, func(w *world, sender, subscriber *sim.Node) {
		w.Cut(sender, subscriber)
		w.publish(sender)
		w.leave(sender)
		w.verify()
		w.expectNoNotices(w.Nodes()[:3]...)
	})
}

func TestSimulatedLeaveOvertakesTheStateOfANewPublisher(t *testing.T) {
	scenario(t, func(w *world, _, other *sim.Node) {
		w.Cut(other, nil)
		w.publish(other)
		other.Leave()
		must(w.t, w.Until(func() bool {
			own, _ := other.View().Get(other.ID())
			return own.Status == hearsay.StatusRemoved
		}, time.Minute))
		w.Heal()
		w.Cut(nil, other) // nobody can ask for its state
	})
}

// A job publishes one message and leaves, at each stage of its join, with a context that is already done.
func TestSimulatedHastyLeaveOfANewPublisher(t *testing.T) {
	testenv.Slow(t)
	for _, latency := range []time.Duration{time.Millisecond, 20 * time.Millisecond, 150 * time.Millisecond} {
		for hops := range time.Duration(12) {
			t.Run(fmt.Sprint(latency, "/", hops*latency), func(t *testing.T) {
				w := newWorld(t, sim.Options{Nodes: 5, Seed: testenv.Seed(uint64(hops) + 1), Link: sim.Link{Latency: latency}})
				job := w.Add("job")
				must(t, w.Until(func() bool { return w.processes[job] != nil }, time.Minute))
				w.run(hops * latency)
				w.publish(job)
				w.leaveInHaste(job)
				w.verify()
			})
		}
	}
}

func TestSimulatedHastyLeaveNamesTheTopicDespiteSlowProbes(t *testing.T) {
	w := newWorld(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Config: func(int) hearsay.Config {
		return hearsay.Config{ProbeInterval: 30 * time.Second}
	}})
	sender := w.Node("n2")
	w.Split([]*sim.Node{sender})
	w.publish(sender)
	err := w.await(sender, func(context.Context) error { return sender.LeaveAndWait(sender.Context(time.Millisecond)) })
	if err == nil || !strings.Contains(err.Error(), `messages of "first" may be lost`) {
		t.Errorf("the leave returns %v", err)
	}
}

func TestSimulatedHastyLeaveWithoutASeedDoesNotWait(t *testing.T) {
	scenario(t, func(w *world, _, _ *sim.Node) {
		job := w.Add("job")
		w.Split([]*sim.Node{job})
		w.run(time.Second)
		w.publish(job)
		began := w.Now()
		err := w.await(job, func(context.Context) error { return job.LeaveAndWait(job.Context(time.Millisecond)) })
		if took := w.Now() - began; took >= time.Second || err == nil || !strings.Contains(err.Error(), "may be lost") {
			w.t.Errorf("the leave returns %v after %v", err, took)
		}
	})
}

func TestSimulatedLeaveWithoutASeedAwaitsNoFarewell(t *testing.T) {
	scenario(t, func(w *world, _, _ *sim.Node) {
		job := w.Add("job")
		w.Split([]*sim.Node{job})
		w.run(time.Second)
		began := w.Now()
		must(w.t, w.await(job, job.LeaveAndWait))
		if took := w.Now() - began; took >= time.Second {
			w.t.Errorf("the leave takes %v", took)
		}
	})
}

func TestSimulatedLeaveReportsALossThatNobodyElseCan(t *testing.T) {
	scenario(t, func(w *world, _, other *sim.Node) {
		w.Split([]*sim.Node{other})
		w.publish(other)
		w.run(time.Minute)
		if err := w.await(other, other.LeaveAndWait); err == nil || !strings.Contains(err.Error(), "may be lost") {
			w.t.Errorf("the leave returns %v", err)
		}
	})
}

func TestSimulatedCrashAfterTheFirstMessage(t *testing.T) {
	scenario(t, func(w *world, _, other *sim.Node) {
		w.publish(other)
		other.Crash()
		w.verify()
		if w.reader(w.Node("n0")).notices == 0 {
			w.t.Error("there is no notice")
		}
	})
}

func TestSimulatedQuickRestartWithAQueue(t *testing.T) {
	scenario(t, func(w *world, sender, _ *sim.Node) {
		w.publish(sender)
		sender.Restart()
		w.publish(sender)
	})
}

func TestSimulatedGenerationThatTheSubscriberNeverSaw(t *testing.T) {
	scenario(t, func(w *world, sender, subscriber *sim.Node) {
		w.leave(sender)
		subscriber.CutOff(time.Second)
		sender.Start()
		w.run(300 * time.Millisecond)
		w.publish(sender)
		sender.Restart()
	})
}

func TestSimulatedSenderThatHearsNobody(t *testing.T) {
	scenario(t, func(w *world, sender, _ *sim.Node) {
		w.Cut(nil, sender)
		must(w.t, w.Until(sender.Isolated, time.Hour))
		w.run(time.Second)
		w.publish(sender)
		if w.flush(sender) == nil {
			w.t.Error("Flush has hidden the loss")
		}
		w.Heal()
		w.agree()
	})
}

func TestSimulatedSenderThatIsCutOffAndNeverReturns(t *testing.T) {
	testenv.Slow(t)
	scenario(t, func(w *world, sender, _ *sim.Node) {
		w.Split([]*sim.Node{sender})
		w.run(2 * time.Minute)
		w.publish(sender)
		sender.Crash()
		w.run(4 * time.Minute)
	})
}

func TestSimulatedSenderLivesOnlyBeyondAPartition(t *testing.T) {
	testenv.Slow(t)
	for name, length := range map[string]time.Duration{"an hour": time.Hour, "until all is forgotten": 8 * 24 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, sim.Options{Nodes: 4, Seed: testenv.Seed(1), Config: func(int) hearsay.Config {
				return hearsay.Config{ProbeInterval: time.Minute}
			}})
			near := w.Nodes()[2:4]
			w.Split(near)
			w.run(length)
			n := w.Add("job")
			n.Start()
			w.run(11 * time.Hour) // no member reports a process of this age
			w.publish(n)
			n.Crash()
			w.run(length)
			w.Heal()
			w.agree()
			w.verify()
		})
	}
}

func TestSimulatedSubscriberAndSenderStartOnDifferentSides(t *testing.T) {
	for _, length := range []time.Duration{time.Minute, 2 * time.Hour} {
		t.Run(length.String(), func(t *testing.T) {
			w := newWorld(t, sim.Options{Nodes: 4, SeedNodes: 4, Seed: testenv.Seed(1), Config: func(int) hearsay.Config {
				return hearsay.Config{ProbeInterval: min(length/60, time.Minute)}
			}})
			step := min(length, time.Hour)
			w.Split(w.Nodes()[2:4])
			w.run(length)
			w.Node("n3").Restart()
			n := w.Add("job")
			n.Start()
			w.run(step)
			w.publish(n)
			n.Crash()
			w.run(step)
			w.Heal()
			w.agree()
			w.run(step)
			w.verify()
		})
	}
}

func TestSimulatedFirstMessageDuringALeave(t *testing.T) {
	scenario(t, func(w *world, _, _ *sim.Node) {
		n := w.Add("plain")
		n.Start()
		w.run(5 * time.Second)
		n.Leave()
		w.start(n)
		w.publish(n)
	})
}

func TestSimulatedSenderComesAndGoesDuringAPause(t *testing.T) {
	testenv.Slow(t)
	w := newWorld(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Config: func(int) hearsay.Config {
		return hearsay.Config{ProbeInterval: 5 * time.Second}
	}})
	w.run(time.Minute)                 // or the notice of its join would come after the pause
	w.Node("n2").CutOff(2 * time.Hour) // or its socket would keep the gossip
	w.Node("n2").Pause(2 * time.Hour)
	w.run(5 * time.Minute)
	n := w.Add("job")
	n.Start()
	w.run(time.Hour) // no member reports a process of this age
	w.publish(n)
	w.leave(n)
	w.run(2 * time.Hour)
	w.agree()
	w.verify()
}

func TestSimulatedMemberWithoutTopics(t *testing.T) {
	scenario(t, func(w *world, sender, _ *sim.Node) {
		plain := w.Add("plain")
		for range 2 {
			plain.Start()
			w.run(5 * time.Second)
			w.publish(sender)
			must(w.t, w.flush(sender))
			w.leave(plain)
		}
		w.verify()
		w.expectNoNotices(w.Nodes()...)
	})
}

func TestSimulatedSenderLeavesWhileTheSubscriberJoins(t *testing.T) {
	testenv.Slow(t)
	for _, delay := range []time.Duration{time.Millisecond, 2 * time.Second, 20 * time.Minute} {
		scenario(t, func(w *world, sender, subscriber *sim.Node) {
			w.leave(subscriber)
			subscriber.CutOff(delay)
			subscriber.Start()
			w.publish(sender)
			w.leave(sender)
			w.run(delay)
			w.agree()
		})
	}
}

// The seed lists the sender, but has none of its state. A removal would make it look as if it had never published.
func TestSimulatedLeaveDuringTheJoinGivesANotice(t *testing.T) {
	scenario(t, func(w *world, _, _ *sim.Node) {
		members := w.Nodes()
		job := w.Add("job")
		must(w.t, w.Until(func() bool { return job.Running() && job.Generation() != 0 }, time.Minute))
		for _, n := range members {
			w.Cut(n, job)
		}
		w.publish(job)
		w.leave(job)
		if !w.processes[job].isKnown || len(w.published) != 2 {
			w.t.Fatal("the job has not published, or no member has listed it")
		}
	})
}

package topic_test

import (
	"context"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// A member without topics and one that only subscribes fail in every way, while the others publish.
func TestSimulatedCheckerFindsNoNoticeForQuietMembers(t *testing.T) {
	sim.Seeds(t, seedCount(), func(t *testing.T, seed uint64) {
		w := randomWorld(t, seed, sim.Link{})
		others := w.Nodes()
		quiet := []*sim.Node{w.Add("plain"), w.Add("subscriber")}
		w.run(10 * time.Second)
		faults := []struct {
			name  string
			begin func(*sim.Node)
		}{
			{"crash", (*sim.Node).Crash},
			{"leave", w.leave},
			{"hasty leave", w.leaveInHaste},
			{"pause", func(n *sim.Node) { n.Pause(20 * time.Second) }},
			{"partition", func(n *sim.Node) { w.Split([]*sim.Node{n}) }},
			{"partition of both", func(*sim.Node) { w.Split(quiet) }},
			{"crash loop", func(n *sim.Node) {
				for range 3 {
					n.Restart()
					w.run(w.anyTime(time.Second))
				}
			}},
		}
		for range 4 {
			n, fault := draw.One(w.Rand(), quiet...), draw.One(w.Rand(), faults...)
			t.Logf("%v: %s: %v", w.Now(), fault.name, n)
			fault.begin(n)
			w.publish(draw.One(w.Rand(), others...))
			w.run(draw.Below(w.Rand(), time.Minute))
			w.Heal()
			n.Start()
			w.run(5 * time.Second) // a running suspicion can still end in a verdict
			w.agree()
			w.verify()
			w.expectNoNotices(others...)
		}
	})
}

// A member that all know as quiet publishes and ends, while only one other hears of it.
func TestSimulatedCheckerFindsNoGapAfterAMissedAnnouncement(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, seedCount(), func(t *testing.T, seed uint64) {
		w := randomWorld(t, seed, sim.Link{})
		witness, sender := w.anyNode(), w.Add("job")
		w.run(draw.One(w.Rand(), 10*time.Second, 11*time.Minute))
		w.Split([]*sim.Node{witness, sender})
		w.run(w.anyTime(time.Minute))
		w.publish(sender)
		must(t, w.Until(func() bool { return w.reader(witness).messages > 0 }, time.Minute))
		draw.One(w.Rand(), (*sim.Node).Crash, (*sim.Node).Restart, w.leave, w.leaveInHaste)(sender)
		w.run(w.anyTime(time.Minute))
		w.Heal()
		w.agree()
		w.verify()
	})
}

func TestSimulatedCrashWithoutTheQuietMarkGivesANotice(t *testing.T) {
	scenario(t, func(w *world, _, subscriber *sim.Node) {
		plain := w.Add("plain")
		plain.Start()
		must(w.t, nodeapi.Of(plain).Host.EndQuiet())
		w.run(5 * time.Second)
		plain.Crash()
		w.verify()
		if got := w.reader(subscriber).notices; got != 1 {
			w.t.Errorf("%d notices", got)
		}
	})
}

func TestSimulatedNoticeOfAMissedAnnouncementPrecedesTheNextProcess(t *testing.T) {
	scenario(t, func(w *world, _, subscriber *sim.Node) {
		sender := w.Node("n2")
		subscriber.CutOff(300 * time.Millisecond)
		w.publish(sender)
		w.run(5 * time.Millisecond)
		sender.Restart()
		w.publish(sender)
	})
}

func TestSimulatedWaitConvergedAnnouncesAPublisher(t *testing.T) {
	scenario(t, func(w *world, _, subscriber *sim.Node) {
		sender, hasWaited := w.Node("n2"), false
		sender.CutOff(300 * time.Millisecond)
		_, err := topics[0].Publisher(sender)
		must(w.t, err)
		sender.Go(func() {
			_, err = sender.WaitConverged(context.Background())
			hasWaited = true
		})
		must(w.t, w.Until(func() bool { return hasWaited }, time.Minute))
		must(w.t, err)
		w.resetCounts()
		w.Split([]*sim.Node{sender})
		w.publish(sender)
		sender.Crash()
		w.verify()
		if w.reader(subscriber).notices == 0 {
			w.t.Error("there is no notice")
		}
	})
}

// A host loses its network, publishes for the first time, and is restarted twice before the network is back.
func TestSimulatedNextProcessAnnouncesAnUnheardPublisher(t *testing.T) {
	scenario(t, func(w *world, _, subscriber *sim.Node) {
		sender := w.Node("n2")
		w.Split([]*sim.Node{sender})
		w.run(time.Minute)
		w.publish(sender)
		sender.Restart()
		w.run(time.Minute)
		w.leave(sender)
		sender.Start()
		w.Heal()
		w.agree()
		w.verify()

		// That process has not published, so the ones after it are quiet again.
		sender.Restart()
		w.verify()
		w.resetCounts()
		sender.Crash()
		w.verify()
		w.expectNoNotices(subscriber)
	})
}

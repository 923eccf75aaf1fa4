package topic_test

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/topic"
)

// flood is a number of the largest messages that no queue holds.
const flood = 140

func TestSimulatedSlowReaderDelaysNoOther(t *testing.T) {
	w := newWorld(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)})
	n := w.Node("n0")
	slow := w.subscribe(n, 0)
	slow.stalledUntil = w.Now() + 10*time.Second
	for range flood {
		w.publishTo(n, 0, topic.MaxBytes)
		w.run(time.Millisecond)
	}
	w.verify()
	if fast := w.reader(n); fast.messages != flood || fast.worstDelay > time.Millisecond {
		t.Errorf("the other reader got %d messages within %v", fast.messages, fast.worstDelay)
	}
	if slow.notices != 1 || !w.hasFinding(n, "topic_overflow") {
		t.Errorf("want a notice and a finding, got %d notices", slow.notices)
	}
}

func TestSimulatedFullOutboxGivesANoticeBeforeTheNextMessage(t *testing.T) {
	testenv.Slow(t)
	w := newWorld(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)})
	for range flood {
		w.publishTo(w.Node("n0"), 0, topic.MaxBytes)
	}
	w.verify()
	if r := w.reader(w.Node("n1")); r.messages == 0 || r.messages == flood {
		t.Errorf("%d of %d messages have arrived", r.messages, flood)
	}
}

// The sender gives up the messages of each batch while it is on its way, and gossip brings that news first.
func TestSimulatedOverloadedLinkStillCarriesMessages(t *testing.T) {
	testenv.Slow(t)
	scenario(t, func(w *world, sender, subscriber *sim.Node) {
		w.SetLink(sender, subscriber, sim.Link{Latency: 150 * time.Millisecond, Loss: 0.05})
		publishFor := func(seconds int) {
			for range 4 * seconds {
				w.publishTo(sender, 0, 50<<10)
				w.run(time.Second / 4)
			}
		}
		publishFor(20)
		w.resetCounts()
		publishFor(20)
		if r := w.reader(subscriber); r.messages == 0 || r.notices == 0 {
			w.t.Errorf("want both messages and notices, got %d and %d", r.messages, r.notices)
		}
	})
}

// A reader that reloads at a notice, and then applies an older message, needs another notice for the newer ones that it lacks.
func TestSimulatedLateBatchIsFollowedByANotice(t *testing.T) {
	scenario(t, func(w *world, sender, subscriber *sim.Node) {
		w.SetLink(sender, subscriber, sim.Link{Latency: 4 * time.Second, Duplicate: 1})
		w.publish(sender)
		w.run(time.Millisecond)
		for range flood {
			w.publishTo(sender, 0, topic.MaxBytes)
		}
		w.run(3500 * time.Millisecond)
		r := w.reader(subscriber)
		if r.messages != 0 || r.notices == 0 {
			w.t.Fatalf("want a notice ahead of the batch, got %d messages and %d notices", r.messages, r.notices)
		}
		w.resetCounts()
		w.run(time.Second)
		if r.messages != 1 || r.notices != 1 {
			w.t.Errorf("want the late message and a notice, got %d and %d", r.messages, r.notices)
		}
	})
}

func TestSimulatedLoneMessageLeavesAtOnce(t *testing.T) {
	scenario(t, func(w *world, sender, subscriber *sim.Node) {
		w.Cut(sender, w.Node("n0"))
		for range 5 {
			w.publish(sender)
			w.run(50 * time.Millisecond)
		}
		if r := w.reader(subscriber); r.messages != 5 || r.worstDelay > 2*time.Millisecond {
			w.t.Errorf("%d messages within %v, over a link of at most 2 ms", r.messages, r.worstDelay)
		}
	})
}

// packetsIn returns the number of datagrams that all nodes send in a time.
func (w *world) packetsIn(d time.Duration) uint64 {
	before, _ := w.Sent()
	w.run(d)
	after, _ := w.Sent()
	return after - before
}

func TestSimulatedIdleTopicsSendNothing(t *testing.T) {
	testenv.Slow(t)
	scenario(t, func(w *world, _, _ *sim.Node) {
		c, err := sim.New(sim.Options{Nodes: len(w.Nodes()), Seed: w.Rand().Uint64()})
		must(w.t, err)
		defer c.Close()
		plain := &world{Cluster: c, t: w.t}
		plain.run(2 * time.Minute)
		w.run(2*time.Minute - w.Now())
		if with, without := w.packetsIn(5*time.Minute), plain.packetsIn(5*time.Minute); with > without+without/100 {
			w.t.Errorf("%d datagrams with topics, and %d without", with, without)
		}
	})
}

// keepsUp publishes 2,000 messages a second.
func keepsUp(t *testing.T, nodes int, roundTrip, length time.Duration) {
	w := newWorld(t, sim.Options{Nodes: nodes, Seed: testenv.Seed(1), Converged: true, Link: sim.Link{Latency: roundTrip / 2}})
	sender := w.Nodes()[0]
	stop := sender.Every(500*time.Microsecond, func() { w.publish(sender) })
	packets := w.packetsIn(length)
	stop()
	w.verify()
	w.expectNoNotices(w.Nodes()...)
	var worst time.Duration
	for _, r := range w.readers {
		worst = max(worst, r.worstDelay)
	}
	perDelivery := float64(packets) / float64(len(w.published)*(nodes-1))
	t.Logf("the worst delay is %v, with %.2f datagrams for each message and subscriber", worst, perDelivery)
	if worst > length/2 || perDelivery > 0.5 {
		t.Error("the sender falls behind, or does not batch")
	}
}

func TestSimulatedMessagesAreBatched(t *testing.T) { keepsUp(t, 8, 200*time.Microsecond, time.Second) }

func TestSimulatedTricklesAreBatched(t *testing.T) {
	w := newWorld(t, sim.Options{Nodes: 8, Seed: testenv.Seed(1), Converged: true})
	sender := w.Node("n0")
	sender.Every(4*time.Millisecond, func() { w.publishTo(sender, 0, 10) })
	w.run(time.Second) // the bucket runs empty
	before := len(w.published)
	calls := int(w.packetsIn(2*time.Second)) / 2
	// A pause of 21 ms gathers 6 messages. The datagrams include probes.
	if perCall := 7 * (len(w.published) - before) / calls; perCall < 5 {
		t.Errorf("a call carries %d messages", perCall)
	}
}

func TestSimulatedLightTrafficIsNotDelayed(t *testing.T) {
	w := newWorld(t, sim.Options{Nodes: 8, Seed: testenv.Seed(1), Converged: true})
	sender := w.Node("n0")
	for range 100 { // an earlier burst must not count for long
		w.publish(sender)
	}
	w.run(time.Second)
	w.resetCounts()
	for range 200 {
		w.publish(sender)
		w.run(time.Duration(w.Rand().Int64N(int64(20 * time.Millisecond))))
	}
	w.run(time.Second)
	// A message can wait for the call before it, so it takes up to three trips of 2 ms.
	if r := w.reader(w.Node("n1")); r.messages != 200 || r.worstDelay > 6*time.Millisecond {
		t.Errorf("%d messages within %v", r.messages, r.worstDelay)
	}
}

func TestSimulatedDistantSubscribersKeepUp(t *testing.T) {
	testenv.Slow(t)
	keepsUp(t, 8, 80*time.Millisecond, 4*time.Second)
}

func TestSimulatedManySubscribersKeepUp(t *testing.T) {
	testenv.Long(t)
	keepsUp(t, 128, time.Millisecond, time.Second)
}

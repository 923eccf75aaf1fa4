package topic_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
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

// newAudience returns a cluster whose first node has published once, because the first call to a member can need a greeting.
func newAudience(t *testing.T, nodes int, link sim.Link) (w *world, sender *sim.Node) {
	w = newWorld(t, sim.Options{Nodes: nodes, Seed: testenv.Seed(1), Converged: true, Link: link})
	sender = w.Nodes()[0]
	w.publish(sender)
	w.run(time.Second)
	w.resetCounts()
	return w, sender
}

// stream is steady traffic from the first node to all others.
type stream struct {
	nodes int
	// rate is the number of messages in a second.
	rate int
	// roundTrip is the same on all links.
	roundTrip time.Duration
	length    time.Duration
}

// play returns the longest delay of a message, and the number of datagrams for each message and subscriber.
func (s stream) play(t *testing.T) (worst time.Duration, perDelivery float64) {
	w, sender := newAudience(t, s.nodes, sim.Link{Latency: s.roundTrip / 2})
	stop := sender.Every(time.Second/time.Duration(s.rate), func() { w.publish(sender) })
	packets := w.packetsIn(s.length)
	stop()
	w.verify()
	w.expectNoNotices(w.Nodes()...)
	worst = w.worstDelay()
	perDelivery = float64(packets) / float64((len(w.published)-1)*(s.nodes-1))
	t.Logf("%+v: the worst delay is %v, with %.2f datagrams for each message and subscriber", s, worst, perDelivery)
	return worst, perDelivery
}

// worstDelay returns the longest delay of a message in any subscription.
func (w *world) worstDelay() (worst time.Duration) {
	for _, r := range w.readers {
		worst = max(worst, r.worstDelay)
	}
	return worst
}

// delayLimit is the round trip of the call before a message, and the message's own way.
func (s stream) delayLimit() time.Duration { return s.roundTrip * 3 / 2 }

// batchedDatagrams is the most that play returns if four messages share a request and its response.
const batchedDatagrams = 0.5

// expectBatches needs a round trip in which many messages are published.
func (s stream) expectBatches(t *testing.T) {
	if worst, perDelivery := s.play(t); worst > s.length/2 || perDelivery > batchedDatagrams {
		t.Error("the sender falls behind, or does not batch")
	}
}

func TestSimulatedMessagesWaitOnlyForTheCallBeforeThem(t *testing.T) {
	for _, rate := range []int{300, 2000} {
		for _, roundTrip := range []time.Duration{200 * time.Microsecond, 2 * time.Millisecond} {
			s := stream{nodes: 8, rate: rate, roundTrip: roundTrip, length: time.Second / 4}
			if worst, _ := s.play(t); worst > s.delayLimit() {
				t.Errorf("a message took %v, want at most %v", worst, s.delayLimit())
			}
		}
	}
}

func TestSimulatedMessagesAreBatched(t *testing.T) {
	stream{nodes: 8, rate: 2000, roundTrip: 4 * time.Millisecond, length: time.Second}.expectBatches(t)
}

// Subscribers share encoded batches. But the farther one must not get the second message alone, as the nearer one did.
func TestSimulatedBatchHasAllWaitingMessages(t *testing.T) {
	w := newWorld(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Converged: true, Link: sim.Link{Latency: time.Millisecond}})
	sender, far := w.Node("n0"), w.Node("n2")
	w.publish(sender)
	w.run(time.Second)
	w.SetLink(sender, far, sim.Link{Latency: 1500 * time.Microsecond})
	w.SetLink(far, sender, sim.Link{Latency: 1500 * time.Microsecond})
	w.resetCounts()
	// n1 acknowledges the first message after 2 ms, and n2 after 3 ms.
	for _, pause := range []time.Duration{time.Millisecond, 1500 * time.Microsecond, 2200 * time.Microsecond} {
		w.publish(sender)
		w.run(pause)
	}
	if got := w.reader(far).messages; got != 3 {
		t.Errorf("two calls have brought %d of 3 messages", got)
	}
}

func TestSimulatedBusyPublisherDetectsFailures(t *testing.T) {
	testenv.Slow(t)
	w := newWorld(t, sim.Options{Nodes: 8, Seed: testenv.Seed(1), Converged: true})
	sender, crashed := w.Node("n0"), w.Node("n7")
	for _, n := range w.Nodes() {
		n.Go(func() {
			for event := range n.Events(context.Background(), 256) {
				e, ok := event.(hearsay.MemberStatusChanged)
				if ok && e.Member.ID != crashed.ID() && e.Member.Status != hearsay.StatusUp {
					t.Errorf("%v: %v takes %s for %v", w.Now(), n, e.Member.ID, e.Member.Status)
				}
			}
		})
	}
	stop := sender.Every(500*time.Microsecond, func() { w.publishTo(sender, 0, 10) })
	w.run(2 * time.Second)
	crashed.Crash()
	must(t, w.Until(func() bool { return w.Agreed() }, settleTime))
	stop()
	w.verify()
	w.expectNoNotices(w.Nodes()...)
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
	stream{nodes: 8, rate: 2000, roundTrip: 80 * time.Millisecond, length: 4 * time.Second}.expectBatches(t)
}

func TestSimulatedManySubscribersKeepUp(t *testing.T) {
	testenv.Long(t)
	stream{nodes: 128, rate: 2000, roundTrip: time.Millisecond, length: time.Second}.expectBatches(t)
}

// Eight messages a second come at random times, so some follow each other closely.
func TestSimulatedLightTrafficToManySubscribersIsNotDelayed(t *testing.T) {
	testenv.Slow(t)
	const messages = 200
	w, sender := newAudience(t, 40, sim.Link{Latency: time.Millisecond, Spread: time.Millisecond})
	for range messages {
		w.publish(sender)
		w.run(time.Duration(w.Rand().ExpFloat64() * float64(time.Second/8)))
	}
	w.run(time.Second)
	// A message can wait for the call before it, so it takes up to three trips of 2 ms.
	if got, worst := w.reader(w.Nodes()[1]).messages, w.worstDelay(); got != messages || worst > 6*time.Millisecond {
		t.Errorf("%d messages within %v", got, worst)
	}
}

// In these tests, the spacing is much longer than the round trip. Without it, each call would carry one message.
const (
	spacedNodes     = 37
	spacing         = 3500 * time.Microsecond // for 36 subscribers
	leakInterval    = 2 * time.Millisecond
	spacedRoundTrip = 200 * time.Microsecond
)

func TestSimulatedSustainedLoadIsSpaced(t *testing.T) {
	testenv.Slow(t)
	s := stream{nodes: spacedNodes, rate: 4000, roundTrip: spacedRoundTrip, length: time.Second / 4}
	if worst, perDelivery := s.play(t); worst > spacing+leakInterval+s.roundTrip || perDelivery > batchedDatagrams {
		t.Error("messages wait for more than the spacing, or are not batched")
	}
	s.rate = 240
	if worst, _ := s.play(t); worst > s.roundTrip {
		t.Error("messages that are further apart than the spacing wait")
	}
}

// Calls that began together would wait for each other on a real host.
func TestSimulatedSpacedSubscribersTakeTurns(t *testing.T) {
	w, sender := newAudience(t, spacedNodes, sim.Link{Latency: spacedRoundTrip / 2})
	w.publishEvery(sender, 2*spacedRoundTrip, 50)
	for range 20 {
		w.resetCounts()
		w.publishEvery(sender, 2*spacedRoundTrip, 1)
		if !slices.ContainsFunc(w.Nodes(), func(n *sim.Node) bool { return w.reader(n).messages == 0 }) {
			t.Fatal("all subscribers got a call at once")
		}
	}
}

// publishEvery publishes some messages, with a pause after each.
func (w *world) publishEvery(n *sim.Node, pause time.Duration, messages int) {
	for range messages {
		w.publish(n)
		w.run(pause)
	}
}

func TestSimulatedBurstsAreNotSpaced(t *testing.T) {
	w, sender := newAudience(t, spacedNodes, sim.Link{Latency: spacedRoundTrip / 2})
	w.publishEvery(sender, 2*spacedRoundTrip, 50) // earlier load must not count for long
	w.run(10 * spacing)
	for _, burst := range []struct {
		messages int
		pause    time.Duration
	}{{6, 2 * spacedRoundTrip}, {100, spacedRoundTrip / 30}} {
		w.resetCounts()
		w.publishEvery(sender, burst.pause, burst.messages)
		w.run(10 * spacing)
		if got, worst := w.reader(w.Nodes()[1]).messages, w.worstDelay(); got != burst.messages || worst > spacedRoundTrip*3/2 {
			t.Errorf("%d of %d messages within %v", got, burst.messages, worst)
		}
	}
}

func TestSimulatedFlushDoesNotWaitForTheSpacing(t *testing.T) {
	w, sender := newAudience(t, spacedNodes, sim.Link{Latency: spacedRoundTrip / 2})
	w.publishEvery(sender, 2*spacedRoundTrip, 50)
	if w.worstDelay() < spacing/2 {
		t.Fatal("the load is not spaced")
	}
	must(t, w.flush(sender))
	// The flushes fall on all phases of the spacing.
	for range 10 {
		w.resetCounts()
		w.publish(sender)
		must(t, w.flush(sender))
		if got := w.worstDelay(); got > spacedRoundTrip {
			t.Errorf("a flushed message took %v", got)
		}
	}
}

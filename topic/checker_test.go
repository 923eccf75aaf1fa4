package topic_test

import (
	"cmp"
	"flag"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

var seedsFlag = flag.Int("seeds", 0, "the number of seeds for the checker")

func seedCount() int { return cmp.Or(*seedsFlag, testenv.Size(2, 20)) }

// randomWorld varies the size of the cluster, and the settings that change what members see of each other.
func randomWorld(t *testing.T, seed uint64, link sim.Link) *world {
	config := hearsay.Config{QuickReturn: seed%5 == 0}
	if hasStateFiles(seed) {
		config.StateFile = "state"
	}
	return newWorld(t, sim.Options{Nodes: 3 + int(seed%3), Seed: seed, Link: link, Config: func(int) hearsay.Config { return config }})
}

func hasStateFiles(seed uint64) bool { return seed%2 == 0 }

func (w *world) anyNode() *sim.Node { return draw.One(w.Rand(), w.Nodes()...) }

// anyTime returns a millisecond to limit, with each order of magnitude equally likely.
func (w *world) anyTime(limit time.Duration) time.Duration {
	return draw.Between(w.Rand(), time.Millisecond, limit.Truncate(time.Millisecond))
}

// chatter makes random nodes publish bursts within a time.
func (w *world) chatter(bursts int, within time.Duration) {
	for range bursts {
		w.At(w.Now()+draw.Below(w.Rand(), within), func() {
			n, index := w.anyNode(), w.Rand().IntN(len(topics))
			for range 1 + w.Rand().IntN(3) {
				w.publishTo(n, index, 4<<w.Rand().IntN(10))
			}
		})
	}
}

// faults returns faults that end after a time, or when the network heals and all nodes start.
func (w *world) faults() []func(*sim.Node, time.Duration) {
	faults := draw.Faults(
		func(n *sim.Node, _ time.Duration) { n.Restart() },
		func(n *sim.Node, _ time.Duration) { n.Leave() },
		func(n *sim.Node, _ time.Duration) { w.Cut(n, w.anyNode()) },
		func(n *sim.Node, _ time.Duration) {
			w.SetLink(n, nil, sim.Link{Latency: time.Millisecond, Spread: 300 * time.Millisecond, Loss: 0.3, Duplicate: 0.2})
		},
		func(n *sim.Node, d time.Duration) { w.reader(n).stalledUntil = w.Now() + d },
		func(n *sim.Node, d time.Duration) {
			p := w.processes[n]
			p.readers[0].stop()
			n.After(w.anyTime(d), func() { p.readers[0] = w.subscribe(n, 0) })
		},
		func(n *sim.Node, d time.Duration) {
			n.Restart()
			n.After(w.anyTime(d), func() {
				w.publish(n)
				w.At(w.Now(), n.Restart)
			})
		},
	)
	// The order decides what a seed does, and make mechanisms relies on the default seeds.
	return slices.Insert(faults, 2, (*sim.Node).CrashFor)
}

// episode causes a few faults and repairs them. With many, the notices of one would hide those missing for another.
func (w *world) episode(length time.Duration) {
	end, faults := w.Now()+length, w.faults()
	w.chatter(w.Rand().IntN(16), length+time.Second)
	for range 1 + w.Rand().IntN(3) {
		w.run(w.anyTime(length / 4))
		n := w.anyNode()
		w.publish(n)
		draw.One(w.Rand(), faults...)(n, (end-w.Now())>>w.Rand().IntN(3))
		w.publish(n)
	}
	w.run(end - w.Now())
	w.Heal()
	w.run(20 * time.Second) // a leave ends
	for _, n := range w.Nodes() {
		n.Start()
	}
	w.agree()
}

func TestSimulatedCheckerFindsNoGapWithoutANotice(t *testing.T) {
	sim.Seeds(t, seedCount(), func(t *testing.T, seed uint64) { randomWorld(t, seed, sim.Link{}).playEpisodes() })
}

func TestSimulatedCheckerFindsNoGapAmongPublishers(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, seedCount(), func(t *testing.T, seed uint64) {
		w := randomWorld(t, seed, sim.Link{})
		w.opensAtStart = true
		for _, n := range w.Nodes() {
			w.openPublisher(n)
		}
		w.run(time.Second)
		w.playEpisodes()
	})
}

// playEpisodes checks the guarantee after each of several episodes.
func (w *world) playEpisodes() {
	for range 4 {
		length := time.Second << w.Rand().IntN(8)
		if w.Rand().IntN(200) == 0 {
			length = 3 * time.Hour
		}
		w.episode(length)
		w.verify()
	}
	// Delivery must have resumed.
	w.resetCounts()
	for _, n := range w.Nodes() {
		w.publish(n)
	}
	w.verify()
	for _, n := range w.Nodes() {
		if got := w.reader(n).messages; got != len(w.Nodes()) {
			w.t.Errorf("after the faults, %v got %d of %d messages", n, got, len(w.Nodes()))
		}
	}
}

func TestSimulatedCheckerFindsNoNeedlessNotice(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, seedCount(), func(t *testing.T, seed uint64) {
		link := sim.Link{Latency: time.Millisecond, Spread: 5 * time.Millisecond, Loss: float64(seed%7) / 120, Duplicate: 0.01}
		w := randomWorld(t, seed, link)
		w.chatter(20, 5*time.Second)
		w.run(5 * time.Second)
		w.expectNoNotices(w.Nodes()...)
		for i, n := range w.Nodes() {
			w.chatter(10, 5*time.Second)
			w.publish(n)
			w.publish(n)
			w.leave(n)
			n.Start()
			w.publish(n)
			w.run(15 * time.Second)
			w.expectNoNotices(slices.Delete(slices.Clone(w.Nodes()), i, i+1)...)
			// For each sender: its earlier generations, its old floor, and the floor for this subscription.
			if got := w.reader(n).notices; got > 3*(len(w.Nodes())-1) {
				t.Errorf("the new subscription of %v got %d notices", n, got)
			}
			w.resetCounts()
		}
		w.verify()
		w.expectNoNotices(w.Nodes()...)
	})
}

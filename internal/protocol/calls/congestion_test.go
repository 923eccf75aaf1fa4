package calls

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// bottleneck is a link with a drop-tail queue on the way to the receivers.
type bottleneck struct {
	byteTime, queue, oneWay time.Duration
	freeAt                  Instant
	passed, dropped         int
}

// pass returns the time that some bytes take, or false if they are dropped.
func (b *bottleneck) pass(now Instant, bytes int) (time.Duration, bool) {
	if b.freeAt.Sub(now) > b.queue {
		b.dropped++
		return 0, false
	}
	b.passed++
	b.freeAt = max(b.freeAt, now).Add(time.Duration(bytes+Overhead) * b.byteTime)
	return b.freeAt.Sub(now) + b.oneWay, true
}

func (b *bottleneck) travel(w *world) func(*message) (time.Duration, bool) {
	return func(m *message) (time.Duration, bool) {
		if m.isAnswer {
			return b.oneWay, true
		}
		return b.pass(w.now, len(m.Message.Payload))
	}
}

// renoFlow is a model of a TCP connection that always has data.
type renoFlow struct {
	window    float64
	flying    []renoSegment
	reducedAt Instant
	delivered int
}

type renoSegment struct {
	sentAt, ackedAt Instant
	arrives         bool
}

func (f *renoFlow) step(now Instant, link *bottleneck) {
	for len(f.flying) > 0 && f.flying[0].ackedAt <= now {
		if s := pop(&f.flying); s.arrives {
			f.window, f.delivered = f.window+0.53/f.window, f.delivered+fragmentBytes
		} else if s.sentAt >= f.reducedAt {
			f.window, f.reducedAt = max(f.window*0.7, 2), now
		}
	}
	for len(f.flying) < int(f.window) {
		_, arrives := link.pass(now, fragmentBytes)
		f.flying = append(f.flying, renoSegment{now, link.freeAt.Add(2 * link.oneWay), arrives})
	}
}

// keepSending begins a new call whenever one arrives.
func (w *world) keepSending(size int) {
	w.handle = func(_ uint64, r *Request) {
		w.receivers[0].Answer(w.now, r, nil, false)
		w.call(size, never)
	}
	for range 3 {
		w.call(size, never)
	}
}

func TestCallsShareALinkWithTCP(t *testing.T) {
	testenv.Slow(t)
	for _, queue := range []time.Duration{20 * time.Millisecond, 100 * time.Millisecond} {
		w, tcp := newWorld(1), renoFlow{window: 10}
		link := bottleneck{byteTime: 800 * time.Nanosecond, queue: queue, oneWay: time.Millisecond}
		w.travel = link.travel(w)
		for w.keepSending(64 << 10); w.now < Instant(30*time.Second); w.run(300*time.Microsecond, nil) {
			tcp.step(w.now, &link)
		}
		share, loss := 100*w.bytesTo(0)/(w.bytesTo(0)+tcp.delivered), 100*float64(link.dropped)/float64(link.passed)
		if t.Logf("a queue of %v: %d %% of the link, %.1f %% loss", queue, share, loss); share < 25 || share > 60 || loss > 5 {
			t.Fail()
		}
	}
}

func TestPauseOfTheReceiverLeavesTheWindow(t *testing.T) {
	for _, size := range []int{3 * fragmentBytes, MaxBytes} {
		w := newWorld(1)
		w.echoLarge(t, 4)
		before, resumesAt := w.caller.peers[0].path.controller.window(), w.now.Add(50*time.Millisecond)
		w.travel = func(*message) (time.Duration, bool) { return max(resumesAt.Sub(w.now), time.Millisecond), true }
		w.run(period, w.call(size, never).IsOver)
		if after := w.caller.peers[0].path.controller.window(); after < before || w.caller.Stats.Repeated == 0 {
			t.Errorf("the window was %d, and is %d after %d timeouts", before, after, w.caller.Stats.Repeated)
		}
	}
}

// Table 1 of RFC 9438 has the mean windows at a round trip of 100 ms.
func TestCubicHasThePublishedResponse(t *testing.T) {
	testenv.Slow(t)
	const roundTrip = 100 * time.Millisecond
	for betweenLosses, want := range map[int]int{100: 12, 1000: 38, 10_000: 187, 100_000: 1054} {
		c, now, last := newCubic(fragmentBytes), Instant(0), Instant(0)
		for loss := range 40 {
			if loss == 30 {
				last = now
			}
			c.plateau = 0 // the table is without fast convergence
			c.lost(c.window())
			for range betweenLosses {
				now = now.Add(roundTrip * fragmentBytes / time.Duration(c.window()))
				c.acked(now, fragmentBytes, roundTrip)
			}
		}
		if got := int(time.Duration(10*betweenLosses) * roundTrip / now.Sub(last)); got < want*8/10 || got > want*12/10 {
			t.Errorf("with one loss in %d, the mean window is %d, want %d", betweenLosses, got, want)
		}
	}
}

package calls

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// trouble returns the time that a message of a troubled member loses, or false if it is lost. link is the member's own.
type trouble func(now Instant, m *message, link *bottleneck, random *rand.Rand) (time.Duration, bool)

func addedLatency(d time.Duration) trouble {
	return func(Instant, *message, *bottleneck, *rand.Rand) (time.Duration, bool) { return d / 2, true }
}

var troubles = map[string]trouble{
	"50ms":  addedLatency(50 * time.Millisecond),
	"200ms": addedLatency(200 * time.Millisecond),
	"1.5s":  addedLatency(1500 * time.Millisecond),
	"loss": func(_ Instant, _ *message, _ *bottleneck, random *rand.Rand) (time.Duration, bool) {
		return 0, random.IntN(5) > 0
	},
	"thin": func(now Instant, m *message, link *bottleneck, _ *rand.Rand) (time.Duration, bool) {
		return link.pass(now, len(m.Message.Payload))
	},
	"pauses": func(now Instant, _ *message, _ *bottleneck, _ *rand.Rand) (time.Duration, bool) {
		return max(700*time.Millisecond-time.Duration(now)%period, 0), true
	},
	"silence": func(Instant, *message, *bottleneck, *rand.Rand) (time.Duration, bool) { return 0, false },
}

// slowestHealthyCall calls every member at a steady rate. The first members are healthy, and have the given latencies. The others
// get into trouble after one probe interval. The results are the longest calls to the last healthy member that began in the next
// interval, and in the two after it.
func (w *world) slowestHealthyCall(size int, fault trouble, oneWay ...time.Duration) (atOnset, later time.Duration) {
	random, links := rand.New(rand.NewPCG(testenv.Seed(1), 0)), make([]bottleneck, len(w.receivers))
	watched := len(oneWay) - 1
	w.travel = func(m *message) (time.Duration, bool) {
		if int(m.key) <= watched {
			return oneWay[m.key], true
		}
		if w.now < Instant(period) {
			return time.Millisecond, true
		}
		link := &links[m.key]
		link.byteTime, link.queue = 8*time.Microsecond, time.Minute
		extra, arrives := fault(w.now, m, link, random)
		return time.Millisecond + extra, arrives
	}
	request, every := payloadOf(size), min(20*time.Millisecond+time.Duration(size)*3*time.Microsecond, period/2)
	var open []*Call
	var longest [4]time.Duration
	for w.now < Instant(4*period) {
		for key := len(w.receivers) - 1; key >= 0; key-- {
			call := w.caller.Start(w.now, method, request, never, []Target{{Process: Process{Key: uint64(key)}}})
			if key == watched {
				open = append(open, call)
			}
		}
		w.run(every, func() bool {
			for len(open) > 0 {
				interval := open[0].StartedAt / Instant(period)
				longest[interval] = max(longest[interval], w.now.Sub(open[0].StartedAt))
				if open[0].Results[0].Outcome != Done {
					break
				}
				pop(&open)
			}
			return false
		})
		w.sent, w.caller.Over = w.sent[:0], nil
	}
	return longest[1], max(longest[2], longest[3])
}

func TestTroubleOfSomeMembersDelaysNoOther(t *testing.T) {
	for name, fault := range troubles {
		for _, route := range []string{"datagrams", "streams", "reliable"}[:testenv.Size(1, 3)] {
			for _, test := range []struct{ troubled, size int }{{1, 10_000}, {12, 900}, {1, 200_000}, {6, 30_000}}[:testenv.Size(1, 4)] {
				t.Run(fmt.Sprint(name, route, test), func(t *testing.T) {
					w := newWorld(2 + test.troubled)
					w.caller.cfg.HasStreams = route == "streams"
					if route == "reliable" {
						w.reliable()
					}
					atOnset, later := w.slowestHealthyCall(test.size, fault, time.Millisecond, time.Millisecond)
					if atOnset > 100*time.Millisecond || later > 30*time.Millisecond {
						t.Errorf("a call took %v at the onset, and %v later", atOnset, later)
					}
				})
			}
		}
	}
}

func TestTroubleDelaysNoMemberInAnotherZone(t *testing.T) {
	testenv.Slow(t)
	const oneWay = 20 * time.Millisecond
	for name, fault := range troubles {
		// A request and a fetched response take two round trips.
		if _, later := newWorld(14).slowestHealthyCall(5000, fault, time.Millisecond, oneWay); later > 3*2*oneWay {
			t.Errorf("%s: a call took %v", name, later)
		}
	}
}

func TestFullPipesOfSlowMembersBlockNoOther(t *testing.T) {
	testenv.Slow(t)
	w := newWorld(10).reliable()
	w.answerWith(0)
	slowPipe := func(_ Instant, m *message, _ *bottleneck, _ *rand.Rand) (time.Duration, bool) {
		if m.isWhole() {
			return 10 * period, true
		}
		return 0, true
	}
	if atOnset, later := w.slowestHealthyCall(MaxBytes, slowPipe, time.Millisecond); atOnset > period/5 || later > period/20 {
		t.Errorf("a call took %v at the onset, and %v later", atOnset, later)
	}
}

func TestQueueDrainsAfterAFastLinkSlowsDown(t *testing.T) {
	testenv.Slow(t)
	for byteTime, limit := range map[time.Duration]time.Duration{200: period / 20, 800: period / 20, 8000: period * 3 / 10} {
		for _, size := range []int{100_000, MaxBytes} {
			w, link := newWorld(1), bottleneck{byteTime: 20, queue: time.Minute, oneWay: time.Millisecond}
			w.travel = link.travel(w)
			w.keepSending(size)
			w.run(period/5, nil)
			link.byteTime = byteTime
			w.run(3_000_000*byteTime, nil)
			var longest time.Duration
			w.run(3_000_000*byteTime, func() bool {
				longest = max(longest, link.freeAt.Sub(w.now))
				return false
			})
			if t.Logf("%v a byte, requests of %d: a queue of %v", byteTime, size, longest); longest > limit {
				t.Fail()
			}
		}
	}
}

// Near and far members have separate windows, which must not add up to a long queue on the caller's link of 2 Mbit/s.
func TestMembersAtAllDistancesKeepTheCallersQueueShort(t *testing.T) {
	for _, isDownlink := range []bool{false, true} {
		w, link := newWorld(40), bottleneck{byteTime: 4 * time.Microsecond, queue: time.Minute}
		var waited time.Duration
		w.travel = func(m *message) (time.Duration, bool) {
			oneWay := time.Millisecond << (m.key % 4 * 2)
			if m.isAnswer != isDownlink {
				return oneWay, true
			}
			wait, _ := link.pass(w.now, len(m.Message.Payload))
			waited += wait
			return wait + oneWay, true
		}
		for range 3 {
			call := w.call(30_000, never)
			w.run(time.Minute, call.IsOver)
			wantOutcomes(t, call, Done)
		}
		// The windows swing around the delay at which they are halved.
		if mean := waited / time.Duration(link.passed); mean > period/queueDelayDivisor*5/4 {
			t.Errorf("downlink %t: a mean queue of %v", isDownlink, mean)
		}
	}
}

package calls

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const farRoundTrip = 80 * time.Millisecond

// scene is a steady load on one far member.
type scene struct {
	requestBytes, responseBytes int
	handlerTime                 time.Duration
	// byteTime limits the link in each direction, with a queue of one round trip.
	byteTime time.Duration
	// One message in lossEvery is lost, unless that is 0.
	lossEvery int
	// isWhole: the network is reliable.
	isWhole bool
	// capacity is about the most calls that can be answered in a second.
	capacity int
}

// tally has the results of the last seconds of a scene. The first three are per second.
type tally struct {
	answered, refusedAtOnce, failedLate int
	// other and urgent are the longest times of calls of these methods.
	other, urgent time.Duration
}

func (s scene) play(perSecond int) (sum tally) {
	const warmUp, seconds = 8, 4
	w, request, response := newWorld(1), payloadOf(s.requestBytes), payloadOf(s.responseBytes)
	w.caller.cfg.RoundTrip = func() time.Duration { return farRoundTrip }
	freeAt, count := map[bool]Instant{}, 0
	w.travel = func(m *message) (time.Duration, bool) {
		if count++; freeAt[m.isAnswer].Sub(w.now) > farRoundTrip || s.lossEvery > 0 && count%s.lossEvery == 0 {
			return 0, false
		}
		freeAt[m.isAnswer] = max(freeAt[m.isAnswer], w.now).Add(time.Duration(len(m.Message.Payload)+Overhead) * s.byteTime)
		return freeAt[m.isAnswer].Sub(w.now) + farRoundTrip/2, true
	}
	if s.isWhole {
		w.reliable().limit(s.byteTime, farRoundTrip/2)
	}
	var running []*Request
	var doneAt []Instant
	w.handle = func(_ uint64, r *Request) {
		if r.Method == method {
			running, doneAt = append(running, r), append(doneAt, w.now.Add(s.handlerTime))
		} else {
			w.receivers[0].Answer(w.now, r, nil, false)
		}
	}
	for milli := range 1000 * (warmUp + seconds) {
		if milli == 1000*warmUp {
			sum = tally{}
		}
		for range (milli+1)*perSecond/1000 - milli*perSecond/1000 {
			w.caller.Start(w.now, method, request, w.now.Add(2*time.Second), []Target{{}})
		}
		if milli%100 == 0 {
			w.caller.Start(w.now, method+1, nil, never, []Target{{}})
			w.caller.Start(w.now, urgentMethod, payloadOf(500), never, []Target{{}})
		}
		for len(running) > 0 && doneAt[0] <= w.now {
			pop(&doneAt)
			w.receivers[0].Answer(w.now, pop(&running), response, false)
		}
		w.run(time.Millisecond, nil)
		for len(w.caller.Over) > 0 {
			sum.add(pop(&w.caller.Over), w.now)
		}
		w.sent = w.sent[:0]
		clear(w.runs)
	}
	sum.answered, sum.refusedAtOnce, sum.failedLate = sum.answered/seconds, sum.refusedAtOnce/seconds, sum.failedLate/seconds
	return sum
}

func (s *tally) add(call *Call, now Instant) {
	switch r, took := call.Results[0], now.Sub(call.StartedAt); {
	case call.Method == urgentMethod:
		s.urgent = max(s.urgent, took)
	case call.Method != method:
		s.other = max(s.other, took)
	case r.Outcome == Done && now <= call.deadline:
		s.answered++
	case r.Outcome == Overloaded && !r.MayHaveRun && took <= 2*refusalDelay:
		s.refusedAtOnce++
	default:
		s.failedLate++
	}
}

func TestOverloadKeepsTheRateAndSparesOtherMethods(t *testing.T) {
	testenv.Slow(t)
	for name, s := range map[string]scene{
		"slow handlers":   {handlerTime: 200 * time.Millisecond, capacity: 1200},
		"thin link":       {requestBytes: 900, byteTime: time.Microsecond, capacity: 950},
		"thin way back":   {responseBytes: 900, byteTime: time.Microsecond, capacity: 950},
		"large requests":  {requestBytes: 50_000, byteTime: time.Microsecond, capacity: 17},
		"large responses": {responseBytes: 50_000, byteTime: time.Microsecond, capacity: 17},
		"whole requests":  {requestBytes: 50_000, byteTime: time.Microsecond, capacity: 19, isWhole: true},
		"whole responses": {responseBytes: 50_000, byteTime: time.Microsecond, capacity: 19, isWhole: true},
	} {
		t.Run(name, func(t *testing.T) {
			if got := s.play(s.capacity / 2); got.answered < s.capacity/2-1 || got.refusedAtOnce+got.failedLate > 0 {
				t.Errorf("at half of the capacity: %+v", got)
			}
			for _, factor := range []int{2, 5} {
				got := s.play(factor * s.capacity)
				if got.answered < s.capacity*9/10 || got.failedLate > 0 || got.other > 3*farRoundTrip || got.urgent > 2*farRoundTrip {
					t.Errorf("at %d times the capacity: %+v", factor, got)
				}
			}
		})
	}
}

func TestBurstThatEndsInTimeIsNotRefused(t *testing.T) {
	testenv.Slow(t)
	w := newWorld(1)
	w.travel = func(*message) (time.Duration, bool) { return farRoundTrip / 2, true }
	for range 15 {
		for range 4000 {
			w.call(0, w.now.Add(3*time.Second))
		}
		w.run(100*time.Millisecond, nil)
	}
	if w.run(3*time.Second, nil); w.caller.Stats.Failed > 0 || w.caller.Stats.Open > 0 {
		t.Errorf("%+v", w.caller.Stats)
	}
}

func TestCallThatHasWaitedTooLongIsNotSent(t *testing.T) {
	w := newWorld(1)
	w.travel = func(*message) (time.Duration, bool) { return farRoundTrip / 2, true }
	for range 20_000 {
		w.call(0, Instant(900*time.Millisecond))
	}
	w.run(900*time.Millisecond, nil)
	if s := w.caller.Stats; s.Open > 1 || s.Failed == 0 || int(s.Started-s.Failed) > len(w.runs)+1 {
		t.Errorf("%d handlers have run for %+v", len(w.runs), s)
	}
}

// Lost transfers to many members fill all windows, and responses that nobody fetches fill the receiver.
func TestUrgentCallWaitsForNothing(t *testing.T) {
	w := newWorld(100)
	w.run(period, w.call(2*fragmentBytes, never).IsOver)
	w.receivers[0].capacity.cappedBytes += maxStoredBytes
	w.travel = func(m *message) (time.Duration, bool) { return time.Millisecond, len(m.Message.Payload) == 0 }
	w.call(MaxBytes, never)
	w.run(time.Millisecond, nil)
	if took := w.run(period, w.caller.Start(w.now, urgentMethod, nil, never, []Target{{}}).IsOver); took != 2*time.Millisecond {
		t.Errorf("the call has taken %v, want one round trip", took)
	}
}

func TestMethodsGetEqualShares(t *testing.T) {
	w := newWorld(1)
	w.handle = func(_ uint64, r *Request) { w.receivers[0].Answer(w.now, r, nil, false) }
	link := bottleneck{byteTime: time.Microsecond, queue: period}
	w.travel = link.travel(w)
	for i, size := range []int{MaxBytes, 10_000, fragmentBytes} {
		for range 2_000_000 / size {
			w.caller.Start(w.now, method+uint32(i), payloadOf(size), never, []Target{{}})
		}
	}
	w.run(2*period, nil)
	bytes := map[uint32]int{}
	for _, m := range w.sent {
		bytes[m.Message.Channel] += len(m.Message.Payload)
	}
	if least := min(bytes[method], bytes[method+1], bytes[method+2]); least < w.bytesTo(0)/4 {
		t.Errorf("the methods have sent %v", bytes)
	}
}

func TestSlowHandlersOnALossyLinkAreNoOverload(t *testing.T) {
	if got := (scene{handlerTime: time.Second, lossEvery: 50}).play(150); got.answered < 145 || got.refusedAtOnce > 0 {
		t.Errorf("of 150 calls a second: %+v", got)
	}
}

// The link carries about two of these responses in a second.
func TestFloodOfCallsForLargeResponsesStillGetsAnswers(t *testing.T) {
	w := newWorld(1)
	link := bottleneck{byteTime: 4 * time.Microsecond, queue: farRoundTrip, oneWay: farRoundTrip / 2}
	w.travel = func(m *message) (time.Duration, bool) {
		if !m.isAnswer {
			return link.oneWay, true
		}
		return link.pass(w.now, len(m.Message.Payload))
	}
	w.handle = func(_ uint64, r *Request) { w.receivers[0].Answer(w.now, r, payloadOf(100_000), false) }
	for range 1000 {
		w.call(0, w.now.Add(3*time.Second))
		w.run(10*time.Millisecond, nil)
	}
	if s := w.caller.Stats; int(s.Started-s.Failed)-s.Open < 10 || len(w.runs) > 60 {
		t.Errorf("%d handlers have run in ten seconds, for %+v", len(w.runs), s)
	}
}

func TestShortCutIsNoOverload(t *testing.T) {
	w := newWorld(1)
	w.travel = func(*message) (time.Duration, bool) {
		return time.Millisecond, w.now < Instant(period) || w.now > Instant(3*period)
	}
	var running []*Request
	w.handle = func(_ uint64, r *Request) { running = append(running, r) }
	for range 60 {
		for len(running) > 0 {
			w.receivers[0].Answer(w.now, pop(&running), nil, false)
		}
		for range 40 {
			w.call(0, w.now.Add(4*period))
		}
		w.run(period/10, nil)
	}
	if w.caller.Stats.Failed > 0 {
		t.Errorf("%+v", w.caller.Stats)
	}
}

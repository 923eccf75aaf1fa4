package calls

import (
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// reliable gives a world a reliable network in both directions.
func (w *world) reliable() *world {
	w.isReliable, w.orderedAt = map[bool]bool{false: true, true: true}, map[direction]Instant{}
	w.caller.cfg.IsReliable = func(Process) bool { return w.isReliable[false] }
	for _, r := range w.receivers {
		r.cfg.IsReliable = func(Process) bool { return w.isReliable[true] }
	}
	return w
}

// limit gives the ordered messages of each direction a rate and an endless queue. The others pass them.
func (w *world) limit(byteTime, oneWay time.Duration) *world {
	freeAt := map[bool]Instant{}
	w.caller.cfg.RoundTrip = func() time.Duration { return 2 * oneWay }
	w.travel = func(m *message) (time.Duration, bool) {
		freeAt[m.isAnswer] = max(freeAt[m.isAnswer], w.now).Add(time.Duration(len(m.Message.Payload)+Overhead) * byteTime)
		if !m.IsOrdered {
			return oneWay, true
		}
		return freeAt[m.isAnswer].Sub(w.now) + oneWay, true
	}
	return w
}

// disconnect drops the ordered messages that are under way.
func (w *world) disconnect() {
	w.flying = slices.DeleteFunc(w.flying, func(m message) bool { return m.IsOrdered })
	clear(w.orderedAt)
}

func (m message) isWhole() bool { return len(m.Message.Payload) > fragmentBytes }

func (w *world) wantNoWholeRepeated(t interface{ Fatalf(string, ...any) }) {
	seen := map[direction][]uint64{}
	for _, m := range w.sent {
		if way := (direction{m.key, m.isAnswer}); m.isWhole() {
			if slices.Contains(seen[way], m.Message.Number) {
				t.Fatalf("call %d has travelled whole twice: %+v", m.Message.Number, way)
			}
			seen[way] = append(seen[way], m.Message.Number)
		}
	}
}

// answerWith makes the receivers answer each call with some bytes.
func (w *world) answerWith(size int) {
	response := payloadOf(size)
	w.handle = func(key uint64, r *Request) { w.receivers[key].Answer(w.now, r, response, false) }
}

// bothWays runs a test for large requests, and for large responses.
func bothWays(t *testing.T, test func(t *testing.T, w *world, requestBytes int)) {
	for name, requestBytes := range map[string]int{"requests": MaxBytes, "responses": 0} {
		w := newWorld(1).reliable()
		w.answerWith(MaxBytes - requestBytes)
		t.Run(name, func(t *testing.T) { test(t, w, requestBytes) })
	}
}

func TestWholeCallTakesOneRoundTripAndLeavesNothing(t *testing.T) {
	w := newWorld(1).reliable()
	if took := w.echoLarge(t, 1); took != 2*time.Millisecond {
		t.Errorf("the call has taken %v", took)
	}
	w.sent = nil
	for range 100 {
		w.run(period, w.call(10_000, never).IsOver)
	}
	if w.run(period/10, nil); len(w.sent) > 300 || w.receivers[0].capacity.bytes > 0 {
		t.Errorf("100 calls have taken %d messages, and the receiver keeps %d bytes", len(w.sent), w.receivers[0].capacity.bytes)
	}
}

// On the slowest link, a message takes longer than a call without a deadline bears silence.
func TestWholeMessagesFillAnyLinkAndAreSentOnce(t *testing.T) {
	testenv.Slow(t)
	for byteTime, count := range map[time.Duration]int{60 * time.Microsecond: 4, time.Microsecond: 30, 20 * time.Nanosecond: 400} {
		bothWays(t, func(t *testing.T, w *world, requestBytes int) {
			w.limit(byteTime, 25*time.Millisecond)
			for range count {
				w.call(requestBytes, never)
			}
			took, ideal := w.run(time.Hour, func() bool { return w.caller.Stats.Open == 0 }), time.Duration(count*MaxBytes)*byteTime
			if sent := len(w.sent) - w.withoutPayload(); sent != count || took > ideal*5/4 || w.caller.Stats.Failed > 0 {
				t.Errorf("%d calls have taken %d messages, and %v instead of %v: %+v", count, sent, took, ideal, w.caller.Stats)
			}
		})
	}
}

func TestLostWholeMessageArrivesInFragments(t *testing.T) {
	for _, staysReliable := range []bool{true, false} {
		bothWays(t, func(t *testing.T, w *world, requestBytes int) {
			call := w.call(requestBytes, never)
			w.run(period, func() bool { return slices.ContainsFunc(w.flying, message.isWhole) })
			w.disconnect()
			w.isReliable[false], w.isReliable[true] = staysReliable, staysReliable
			w.run(period/5, call.IsOver)
			wantOutcomes(t, call, Done)
			w.wantNoWholeRepeated(t)
		})
	}
}

func TestCallsGetAroundAPipeThatNeverMoves(t *testing.T) {
	bothWays(t, func(t *testing.T, w *world, requestBytes int) {
		w.travel = func(m *message) (time.Duration, bool) { return time.Millisecond, !m.IsOrdered }
		calls := []*Call{w.call(requestBytes, never), w.call(requestBytes, never)}
		w.run((stuckIntervals+2)*period, nil)
		for _, call := range calls {
			wantOutcomes(t, call, Done)
		}
	})
}

func TestOtherMethodsPassQueuedWholeMessages(t *testing.T) {
	bothWays(t, func(t *testing.T, w *world, requestBytes int) {
		const each = MaxBytes * time.Microsecond
		w.limit(time.Microsecond, time.Millisecond)
		for range 30 {
			w.call(requestBytes, never)
		}
		w.run(period, nil)
		w.answerWith((MaxBytes - requestBytes) / 50)
		limits := map[uint32]time.Duration{method + 1: 4 * each, urgentMethod: 10 * time.Millisecond}
		for _, other := range []uint32{method + 1, urgentMethod} {
			limit := limits[other]
			call := w.caller.Start(w.now, other, payloadOf(requestBytes/50), never, []Target{{}})
			if took := w.run(time.Minute, call.IsOver); took > limit {
				t.Errorf("method %d has waited %v", other, took)
			}
		}
	})
}

func TestCanceledCallsDoNotPileUpInThePipe(t *testing.T) {
	bothWays(t, func(t *testing.T, w *world, requestBytes int) {
		w.limit(time.Microsecond, time.Millisecond)
		for range 100 {
			call := w.call(requestBytes, never)
			w.run(20*time.Millisecond, nil)
			w.caller.Cancel(w.now, call)
		}
		if took := w.run(time.Minute, w.call(requestBytes, never).IsOver); took > 5*MaxBytes*time.Microsecond {
			t.Errorf("the next call has taken %v", took)
		}
	})
}

func TestWholeRequestsToManyAreBoundedAndPassTheDead(t *testing.T) {
	w := newWorld(100).reliable()
	w.answerWith(0)
	w.travel = func(m *message) (time.Duration, bool) { return time.Millisecond, m.key >= 50 }
	call := w.call(MaxBytes, never)
	w.run(period/10, nil)
	if sent := len(w.sent) - w.withoutPayload(); sent*MaxBytes > maxPipedBytes {
		t.Errorf("%d requests are under way", sent)
	}
	if w.run(period, nil); call.pending != 50 || !slices.ContainsFunc(w.sent, func(m message) bool { return m.IsGreeting }) {
		t.Errorf("%d members have not answered, want the 50 dead ones, and greetings to them", call.pending)
	}
}

func TestWholeRequestsCountAgainstTheReceiversMemory(t *testing.T) {
	r, request := newReceiver(), payloadOf(MaxBytes)
	for i := range uint32(2 * MaxRunning) {
		r.Receive(0, self, "", &hearsayv1.AppMessage{Channel: method + i%2, Number: 1, Slot: i, Payload: request})
	}
	if r.Stats.Running*MaxBytes > maxRequestBytes {
		t.Errorf("%d handlers run", r.Stats.Running)
	}
}

// The handlers have all begun before the first response shows how slow the link is.
func TestResponseThatWouldBeLateYieldsItsPlace(t *testing.T) {
	w := newWorld(1).reliable().limit(time.Microsecond, time.Millisecond)
	var running []*Request
	w.handle = func(_ uint64, r *Request) { running = append(running, r) }
	for i := range time.Duration(200) {
		w.call(0, w.now.Add(period+i*20*time.Millisecond))
	}
	w.run(period/2, nil)
	for _, r := range running {
		w.receivers[0].Answer(w.now, r, payloadOf(100_000), false)
	}
	var got tally
	for range 6000 {
		for w.run(time.Millisecond, nil); len(w.caller.Over) > 0; {
			got.add(pop(&w.caller.Over), w.now)
		}
	}
	if got.answered < 40 {
		t.Errorf("the link has carried 45 responses: %+v", got)
	}
}

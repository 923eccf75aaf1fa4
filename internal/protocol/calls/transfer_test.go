package calls

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// echoLarge makes calls of the largest size at once, and returns the time that they take.
func (w *world) echoLarge(t *testing.T, count int) time.Duration {
	t.Helper()
	var started []*Call
	for range count {
		started = append(started, w.call(MaxBytes, Instant(time.Hour)))
	}
	took := w.run(time.Hour, func() bool { return w.caller.Stats.Open == 0 })
	for _, call := range started {
		if wantOutcomes(t, call, Done); !bytes.Equal(call.Results[0].Payload, payloadOf(MaxBytes)) {
			t.Fatal("the response differs from the request")
		}
	}
	return took
}

// withoutPayload counts the messages that carry no fragment.
func (w *world) withoutPayload() (count int) {
	for _, m := range w.sent {
		if len(m.Message.Payload) == 0 {
			count++
		}
	}
	return count
}

func TestRunsNeedFewRepliesAndSurviveReordering(t *testing.T) {
	w, random := newWorld(1), rand.New(rand.NewPCG(testenv.Seed(1), 0))
	w.travel = func(*message) (time.Duration, bool) {
		return 25*time.Millisecond + time.Duration(random.Int64N(int64(time.Millisecond))), true
	}
	w.caller.cfg.RoundTrip = func() time.Duration { return 51 * time.Millisecond }
	w.echoLarge(t, 16)
	if small := w.withoutPayload(); small > len(w.sent)/16 || w.caller.Stats.Repeated > 0 {
		t.Errorf("%d of %d messages have no payload, and %d were repeated", small, len(w.sent), w.caller.Stats.Repeated)
	}
	if took := w.echoLarge(t, 1); took > 3*51*time.Millisecond {
		t.Errorf("with a large window, a call takes %v, want less than three round trips", took)
	}
}

func TestOnlyLostFragmentsAreRepeated(t *testing.T) {
	w := newWorld(1)
	w.echoLarge(t, 4)
	w.sent = nil
	isLost := map[bool]uint32{false: 70, true: 131} // in the middle of a run of the request, and of the response
	w.travel = func(m *message) (time.Duration, bool) {
		if piece, ok := isLost[m.isAnswer]; ok && m.Message.Piece == piece && len(m.Message.Payload) > 0 {
			delete(isLost, m.isAnswer)
			return 0, false
		}
		return time.Millisecond, true
	}
	before := w.caller.peers[0].path.window()
	w.echoLarge(t, 1)
	fragments, after := int(content{body: payloadOf(MaxBytes)}.lastFragment(fragmentBytes))+1, w.caller.peers[0].path.window()
	if sent := len(w.sent) - w.withoutPayload(); sent != 2*fragments+2 || after >= before {
		t.Errorf("%d fragments were sent, want %d; the window was %d, and is %d", sent, 2*fragments+2, before, after)
	}
}

func TestCallerStartsSlowlyUntilTheFirstReply(t *testing.T) {
	w := newWorld(1)
	hasReplied, runs := false, 0
	w.travel = func(m *message) (time.Duration, bool) {
		hasReplied = hasReplied || m.isAnswer
		if !m.isAnswer && m.Message.Run != 0 {
			runs++
			if !hasReplied {
				t.Fatalf("a new peer gets %v", m.Message)
			}
		}
		return 25 * time.Millisecond, true
	}
	w.echoLarge(t, 1)
	if runs == 0 {
		t.Error("the slow start has not ended")
	}
}

// The link takes one fragment in each millisecond. After a pause, the window is larger than its queue.
func TestPacingKeepsABurstOutOfTheQueue(t *testing.T) {
	w := newWorld(1)
	var freeAt Instant
	w.handle = func(_ uint64, r *Request) { w.receivers[0].Answer(w.now, r, nil, false) }
	w.travel = func(m *message) (time.Duration, bool) {
		if m.isAnswer {
			return 25 * time.Millisecond, true
		}
		if freeAt = max(freeAt, w.now).Add(time.Millisecond); freeAt.Sub(w.now) > 50*time.Millisecond {
			t.Fatalf("at %v, %v of fragments wait for a link with a round trip of 50 ms", time.Duration(w.now), freeAt.Sub(w.now))
		}
		return freeAt.Sub(w.now) + 25*time.Millisecond, true
	}
	w.caller.cfg.RoundTrip = func() time.Duration { return 51 * time.Millisecond }
	for range 20 {
		call := w.call(MaxBytes, never)
		if took := w.run(time.Minute, call.IsOver); took > 500*time.Millisecond {
			t.Errorf("a call of 263 ms has taken %v", took)
		}
		w.run(period, nil)
	}
}

func TestSmallCallOvertakesLargeOnesOfItsMethod(t *testing.T) {
	w := newWorld(1)
	w.travel = func(*message) (time.Duration, bool) { return 25 * time.Millisecond, true }
	w.echoLarge(t, 1)
	for range 8 {
		w.call(MaxBytes, never)
	}
	if took := w.run(time.Minute, w.call(10, never).IsOver); took > 50*time.Millisecond {
		t.Errorf("the small call has taken %v", took)
	}
}

func TestQuestionsForRunsGetBoundedReplies(t *testing.T) {
	r := newReceiver()
	r.Receive(0, self, "", &hearsayv1.AppMessage{Channel: method, Number: 1})
	r.Answer(0, pop(&r.Requests), payloadOf(MaxBytes), false)
	for range 1000 {
		r.Receive(0, self, "", &hearsayv1.AppMessage{Number: 1, Run: 1<<64 - 1})
	}
	if len(r.Out) > maxReplies+MaxRun {
		t.Errorf("%d replies wait", len(r.Out))
	}
}

func TestReassemblyTakesAnyOrderAndLittleMemory(t *testing.T) {
	payload, random := content{body: payloadOf(MaxBytes)}, rand.New(rand.NewPCG(testenv.Seed(1), 0))
	order := random.Perm(int(payload.lastFragment(fragmentBytes)) + 1)
	for _, order := range [][]int{order, slices.Sorted(slices.Values(order))} {
		var a reassembly
		for i, index := range order {
			var m hearsayv1.AppMessage
			payload.putFragment(&m, uint32(index), fragmentBytes)
			got, isComplete, isValid := a.add(&m)
			if !isValid || isComplete != (i == len(order)-1) || isComplete && !bytes.Equal(got.body, payload.body) || cap(a.prefix) > bufferGrowth*a.size {
				t.Fatalf("fragment %d: valid %v, complete %v, a buffer of %d for %d bytes", i, isValid, isComplete, cap(a.prefix), a.size)
			}
		}
	}
}

// Calls follow each other without a gap, so no message is sent under low load.
func TestTransferRecoversWhenTheRouteBecomesLonger(t *testing.T) {
	testenv.Slow(t)
	w, oneWay := newWorld(1), 25*time.Millisecond
	w.travel = func(*message) (time.Duration, bool) { return oneWay, true }
	w.handle = func(_ uint64, r *Request) {
		w.receivers[0].Answer(w.now, r, nil, false)
		w.caller.Start(w.now, method, r.Payload, never, []Target{{}})
	}
	for range 3 {
		w.call(MaxBytes/2, never)
	}
	w.run(period, nil)
	oneWay = 40 * time.Millisecond
	w.run(6*period, nil)
	w.sent = nil
	if w.run(period, nil); w.bytesTo(0) < 2e6 {
		t.Errorf("%d bytes in a second; the smallest window moves 300,000", w.bytesTo(0))
	}
}

func TestHeaderAndCodeArriveAndOlderReceiversGetTheRequestAlone(t *testing.T) {
	for _, headerBytes := range []int{1, fragmentBytes - 10, fragmentBytes, MaxHeaderBytes} {
		for _, size := range []int{0, 10, 11, MaxBytes} {
			w, header := newWorld(2), bytes.Repeat([]byte{'h'}, headerBytes)
			w.travel = func(m *message) (time.Duration, bool) {
				if m.key == 0 {
					m.Message.Header = nil
				}
				return time.Duration(3-m.Message.Piece%3) * time.Millisecond, true
			}
			w.handle = func(key uint64, r *Request) {
				if !bytes.Equal(r.Payload, payloadOf(size)) || !bytes.Equal(r.Header, header[:int(key)*headerBytes]) {
					t.Errorf("%d and %d bytes arrive at %d as %d and %d", headerBytes, size, key, len(r.Header), len(r.Payload))
				}
				r.Code = 404
				w.receivers[key].Answer(w.now, r, r.Payload, true)
			}
			call := w.call(size, never)
			call.SetHeader(header)
			w.run(time.Minute, call.IsOver)
			if wantOutcomes(t, call, Failed); call.Results[1].Code != 404 {
				t.Errorf("the code is %d", call.Results[1].Code)
			}
		}
	}
}

package calls

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/sim/fingerprint"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

const (
	period        = time.Second
	fragmentBytes = 1000
	// method and the higher ones have a handler.
	method       = 7
	urgentMethod = 100
)

var self = Process{Key: 1000, Nonce: 1}

// world is one caller, its receivers with the keys 0, 1 and so on, and the messages between them.
type world struct {
	now       Instant
	caller    *Caller
	receivers []*Receiver
	reach     map[uint64]Reach
	// travel returns the time that a message takes, or false if it is lost.
	travel func(m *message) (time.Duration, bool)
	// isReachedByOthers has the receivers that other members reach.
	isReachedByOthers map[uint64]bool
	// isReliable tells whether the route is a reliable network, by isAnswer. orderedAt is the arrival of its last ordered message.
	isReliable map[bool]bool
	orderedAt  map[direction]Instant
	// handle is called for each request. The default answers with the request.
	handle func(key uint64, r *Request)

	flying, sent []message
	runs         map[handling]int
	sweepAt      Instant
	fingerprint  fingerprint.Hash
}

type direction struct {
	key      uint64
	isAnswer bool
}

type handling struct{ key, number uint64 }

// message is on its way to the receiver with a key, or from it.
type message struct {
	Outgoing
	key       uint64
	isAnswer  bool
	arrivesAt Instant
}

func newWorld(receivers int) *world {
	w := &world{reach: map[uint64]Reach{}, isReachedByOthers: map[uint64]bool{}, runs: map[handling]int{}, sweepAt: Instant(period)}
	w.travel = func(*message) (time.Duration, bool) { return time.Millisecond, true }
	w.handle = func(key uint64, r *Request) { w.receivers[key].Answer(w.now, r, r.Payload, false) }
	w.caller = NewCaller(CallerConfig{
		ProbeInterval: period, FragmentBytes: fragmentBytes, Reach: func(p Process) Reach { return w.reach[p.Key] },
		RoundTrip: func() time.Duration { return 2 * time.Millisecond }, UrgentMethods: []uint32{urgentMethod},
	})
	for range receivers {
		w.receivers = append(w.receivers, newReceiver())
	}
	return w
}

func newReceiver() *Receiver {
	return NewReceiver(ReceiverConfig{
		ProbeInterval: period, FragmentBytes: fragmentBytes, IsKnown: func(Process) bool { return true }, IsLive: func(Process) bool { return true },
		UrgentMethods: []uint32{urgentMethod},
		Admit: func(m uint32) Admission {
			if m >= method {
				return Implemented
			}
			return Unimplemented
		},
	})
}

func payloadOf(size int) []byte {
	payload := make([]byte, size)
	for i := range payload {
		payload[i] = byte(i % 251)
	}
	return payload
}

// call calls the receivers with the keys, or all.
func (w *world) call(size int, deadline Instant, keys ...uint64) *Call {
	var targets []Target
	for key := range uint64(len(w.receivers)) {
		if len(keys) == 0 || slices.Contains(keys, key) {
			targets = append(targets, Target{Member: fmt.Sprint(key), Process: Process{Key: key}})
		}
	}
	return w.caller.Start(w.now, method, payloadOf(size), deadline, targets)
}

func (w *world) send(m message) {
	w.sent = append(w.sent, m)
	if fingerprint.IsOn() {
		w.fingerprint.Add(int64(w.now), m.Message.AppendTo(nil))
	}
	if took, arrives := w.travel(&m); arrives {
		m.arrivesAt = w.now.Add(took)
		if way := (direction{m.key, m.isAnswer}); m.IsOrdered && w.isReliable[m.isAnswer] {
			m.arrivesAt = max(m.arrivesAt, w.orderedAt[way])
			w.orderedAt[way] = m.arrivesAt
		}
		at, _ := slices.BinarySearchFunc(w.flying, m.arrivesAt+1, func(m message, at Instant) int { return cmp.Compare(m.arrivesAt, at) })
		w.flying = slices.Insert(w.flying, at, m)
	}
}

func (w *world) deliver(m message) {
	switch {
	case m.IsGreeting && m.isAnswer:
		if w.reach[m.key] == Untrusted {
			w.reach[m.key] = Reachable
		}
		w.caller.Greeted(Process{Key: m.key})
	case m.IsGreeting:
		w.send(message{Outgoing: m.Outgoing, key: m.key, isAnswer: true})
	case m.isAnswer:
		w.caller.Answered(w.now, Process{Key: m.key}, &m.Message)
	default:
		w.receivers[m.key].Receive(w.now, self, "caller", &m.Message)
	}
}

// run lets time pass, at most until isDone. It returns the time that has passed.
func (w *world) run(limit time.Duration, isDone func() bool) time.Duration {
	defer w.fingerprint.Print()
	for began := w.now; ; {
		for len(w.flying) > 0 && w.flying[0].arrivesAt <= w.now {
			w.deliver(pop(&w.flying))
		}
		if w.now >= w.sweepAt {
			w.sweepAt = w.now.Add(period)
			w.caller.Sweep(w.now)
			for _, r := range w.receivers {
				r.Sweep(w.now)
			}
		}
		next := min(w.caller.Step(w.now), w.sweepAt, began.Add(limit))
		for len(w.caller.Out) > 0 {
			out := pop(&w.caller.Out)
			if w.send(message{Outgoing: out, key: out.To.Key}); out.AsksOthers && w.isReachedByOthers[out.To.Key] {
				w.caller.Witnessed(w.now, out.To)
			}
		}
		for key, r := range w.receivers {
			for len(r.Requests) > 0 {
				request := pop(&r.Requests)
				w.runs[handling{uint64(key), request.Number}]++
				w.handle(uint64(key), request)
			}
			next = min(next, r.Step(w.now))
			for len(r.Out) > 0 {
				w.send(message{Outgoing: pop(&r.Out), key: uint64(key), isAnswer: true})
			}
		}
		if isDone != nil && isDone() || w.now.Sub(began) >= limit {
			return w.now.Sub(began)
		}
		if len(w.flying) > 0 {
			next = min(next, w.flying[0].arrivesAt)
		}
		w.now = next
	}
}

// bytesTo returns the payload that was sent to a receiver.
func (w *world) bytesTo(key uint64) (sum int) {
	for _, m := range w.sent {
		if m.key == key && !m.isAnswer {
			sum += len(m.Message.Payload)
		}
	}
	return sum
}

func wantOutcomes(t *testing.T, call *Call, want ...Outcome) {
	t.Helper()
	for i, r := range call.Results {
		if r.Outcome != want[min(i, len(want)-1)] {
			t.Fatalf("receiver %s has the outcome %d, want %d", r.Member, r.Outcome, want[min(i, len(want)-1)])
		}
	}
}

// Messages are lost, delayed and replayed at any later time, handlers take any time, and calls are canceled. Each direction
// changes between datagrams and a reliable network, whose connections end.
func TestEachReceiverRunsACallAtMostOnce(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		w := newWorld(2).reliable()
		reroute := func(t *rapid.T) {
			w.isReliable[false], w.isReliable[true] = rapid.Bool().Draw(t, "out"), rapid.Bool().Draw(t, "back")
		}
		reroute(t)
		sizes := map[uint64]int{}
		type job struct {
			key     uint64
			request *Request
		}
		var jobs []job
		var started []*Call
		w.handle = func(key uint64, r *Request) { jobs = append(jobs, job{key, r}) }
		answer := func(j job) { w.receivers[j.key].Answer(w.now, j.request, j.request.Payload, false) }
		delays := []time.Duration{time.Millisecond}
		w.travel = func(m *message) (time.Duration, bool) {
			if m.isWhole() && !(m.IsOrdered && w.isReliable[m.isAnswer]) {
				t.Fatalf("a datagram has %d bytes", len(m.Message.Payload))
			}
			d := delays[len(w.sent)%len(delays)]
			return d, d > 0
		}
		t.Repeat(map[string]func(*rapid.T){
			"call": func(t *rapid.T) {
				started = append(started, w.call(rapid.SampledFrom([]int{0, 10, 1000, 1001, 4500, 70_000}).Draw(t, "size"),
					rapid.SampledFrom([]Instant{never, never, w.now.Add(20 * time.Millisecond), w.now.Add(time.Minute)}).Draw(t, "deadline")))
				call := started[len(started)-1]
				sizes[call.Number] = call.request.size()
			},
			"route":      reroute,
			"disconnect": func(*rapid.T) { w.disconnect() },
			"cancel": func(t *rapid.T) {
				if len(started) > 0 {
					w.caller.Cancel(w.now, started[rapid.IntRange(0, len(started)-1).Draw(t, "call")])
				}
			},
			"drain": func(t *rapid.T) {
				if rapid.IntRange(0, 4).Draw(t, "drains") == 4 {
					w.receivers[1].Drain()
				}
			},
			"network": func(t *rapid.T) {
				delay := rapid.SampledFrom([]time.Duration{0, time.Millisecond, 5 * time.Millisecond, 50 * time.Millisecond, 12 * period})
				delays = rapid.SliceOfN(delay, 1, 7).Draw(t, "delays")
			},
			"wait": func(t *rapid.T) {
				w.run(rapid.SampledFrom([]time.Duration{time.Millisecond, 3 * time.Millisecond, 30 * time.Millisecond, 12 * period}).Draw(t, "time"), nil)
			},
			"answer": func(t *rapid.T) {
				if len(jobs) > 0 {
					i := rapid.IntRange(0, len(jobs)-1).Draw(t, "job")
					answer(jobs[i])
					jobs = slices.Delete(jobs, i, i+1)
				}
			},
			"replay": func(t *rapid.T) {
				if len(w.sent) > 0 {
					w.deliver(w.sent[rapid.IntRange(0, len(w.sent)-1).Draw(t, "message")])
				}
			},
		})
		delays, w.handle = []time.Duration{time.Millisecond}, func(key uint64, r *Request) { answer(job{key, r}) }
		for _, j := range jobs {
			answer(j)
		}
		w.run(40*period, nil)
		for _, m := range slices.Clone(w.sent) {
			w.deliver(m)
		}
		w.run(25*period, nil) // and the last deadline has passed

		w.wantNoWholeRepeated(t)
		if len(w.caller.Over) != len(started) {
			t.Fatalf("%d of %d calls are over", len(w.caller.Over), len(started))
		}
		for _, call := range started {
			for key, r := range call.Results {
				runs := w.runs[handling{uint64(key), call.Number}]
				if runs > 1 || r.Outcome == Done && (runs == 0 || !bytes.Equal(r.Payload, payloadOf(sizes[call.Number]))) || !r.MayHaveRun && runs > 0 {
					t.Fatalf("call %d has run %d times at %d, with the result %+v", call.Number, runs, key, r)
				}
			}
		}
		for tier := &w.caller.shared; tier != nil; tier = tier.below {
			if tier.inFlight|tier.localBytes|tier.credit != 0 || tier.scout != nil {
				t.Fatalf("a shared window is not empty: %+v", *tier)
			}
		}
		if c := w.caller; c.Stats.Open+c.shared.inFlight+c.shared.localBytes+c.shared.credit+len(c.timers)+len(c.peers)+len(c.piped)+len(c.awaitingPipe) != 0 {
			t.Fatalf("the caller keeps %d calls, %d messages in flight, %d timers and %d members", c.Stats.Open, c.shared.inFlight, len(c.timers), len(c.peers))
		}
		for _, r := range w.receivers {
			if r.capacity.bytes != 0 || len(r.capacity.active) != 0 || r.Stats.Running+len(r.pushing) != 0 {
				t.Fatalf("a receiver keeps %d bytes, %d incomplete requests and %d handlers", r.capacity.bytes, r.capacity.active[method], r.Stats.Running)
			}
		}
	})
}

// A window of recent numbers would take the late call for a duplicate.
func TestCallSurvivesThousandsOfLaterOnes(t *testing.T) {
	w := newWorld(1)
	first := w.call(10, never)
	w.travel = func(m *message) (time.Duration, bool) {
		return time.Millisecond, m.Message.Number != first.Number || len(w.runs) >= 10_000
	}
	for range 10_000 {
		w.call(10, never)
	}
	w.run(5*period, first.IsOver)
	wantOutcomes(t, first, Done)
	if slots := len(w.receivers[0].sessions[self.Key].slots); slots > MaxRunning {
		t.Errorf("the receiver keeps %d answers", slots)
	}
}

func TestLostAnswerOfSlowHandlerIsFetchedWithoutTheRequest(t *testing.T) {
	w := newWorld(1)
	var request *Request
	w.handle = func(_ uint64, r *Request) { request = r }
	call := w.call(900, never)
	w.run(time.Minute, nil)
	polls := len(w.sent) / 2
	w.receivers[0].Answer(w.now, request, []byte("late"), false)
	w.receivers[0].Out = nil
	if took := w.run(time.Minute, call.IsOver); string(call.Results[0].Payload) != "late" || took > period+10*time.Millisecond {
		t.Errorf("after %v: %+v", took, call.Results[0])
	}
	if w.bytesTo(0) != 900 || polls > 75 {
		t.Errorf("the caller has sent %d bytes and %d polls", w.bytesTo(0), polls)
	}
}

func TestUntrustedMemberGetsNoPayloadBeforeItAnswers(t *testing.T) {
	w := newWorld(2)
	w.reach[0], w.reach[1] = Untrusted, Untrusted
	w.travel = func(m *message) (time.Duration, bool) { return time.Millisecond, m.key == 1 }
	call := w.call(900, never)
	if took := w.run(time.Minute, func() bool { return call.Results[1].Outcome == Done }); took != 4*time.Millisecond {
		t.Errorf("the member that exists has answered after %v, want two round trips", took)
	}
	if took := w.run(time.Minute, call.IsOver); took < 9*period || took > 11*period || w.bytesTo(0) > 0 || call.Results[0].MayHaveRun {
		t.Errorf("after %v and %d bytes: %+v", took, w.bytesTo(0), call.Results[0])
	}
	wantOutcomes(t, call, Silent, Done)
}

func TestOnlyCallsWithoutDeadlineEndBySilence(t *testing.T) {
	w := newWorld(1)
	w.travel = func(*message) (time.Duration, bool) { return time.Millisecond, w.now > Instant(20*period) }
	patient, waiting := w.call(10, Instant(time.Minute)), w.call(10, never)
	w.run(time.Minute, patient.IsOver)
	wantOutcomes(t, patient, Done)
	wantOutcomes(t, waiting, Silent)
}

// Small messages pass, so the member is never silent.
func TestCallEndsIfOnlyLargeDatagramsAreLost(t *testing.T) {
	w := newWorld(1)
	w.travel = func(m *message) (time.Duration, bool) { return time.Millisecond, len(m.Message.Payload) < 500 }
	large := w.call(900, never)
	for range 12 {
		small := w.call(10, never)
		w.run(period, nil)
		wantOutcomes(t, small, Done)
	}
	wantOutcomes(t, large, Silent)
}

func TestDeadMembersDelayNoOthersAndGetLittle(t *testing.T) {
	w := newWorld(200)
	w.travel = func(m *message) (time.Duration, bool) { return time.Millisecond, m.key == 199 }
	for range 50 {
		w.call(900, never)
	}
	w.run(3*period, nil)
	call := w.call(900, never, 199)
	if took := w.run(time.Minute, call.IsOver); took > 2*time.Millisecond || w.bytesTo(0) > 5*900 {
		t.Errorf("the live member has answered after %v, and a dead one got %d bytes", took, w.bytesTo(0))
	}
	for key := range uint64(199) {
		w.reach[key] = Ended
		w.caller.Check(key)
	}
	if len(w.caller.Over) != 51 {
		t.Errorf("%d calls are over after the verdicts, want all", len(w.caller.Over))
	}
}

// The link of the caller takes 1 Mbit/s. Probes would wait in the same queue.
func TestSlowLinkKeepsItsQueueShort(t *testing.T) {
	for _, test := range []struct{ receivers, size int }{{1, MaxBytes}, {40, 30_000}, {1000, fragmentBytes}} {
		w := newWorld(test.receivers)
		var freeAt Instant
		var longest time.Duration
		w.handle = func(key uint64, r *Request) { w.receivers[key].Answer(w.now, r, nil, false) }
		w.travel = func(m *message) (time.Duration, bool) {
			if m.isAnswer {
				return time.Millisecond, true
			}
			freeAt = max(freeAt, w.now).Add(time.Duration(len(m.Message.Payload)+Overhead) * 8 * time.Microsecond)
			if w.now > Instant(1500*time.Millisecond) {
				longest = max(longest, freeAt.Sub(w.now))
			}
			return freeAt.Sub(w.now), true
		}
		call := w.call(test.size, never)
		took := w.run(time.Minute, call.IsOver)
		wantOutcomes(t, call, Done)
		ideal := time.Duration(test.receivers*test.size) * 8 * time.Microsecond
		if longest > 300*time.Millisecond || took > ideal*5/4 {
			t.Errorf("%+v: the queue was %v long, and the call took %v instead of %v", test, longest, took, ideal)
		}
	}
}

func TestFarMemberGetsNoRepetitions(t *testing.T) {
	w := newWorld(2)
	w.travel = func(m *message) (time.Duration, bool) { return time.Duration(1+m.key*80) * time.Millisecond, true }
	for range 20 {
		for range 30 {
			w.run(period, w.call(10, never, 0).IsOver)
		}
		w.run(period, w.call(100, never, 1).IsOver)
	}
	if got := w.bytesTo(1); got > 24*100 {
		t.Errorf("20 calls of 100 bytes took %d", got)
	}
}

func TestNewGenerationEndsTheCallsThatWereSent(t *testing.T) {
	w := newWorld(1)
	w.handle = func(uint64, *Request) {}
	sent := w.call(10, never)
	w.run(period, nil)
	unsent := w.call(10, never)
	w.caller.Renewed()
	wantOutcomes(t, sent, Lost)
	wantOutcomes(t, unsent, Open)
}

func TestReceiverReleasesLargeResponsesWhenTheCallIsOver(t *testing.T) {
	w := newWorld(1)
	for range 8 {
		w.call(MaxBytes, never)
	}
	w.run(period, nil)
	if r := w.receivers[0]; len(w.caller.Over) != 8 || r.capacity.bytes > 8*slotOverhead {
		t.Errorf("%d calls are over, and the receiver keeps %d bytes", len(w.caller.Over), r.capacity.bytes)
	}
}

// Together, the transfers take longer than a receiver keeps a call for which nobody asks.
func TestQueuedTransfersLoseNoneAndLetSmallCallsPass(t *testing.T) {
	for _, requestBytes := range []int{MaxBytes, 10} {
		w, response := newWorld(1), payloadOf(MaxBytes)
		w.travel = func(*message) (time.Duration, bool) { return 50 * time.Millisecond, true }
		w.handle = func(_ uint64, r *Request) {
			size := 0
			if len(r.Payload) == 10 {
				size = MaxBytes
			}
			w.receivers[0].Answer(w.now, r, response[:size], false)
		}
		for range 20 {
			w.call(requestBytes, Instant(time.Hour))
		}
		w.run(2*period, nil)
		if took := w.run(time.Minute, w.call(1, never).IsOver); took > 300*time.Millisecond {
			t.Errorf("a small call has taken %v", took)
		}
		if w.run(time.Minute, nil); w.caller.Stats.Failed > 0 || w.caller.Stats.Open > 0 {
			t.Errorf("requests of %d bytes: %+v", requestBytes, w.caller.Stats)
		}
	}
}

func TestResponseOutlastsACutUpToALimit(t *testing.T) {
	for cut, want := range map[time.Duration]Outcome{100 * period: Done, 130 * period: Lost} {
		w := newWorld(1)
		w.handle = func(_ uint64, r *Request) { w.receivers[0].Answer(w.now, r, payloadOf(5000), false) }
		w.travel = func(*message) (time.Duration, bool) {
			return time.Millisecond, w.now < Instant(2*time.Millisecond) || w.now > Instant(cut)
		}
		call := w.call(10, Instant(time.Hour))
		w.run(cut+2*period, call.IsOver)
		wantOutcomes(t, call, want)
	}
}

func TestCallsThatAreNeverAnsweredBlockNoOthers(t *testing.T) {
	w := newWorld(1)
	w.travel = func(m *message) (time.Duration, bool) { return time.Millisecond, len(m.Message.Payload) < 500 }
	for range 30 {
		w.call(900, Instant(time.Hour))
	}
	w.run(20*period, nil)
	for pause := range time.Duration(20) { // in each phase of the retransmissions and greetings
		small := w.call(10, never)
		w.run(2*period, small.IsOver)
		wantOutcomes(t, small, Done)
		w.run(pause*period/10, nil)
	}
}

func TestFullReceiverAcceptsOneCallOfANewCaller(t *testing.T) {
	r := newReceiver()
	for i := range uint32(MaxRunning) {
		r.Receive(0, self, "", &hearsayv1.AppMessage{Channel: method, Number: 1 + uint64(i), Slot: i})
	}
	for i := range uint32(2) {
		r.Receive(0, Process{Key: 1}, "", &hearsayv1.AppMessage{Channel: method, Number: 1 + uint64(i), Slot: i})
	}
	if r.Stats.Running != MaxRunning+1 || r.Stats.Deferred != 1 {
		t.Errorf("%+v", r.Stats)
	}
}

func TestActiveCallerKeepsNoOldAnswers(t *testing.T) {
	w := newWorld(1)
	for range 100 {
		w.call(10, never)
	}
	for range 12 {
		w.run(period, nil)
		w.call(10, never)
	}
	if storedBytes := w.receivers[0].capacity.bytes; storedBytes > slotOverhead+10 {
		t.Errorf("the receiver keeps %d bytes", storedBytes)
	}
}

func TestReceiverLimitsItsMemory(t *testing.T) {
	r, response := newReceiver(), payloadOf(MaxBytes)
	for key := range uint64(1000) { // callers that never fetch
		r.Receive(0, Process{Key: key}, "", &hearsayv1.AppMessage{Channel: method, Number: 1})
		for len(r.Requests) > 0 {
			r.Answer(0, pop(&r.Requests), response, false)
		}
	}
	if last := r.Out[len(r.Out)-1].Message; r.capacity.bytes > maxStoredBytes+MaxBytes+slotOverhead || last.Outcome != hearsayv1.CallOutcomeBusy {
		t.Errorf("%d bytes are stored, and the last answer is %v", r.capacity.bytes, last.Outcome)
	}
	r.Sweep(Instant(11 * period))
	for key := range uint64(1000) { // callers that never complete their requests
		r.Receive(0, Process{Key: key}, "", &hearsayv1.AppMessage{Channel: method, Number: 2, LastPiece: 1})
	}
	if r.capacity.active[method] != 2*MaxRunning {
		t.Errorf("%d requests are incomplete", r.capacity.active[method])
	}
}

func TestReassemblyRejectsInvalidFragments(t *testing.T) {
	half := payloadOf(MaxBytes/2 + 1)
	for name, fragments := range map[string][]hearsayv1.AppMessage{
		"too many":       {{LastPiece: maxFragments}},
		"after the last": {{Piece: 2, LastPiece: 1}},
		"another number": {{LastPiece: 2}, {Piece: 1, LastPiece: 1}},
		"large header":   {{Header: payloadOf(MaxHeaderBytes + 1)}},
		"too large":      {{LastPiece: 1, Payload: half}, {Piece: 1, LastPiece: 1, Payload: half}},
	} {
		var a reassembly
		for i := range fragments {
			if _, isComplete, isValid := a.add(&fragments[i]); isComplete || isValid != (i < len(fragments)-1) {
				t.Errorf("%s: fragment %d is valid: %v", name, i, isValid)
			}
		}
	}
}

// Whatever a member sends to either side, nothing panics, and each call ends.
func TestAnyMessagesEndWell(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		w := newWorld(1)
		if rapid.Bool().Draw(t, "reliable") {
			w.reliable()
		}
		marks := rapid.SampledFrom([]uint64{0, 0, 0, 0, 1, 2500, 1<<64 - 1})
		w.travel = func(*message) (time.Duration, bool) { return 0, false }
		calls := []*Call{w.call(10, never), w.call(2500, never)}
		w.caller.laneOf(w.now, w.caller.peers[0], method).wantedCredit = rapid.Uint32Range(0, 4).Draw(t, "wanted")
		small := rapid.SampledFrom([]uint32{0, 0, 0, 1, 1, 2, 3, maxSlots, maxFragments, 1<<32 - 1})
		for range rapid.IntRange(1, 30).Draw(t, "count") {
			w.run(time.Duration(small.Draw(t, "wait")%50)*time.Millisecond, nil)
			m := hearsayv1.AppMessage{
				Channel: small.Draw(t, "channel") * method, Payload: payloadOf(int(small.Draw(t, "size") % 3000)), Number: uint64(small.Draw(t, "number")),
				Outcome: hearsayv1.CallOutcome(rapid.IntRange(-1, 8).Draw(t, "outcome")), Slot: small.Draw(t, "slot"), Piece: small.Draw(t, "fragment"),
				LastPiece: small.Draw(t, "last"), Serial: small.Draw(t, "serial"), TimeoutMillis: small.Draw(t, "timeout"), IsOver: rapid.IntRange(0, 9).Draw(t, "over") == 9,
				Run:  rapid.SampledFrom([]uint64{0, 0, 1, 2, 6, 1 << 63, 1<<64 - 1}).Draw(t, "run"),
				Mark: marks.Draw(t, "mark"), Echo: marks.Draw(t, "echo"), Credit: small.Draw(t, "credit"),
			}
			w.deliver(message{Outgoing: Outgoing{Message: m}})
			w.deliver(message{Outgoing: Outgoing{Message: m}, isAnswer: true})
		}
		w.run(125*period, nil)
		if r := w.receivers[0]; !calls[0].IsOver() || !calls[1].IsOver() || r.capacity.bytes != 0 || len(r.capacity.active) != 0 {
			t.Fatalf("results %+v and %+v, %d bytes and %d requests at the receiver", calls[0].Results, calls[1].Results, r.capacity.bytes, r.capacity.active[method])
		}
	})
}

func TestOverheadAndFragmentsCoverAllMessages(t *testing.T) {
	const most = 1<<32 - 1
	e := hearsayv1.Envelope{Sender: 1, Generation: 1, Incarnation: 1, Digest: 1, Flags: 127, App: []hearsayv1.AppMessage{{
		Channel: most, Header: make([]byte, MaxHeaderBytes), Payload: make([]byte, 65_000-Overhead-MaxHeaderBytes), Number: 1<<64 - 1, Receiver: 1, TimeoutMillis: most,
		Slot: maxSlots - 1, Piece: maxFragments - 1, LastPiece: maxFragments - 1, Serial: most, Outcome: 1, Run: 1,
	}}}
	if e.Size() > 65_000 {
		t.Errorf("the overhead is %d bytes", e.Size()-65_000+Overhead)
	}
	m := &e.App[0]
	if m.Credit, m.Payload = maxQueued, m.Payload[creditBytes:]; e.Size() > 65_000 {
		t.Errorf("a request with credit has %d bytes", e.Size())
	}
	m.Channel, m.TimeoutMillis, m.Header = 0, 0, nil
	if m.Payload, m.Code, m.Slots = make([]byte, 65_000-Overhead), most, maxSlots; e.Size() > 65_000 {
		t.Errorf("a response on credit has %d bytes", e.Size())
	}
	if last := (content{body: payloadOf(MaxBytes + MaxHeaderBytes)}).lastFragment(320 - Overhead); last >= maxFragments {
		t.Errorf("the smallest datagrams need %d fragments", last+1)
	}
}

package calls

import (
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// isTaken reports whether a receiver passes a new call to the application.
func isTaken(r *Receiver, now Instant, from Process, m hearsayv1.AppMessage) bool {
	before := r.Stats.Handled
	r.Receive(now, from, "", &m)
	return r.Stats.Handled > before
}

func TestOneCallerCannotTakeAllBytes(t *testing.T) {
	r, response := newReceiver(), payloadOf(MaxBytes)
	for i := range uint32(MaxRunning) {
		r.Receive(0, self, "", &hearsayv1.AppMessage{Channel: method, Number: 1 + uint64(i), Slot: i})
	}
	for len(r.Requests) > 0 { // twice maxStoredBytes, which nobody fetches
		r.Answer(0, pop(&r.Requests), response, false)
	}
	if isTaken(r, 0, self, hearsayv1.AppMessage{Channel: method, Number: 1000, Slot: MaxRunning}) {
		t.Error("the caller can store even more")
	}
	if !isTaken(r, 0, self, hearsayv1.AppMessage{Channel: method + 1, Number: 1001, Slot: MaxRunning}) {
		t.Error("another method must wait")
	}
	if !isTaken(r, 0, Process{Key: 1}, hearsayv1.AppMessage{Channel: method, Number: 1}) {
		t.Error("another caller must wait")
	}
}

func TestNothingIsKeptOrBegunAfterTheDeadline(t *testing.T) {
	const deadline = Instant(30 * time.Millisecond)
	r := newReceiver()
	for i := range uint32(3) {
		r.Receive(0, self, "", &hearsayv1.AppMessage{Channel: method, Number: 1 + uint64(i), Slot: i, TimeoutMillis: 30, LastPiece: i / 2})
	}
	r.Answer(deadline-1, pop(&r.Requests), payloadOf(MaxBytes), false)
	if r.Answer(deadline, pop(&r.Requests), payloadOf(MaxBytes), false); r.capacity.bytes != 2*slotOverhead+MaxBytes {
		t.Errorf("after a late answer, the receiver keeps %d bytes", r.capacity.bytes)
	}
	if isTaken(r, deadline, self, hearsayv1.AppMessage{Channel: method, Number: 3, Slot: 2, TimeoutMillis: 29, Piece: 1, LastPiece: 1}) {
		t.Error("a handler begins for a request that is complete at its deadline")
	}
	if r.Step(deadline); r.capacity.bytes != 0 {
		t.Errorf("at the deadline, the receiver keeps %d bytes", r.capacity.bytes)
	}
}

func TestRequestThatItsCancellationOvertakesRunsNoHandler(t *testing.T) {
	r := newReceiver()
	r.Receive(0, self, "", &hearsayv1.AppMessage{Number: 1, IsOver: true})
	if isTaken(r, 0, self, hearsayv1.AppMessage{Channel: method, Number: 1}) {
		t.Error("the handler runs")
	}
}

// The first method has all its slots, and more calls wait. Later calls of the others take slots meanwhile.
func TestCallsThatWereOvertakenStillGetASlot(t *testing.T) {
	testenv.Slow(t)
	w := newWorld(1)
	var held []*Request
	w.handle = func(_ uint64, r *Request) { held = append(held, r) }
	for i := range uint32(3 * maxSlots) {
		w.caller.Start(w.now, method+i/300%24, nil, never, []Target{{}})
	}
	if w.run(2*period, nil); len(held) != maxSlots-urgentSlots {
		t.Fatalf("%d handlers run, want %d", len(held), maxSlots-urgentSlots)
	}
	for len(held) > 0 {
		for range min(len(held), 4*37) { // the youngest first
			w.receivers[0].Answer(w.now, held[len(held)-1], nil, false)
			held = held[:len(held)-1]
		}
		w.run(period/2, nil)
	}
	if w.caller.Stats.Open+int(w.caller.Stats.Failed) > 0 {
		t.Errorf("%+v", w.caller.Stats)
	}
}

// The message that cancels a call can be lost.
func TestSilenceAbandonsACallWithoutDeadline(t *testing.T) {
	r, abandoned := newReceiver(), 0
	for i := range uint32(2) {
		r.Receive(0, self, "", &hearsayv1.AppMessage{Channel: method, Number: 1 + uint64(i), Slot: i, TimeoutMillis: i * 60_000})
		pop(&r.Requests).OnAbandon(func() { abandoned++ })
	}
	for periods := range time.Duration(30) {
		if r.Sweep(Instant(periods * period)); (abandoned == 1) != (periods > idleTimeoutIntervals) {
			t.Fatalf("after %d periods, %d calls are abandoned", periods, abandoned)
		}
	}
}

// The process runs for 30 ms, and then stands still for 120 ms, as under a limit of its CPU.
func TestShortStallsDoNotAddUp(t *testing.T) {
	r := newReceiver()
	for i := range uint32(100) {
		now := Instant(time.Duration(i) * 150 * time.Millisecond)
		if r.Step(now); !isTaken(r, now, self, hearsayv1.AppMessage{Channel: method, Number: 1 + uint64(i), Slot: i, TimeoutMillis: 500}) {
			t.Fatalf("call %d must wait", i)
		}
		r.Step(now.Add(30 * time.Millisecond))
	}
}

// Small calls overtake a large one, and would give all slots a higher number.
func TestOldestCallKeepsItsLastSlot(t *testing.T) {
	p := &peer{slots: slotTable{limit: 2}, lanes: []*lane{{isUrgent: true}}} // the lane may take the last slots
	numbered := func(number uint64) *delivery {
		return &delivery{call: &Call{Number: number}, result: new(Result), lane: p.lanes[0]}
	}
	oldest, second := numbered(1), numbered(2)
	p.lanes[0].large = []*delivery{oldest}
	if p.slots.take(second); p.hasSlotFor(numbered(3)) || !p.hasSlotFor(oldest) {
		t.Fatal("the last slot is not kept for the oldest call")
	}
	p.slots.release(second)
	if p.slots.take(numbered(3)); !p.hasSlotFor(oldest) {
		t.Error("a later call has taken it instead of a used one")
	}
}

func TestLargeRequestsHaveOneLimit(t *testing.T) {
	r := newReceiver()
	for i := range uint32(3 * MaxRunning) {
		r.Receive(0, self, "", &hearsayv1.AppMessage{Channel: method + i/MaxRunning, Number: 1 + uint64(i), Slot: i, LastPiece: MaxBytes/fragmentBytes + 1})
	}
	if p := r.capacity.active; p[method] != MaxRunning || p[method+1] != spareCalls || p[method+2] != spareCalls {
		t.Errorf("the methods have %v requests", p)
	}
	if r.Sweep(Instant(time.Minute)); r.capacity.requestBytes != 0 {
		t.Errorf("%d bytes stay counted", r.capacity.requestBytes)
	}
}

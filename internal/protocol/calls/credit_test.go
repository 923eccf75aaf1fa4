package calls

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const farTrip = 50 * time.Millisecond

// newFarWorld returns a world with a round trip of farTrip, whose handlers answer with a number of bytes.
func newFarWorld(receivers, responseBytes int) *world {
	w := newWorld(receivers)
	w.travel = func(*message) (time.Duration, bool) { return farTrip / 2, true }
	w.caller.cfg.RoundTrip = func() time.Duration { return farTrip }
	w.handle = func(key uint64, r *Request) { w.receivers[key].Answer(w.now, r, payloadOf(responseBytes), false) }
	return w
}

// fetch makes a small call to all, checks the responses, and returns its time. Afterwards, sent has only its messages.
func (w *world) fetch(t *testing.T, responseBytes int) time.Duration {
	t.Helper()
	w.sent = nil
	call := w.call(10, never)
	took := w.run(time.Minute, call.IsOver)
	for _, r := range call.Results {
		if r.Outcome != Done || !bytes.Equal(r.Payload, payloadOf(responseBytes)) {
			t.Fatalf("the outcome is %d, with %d bytes", r.Outcome, len(r.Payload))
		}
	}
	return took
}

// count returns the number of sent messages that match.
func (w *world) count(matches func(message) bool) (count int) {
	for _, m := range w.sent {
		if matches(m) {
			count++
		}
	}
	return count
}

func isUnasked(m message) bool { return m.isAnswer && m.Message.Credit > 0 && m.Message.Piece > 0 }

func TestExpectedResponseTakesOneRoundTripInAnyOrder(t *testing.T) {
	for _, size := range []int{fragmentBytes + 1, 10_000, initialPeerWindow * fragmentBytes} {
		w := newFarWorld(1, size)
		w.fetch(t, size)
		w.travel = func(m *message) (time.Duration, bool) { return farTrip/2 - time.Duration(m.Message.Piece), true }
		if took := w.fetch(t, size); took > farTrip {
			t.Errorf("%d bytes take %v", size, took)
		}
	}
}

func TestResponsesOfAFewFragmentsTakeOneRoundTripWhateverCameBefore(t *testing.T) {
	w, size := newFarWorld(1, 0), 0
	w.handle = func(key uint64, r *Request) { w.receivers[key].Answer(w.now, r, payloadOf(size), false) }
	for i, fragments := range []int{2, 1, 1, 1, 2, 1, 4, 1, 3} {
		size = fragments * fragmentBytes
		if took := w.fetch(t, size); i > 0 && took > farTrip {
			t.Errorf("response %d has %d fragments, and takes %v", i, fragments, took)
		}
	}
}

func TestReceiverThatIgnoresCreditIsAsked(t *testing.T) {
	w := newFarWorld(1, 10_000)
	w.travel = func(m *message) (time.Duration, bool) {
		m.Message.Credit = 0
		return farTrip / 2, true
	}
	w.fetch(t, 10_000) // the first call has no credit
	for range 3 {
		if took := w.fetch(t, 10_000); took != 2*farTrip || w.caller.Stats.Repeated > 0 {
			t.Errorf("the call takes %v, with %d repetitions", took, w.caller.Stats.Repeated)
		}
	}
}

func TestLostFragmentOnCreditIsFetchedAndReducesTheWindow(t *testing.T) {
	for lost := range uint32(10) {
		w := newFarWorld(1, 10_000)
		w.fetch(t, 10_000)
		w.travel = func(m *message) (time.Duration, bool) {
			return farTrip / 2, !m.isAnswer || m.Message.Credit == 0 || m.Message.Piece != lost
		}
		w.fetch(t, 10_000)
		if answers, losses := w.count(func(m message) bool { return m.isAnswer }), w.caller.peers[0].path.losses; answers != 11 || losses != 1 {
			t.Errorf("fragment %d is lost: %d answers, and %d reductions", lost, answers, losses)
		}
	}
}

func TestCreditOfManyReceiversIsBounded(t *testing.T) {
	w := newFarWorld(60, 10_000)
	w.fetch(t, 10_000)
	w.fetch(t, 10_000)
	if unasked := w.count(isUnasked); unasked == 0 || unasked > maxQueued {
		t.Errorf("%d fragments have come unasked", unasked)
	}
}

func TestCreditAtADistanceIsAShortBurst(t *testing.T) {
	w := newFarWorld(1, 100_000)
	for range 20 {
		w.fetch(t, 100_000)
	}
	if unasked := w.count(isUnasked); unasked > 0 {
		t.Errorf("%d fragments have come unasked", unasked)
	}
}

func TestCreditExpiresWhileAHandlerRuns(t *testing.T) {
	w := newFarWorld(1, 10_000)
	w.fetch(t, 10_000)
	var request *Request
	w.handle = func(_ uint64, r *Request) { request = r }
	call := w.call(10, never)
	w.run(farTrip+2*ackDelay, nil)
	held := w.caller.shared.credit
	w.receivers[0].Answer(w.now, request, payloadOf(10_000), false)
	w.run(period, call.IsOver)
	if wantOutcomes(t, call, Done); held != 0 || slices.ContainsFunc(w.sent, isUnasked) {
		t.Errorf("the caller has held %d bytes, and %d fragments have come unasked", held, w.count(isUnasked))
	}
}

// A near link slows down to 10 Mbit/s after credit has grown to cover all of a response, which has one to four runs.
func TestResponsesOnCreditKeepTheQueueShort(t *testing.T) {
	testenv.Slow(t)
	for _, size := range []int{50_000, 80_000, 100_000, 150_000, 200_000, 250_000} {
		if longest := queueAfterSlowdown(t, size); longest > 60*time.Millisecond {
			t.Errorf("with responses of %d bytes, a fragment has waited for %v", size, longest)
		}
	}
}

// queueAfterSlowdown returns the longest wait of a fragment, once 20 responses have passed the slow link.
func queueAfterSlowdown(t *testing.T, size int) (longest time.Duration) {
	t.Helper()
	w, link := newWorld(1), bottleneck{queue: time.Second, oneWay: 50 * time.Microsecond}
	w.handle = func(_ uint64, r *Request) { w.receivers[0].Answer(w.now, r, payloadOf(size), false) }
	w.travel = func(m *message) (time.Duration, bool) {
		if !m.isAnswer {
			return link.oneWay, true
		}
		longest = max(longest, link.freeAt.Sub(w.now))
		return link.pass(w.now, len(m.Message.Payload))
	}
	for _, link.byteTime = range []time.Duration{0, 800, 800} {
		longest = 0
		for range 20 {
			w.fetch(t, size)
		}
		if link.byteTime == 0 && !slices.ContainsFunc(w.sent, isUnasked) {
			t.Fatal("the fast link has no credit")
		}
	}
	return longest
}

func TestNextCallReleasesAResponse(t *testing.T) {
	w := newFarWorld(1, 10_000)
	w.fetch(t, 10_000)
	w.fetch(t, 10_000)
	if sent := w.count(func(m message) bool { return !m.isAnswer }); sent != 1 {
		t.Errorf("the caller has sent %d messages for a call", sent)
	}
	if w.run(releaseDelay+farTrip/2, nil); w.receivers[0].capacity.bytes != 0 {
		t.Errorf("the receiver keeps %d bytes after the last call", w.receivers[0].capacity.bytes)
	}
}

// timeUntilCredit fetches responses until one comes on credit, for up to a minute.
func (w *world) timeUntilCredit(t *testing.T, responseBytes int) time.Duration {
	t.Helper()
	began := w.now
	for w.sent = nil; !slices.ContainsFunc(w.sent, isUnasked) && w.now.Sub(began) < time.Minute; {
		w.fetch(t, responseBytes)
	}
	return w.now.Sub(began)
}

func TestCreditPausesAfterALoss(t *testing.T) {
	w := newFarWorld(2, 3000)
	w.fetch(t, 3000)
	lossless := w.travel
	w.travel = func(m *message) (time.Duration, bool) { return farTrip / 2, m.key == 0 || !isUnasked(*m) }
	w.fetch(t, 3000)
	w.travel = lossless
	if pause := w.timeUntilCredit(t, 3000).Round(period); pause != creditPauseIntervals*period {
		t.Errorf("credit has paused for %v", pause)
	}
}

// A busy host is late now and then. That must not cost each response of the next half minute a second round trip.
func TestCreditGoesOnAfterALateResponse(t *testing.T) {
	for name, isLate := range map[string]func(message) bool{
		"the request":     func(m message) bool { return !m.isAnswer },
		"the response":    func(m message) bool { return m.isAnswer },
		"its second half": isUnasked,
	} {
		w := newFarWorld(1, 3000)
		w.fetch(t, 3000)
		timely, resumesAt := w.travel, w.now.Add(10*farTrip)
		w.travel = func(m *message) (time.Duration, bool) {
			if isLate(*m) || w.caller.Stats.Repeated > 0 && w.now < resumesAt { // no retransmission overtakes it
				return max(resumesAt.Sub(w.now), farTrip/2), true
			}
			return timely(m)
		}
		if w.fetch(t, 3000); w.caller.Stats.Repeated == 0 {
			t.Fatalf("nothing has timed out, although %s is late", name)
		}
		w.travel = timely
		if pause := w.timeUntilCredit(t, 3000); pause > period { // timeouts also shrink the window, which soon grows again
			t.Errorf("after %s was late, credit has paused for %v", name, pause)
		}
	}
}

// Its leave can overtake its release.
func TestLeaveDoesNotWaitForACallerThatHasLeft(t *testing.T) {
	w := newFarWorld(1, 10_000)
	w.fetch(t, 10_000)
	r := w.receivers[0]
	whileLive := r.FetchedAt(0)
	r.cfg.IsLive = func(Process) bool { return false }
	if afterwards := r.FetchedAt(0); whileLive <= w.now || afterwards > w.now {
		t.Errorf("the receiver waits for %v, and for %v after the caller's leave", whileLive.Sub(w.now), afterwards.Sub(w.now))
	}
}

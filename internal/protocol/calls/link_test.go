package calls

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// Others reach the receiver all the time.
func TestLossAndShortCutsAreNoMissingLink(t *testing.T) {
	w, random := newWorld(1), rand.New(rand.NewPCG(testenv.Seed(1), 0))
	w.isReachedByOthers[0] = true
	for range 20 {
		cutUntil := w.now.Add(time.Duration(random.Int64N(int64(period))))
		w.travel = func(*message) (time.Duration, bool) { return time.Millisecond, w.now > cutUntil && random.IntN(10) > 0 }
		call := w.call(10, never)
		w.run(time.Minute, call.IsOver)
		wantOutcomes(t, call, Done)
	}
}

// The node may wait for its own handshakes, or lack the CPU.
func TestManySilentMembersEndNoCallEarly(t *testing.T) {
	for receivers, want := range map[int]Outcome{maxSilentPeers: Silent, maxSilentPeers + 1: Canceled} {
		w := newWorld(receivers)
		w.travel = func(*message) (time.Duration, bool) { return 0, false }
		for key := range uint64(receivers) {
			w.isReachedByOthers[key] = true
		}
		call := w.call(10, Instant(5*period))
		w.run(time.Minute, call.IsOver)
		if wantOutcomes(t, call, want); !call.Results[0].HasNoLink {
			t.Errorf("%d receivers: the result does not name the link", receivers)
		}
	}
}

// The last of many handshakes succeeds long after the others.
func TestLastOfManySilentMembersGetsItsTime(t *testing.T) {
	w := newWorld(2 * maxSilentPeers)
	w.isReachedByOthers[0] = true
	w.travel = func(m *message) (time.Duration, bool) {
		return time.Millisecond, m.key > 0 && w.now > Instant(3*period) || w.now > Instant(20*period)
	}
	call := w.call(10, Instant(time.Minute))
	w.run(time.Minute, call.IsOver)
	wantOutcomes(t, call, Done)
}

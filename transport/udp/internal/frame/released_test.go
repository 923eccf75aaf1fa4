package frame

import (
	"encoding/binary"
	"math"
	"testing"
	"time"
)

// releasedReceiver has the rules by which the previous release accepts the counters of one
// session. It must not change: nodes of that release are in the same clusters.
type releasedReceiver struct {
	highest uint64
	bits    [16]uint64
}

func (w *releasedReceiver) accept(counter uint64) bool {
	const blocks, size = 16, 15 * 64
	switch {
	case counter == 0:
		return false
	case counter > w.highest:
		from, to := w.highest/64, counter/64
		for block := from + 1; block <= min(to, from+blocks); block++ {
			w.bits[block%blocks] = 0
		}
		w.highest = counter
	case w.highest-counter >= size || w.bits[counter/64%blocks]&(1<<(counter%64)) != 0:
		return false
	}
	w.bits[counter/64%blocks] |= 1 << (counter % 64)
	return true
}

func TestReleasedReceiverAcceptsEveryDatagramOnce(t *testing.T) {
	for _, random := range []uint64{0, math.MaxUint64, newSession(time.Now()).base << 1} {
		sender, _ := newPair()
		sender.sealer.Load().session.base = baseOf(random)
		var counters []uint64
		for range 2000 {
			counters = append(counters, binary.LittleEndian.Uint64(seal(sender, "envelope")[counterOffset:]))
		}
		// The first datagrams of the session arrive in the reverse order.
		for i := range 50 {
			counters[i], counters[99-i] = counters[99-i], counters[i]
		}
		var receiver releasedReceiver
		for i, counter := range counters {
			if !receiver.accept(counter) {
				t.Fatalf("base %#x: datagram %d with the counter %#x is dropped", baseOf(random), i, counter)
			}
			if receiver.accept(counter) {
				t.Fatalf("base %#x: datagram %d is accepted twice", baseOf(random), i)
			}
		}
	}
}

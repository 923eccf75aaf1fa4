package calls

import (
	"sort"
	"time"
)

// controller decides how many bytes may be in flight to and from one member.
type controller interface {
	window() int
	// acked notes that bytes have arrived while the window was in use.
	acked(now Instant, bytes int, roundTrip time.Duration)
	// lost notes a loss, once for all that was in flight together.
	lost(inFlight int)
	// collapsed notes that nothing has arrived for several timeouts.
	collapsed()
	// undo takes back the latest loss, and all since then, because the message was only late.
	undo()
}

// The limits of a member's window, in fragments. The first is about ten segments of TCP (RFC 6928).
const (
	initialPeerWindow = 12
	minPeerWindow     = 2
)

// cubic is the controller of RFC 9438. It computes with integers, so that a simulation has the same result on all processors.
type cubic struct {
	segment int64
	cubicState
	beforeLoss cubicState
}

type cubicState struct {
	// These are cwnd, ssthresh, W_max and W_est of the RFC, in bytes.
	size, threshold, plateau, reno int64
	// renoCredit is the remainder of the last increase of reno.
	renoCredit int64
	// elapsed is the time of congestion avoidance since the last loss, and plateauAt the one at which the window is back (K).
	elapsed, plateauAt time.Duration
	ackedAt            Instant
}

func newCubic(segment int) *cubic {
	s := cubicState{size: int64(initialPeerWindow * segment), threshold: int64(maxWindow * segment)}
	return &cubic{int64(segment), s, s}
}

func (c *cubic) window() int { return int(c.size) }

// rise returns by how much the curve is above its plateau after a time: 0.4 segments for each cubed second.
func (c *cubic) rise(t time.Duration) int64 {
	millis := min(t, time.Minute).Milliseconds()
	return millis * millis * millis / 1e6 * c.segment * 4 / 1e4
}

func (c *cubic) acked(now Instant, bytes int, roundTrip time.Duration) {
	acked, gap := int64(bytes), now.Sub(c.ackedAt)
	c.ackedAt = now
	if c.size < c.threshold {
		c.size = min(c.size+acked, c.threshold)
		return
	}
	c.elapsed += min(gap, roundTrip) // idle time does not count
	step := c.segment
	if c.reno < c.beforeLoss.size {
		step = step * 9 / 17 // with a reduction to 0.7, this gives the mean rate of Reno
	}
	c.renoCredit += acked * step
	c.reno, c.renoCredit = c.reno+c.renoCredit/c.size, c.renoCredit%c.size
	target := min(max(c.plateau+c.rise(c.elapsed+roundTrip-c.plateauAt), c.size), c.size*3/2)
	c.size = min(max(c.size+(target-c.size)*acked/c.size, c.reno), maxWindow*c.segment)
}

func (c *cubic) lost(inFlight int) {
	c.beforeLoss = c.cubicState
	used := min(max(int64(inFlight), c.size/2), c.size)
	size, plateau := max(used*7/10, minPeerWindow*c.segment), c.size
	if c.size < c.plateau { // fast convergence: a new flow needs room
		plateau = c.size * 17 / 20
	}
	millis := sort.Search(60_000, func(i int) bool { return c.rise(time.Duration(i)*time.Millisecond) >= plateau-size })
	c.cubicState = cubicState{
		size: size, threshold: size, plateau: plateau, reno: size, plateauAt: time.Duration(millis) * time.Millisecond, ackedAt: c.ackedAt,
	}
}

func (c *cubic) collapsed() { c.size, c.reno, c.elapsed = minPeerWindow*c.segment, c.threshold, 0 }

func (c *cubic) undo() {
	if c.beforeLoss.size >= c.size {
		c.cubicState = c.beforeLoss
	}
}

package calls

import (
	"sort"
	"time"
)

// This file has the loss-based part of congestion control. It uses CUBIC, so that all calls to one member compete for a link
// as one TCP connection does. congestion_path.go feeds it with acknowledgements and losses.

// controller decides how many bytes may be in flight to and from one member.
type controller interface {
	// window returns the congestion window in bytes.
	window() int
	// acked notes that bytes have arrived while the window was in use.
	acked(now Instant, bytes int, roundTrip time.Duration)
	// lost notes a loss with inFlight bytes outstanding. It is called once for all messages that were in flight together.
	lost(inFlight int)
	// collapsed notes that nothing has arrived for several timeouts.
	collapsed()
	// undo restores the state from before the latest loss, because the message was only late.
	undo()
}

const (
	// initialPeerWindow is a member's first window, in fragments. It is about ten segments of TCP (RFC 6928).
	initialPeerWindow = 12
	// minPeerWindow is a member's smallest window, in fragments.
	minPeerWindow = 2
)

// cubic is the controller of RFC 9438. It computes with integers, so that a simulation has the same result on all processors.
type cubic struct {
	// fragmentCost is the size of a full fragment in bytes, with overhead. It is the segment size of the RFC.
	fragmentCost int64
	cubicState
	// beforeLoss is the state directly before the latest loss, or the initial state.
	beforeLoss cubicState
}

// cubicState is the part of a cubic that undo restores. The names in parentheses are from the RFC.
type cubicState struct {
	// size is the congestion window in bytes (cwnd).
	size int64
	// threshold is the size at which slow start ends (ssthresh).
	threshold int64
	// plateau is the size at which the cubic curve is flat: about the size at the last loss (W_max).
	plateau int64
	// reno is the size that TCP Reno would have reached (W_est). In congestion avoidance, size is at least as large.
	reno int64
	// renoRemainder carries the remainder of the integer division from one increase of reno to the next.
	renoRemainder int64
	// elapsed is the time spent in congestion avoidance since the last loss (t).
	elapsed time.Duration
	// plateauAt is the value of elapsed at which the curve reaches plateau (K).
	plateauAt time.Duration
	// ackedAt is the time of the latest call of acked.
	ackedAt Instant
}

func newCubic(fragmentCost int) *cubic {
	s := cubicState{size: int64(initialPeerWindow * fragmentCost), threshold: int64(maxWindow * fragmentCost)}
	return &cubic{int64(fragmentCost), s, s}
}

func (c *cubic) window() int { return int(c.size) }

// rise returns by how many bytes the curve is above its plateau, a time t after plateauAt: 0.4 fragments for each cubed second.
func (c *cubic) rise(t time.Duration) int64 {
	millis := min(t, time.Minute).Milliseconds()
	return millis * millis * millis / 1e6 * c.fragmentCost * 4 / 1e4
}

func (c *cubic) acked(now Instant, bytes int, roundTrip time.Duration) {
	acked := int64(bytes)
	gap := now.Sub(c.ackedAt)
	c.ackedAt = now
	if c.size < c.threshold { // slow start
		c.size = min(c.size+acked, c.threshold)
		return
	}
	c.elapsed += min(gap, roundTrip) // idle time does not count
	step := c.fragmentCost
	if c.reno < c.beforeLoss.size {
		step = step * 9 / 17 // with a reduction to 0.7, this gives the mean rate of Reno
	}
	c.renoRemainder += acked * step
	c.reno = c.reno + c.renoRemainder/c.size
	c.renoRemainder = c.renoRemainder % c.size
	target := min(max(c.plateau+c.rise(c.elapsed+roundTrip-c.plateauAt), c.size), c.size*3/2)
	c.size = min(max(c.size+(target-c.size)*acked/c.size, c.reno), maxWindow*c.fragmentCost)
}

func (c *cubic) lost(inFlight int) {
	c.beforeLoss = c.cubicState
	used := min(max(int64(inFlight), c.size/2), c.size)
	size := max(used*7/10, minPeerWindow*c.fragmentCost)
	plateau := c.size
	if c.size < c.plateau { // fast convergence: the loss came earlier than last time, so a new flow needs room
		plateau = c.size * 17 / 20
	}
	// The search takes the cube root for K without floating point.
	millis := sort.Search(60_000, func(i int) bool { return c.rise(time.Duration(i)*time.Millisecond) >= plateau-size })
	c.cubicState = cubicState{
		size:      size,
		threshold: size,
		plateau:   plateau,
		reno:      size,
		plateauAt: time.Duration(millis) * time.Millisecond,
		ackedAt:   c.ackedAt,
	}
}

func (c *cubic) collapsed() {
	c.size = minPeerWindow * c.fragmentCost
	c.reno = c.threshold
	c.elapsed = 0
}

func (c *cubic) undo() {
	if c.beforeLoss.size >= c.size {
		c.cubicState = c.beforeLoss
	}
}

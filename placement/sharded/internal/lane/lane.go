// Package lane lets small messages to one member share a call, which costs more than such a message.
//
// A message to an idle lane leaves at once. While its call is in flight, further messages wait, and then leave together. A call
// holds them back only briefly (Patience), so a distant member costs no extra round trip, and a call that hangs blocks nothing.
package lane

import (
	"runtime"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/stacks"
)

// Patience returns how long other messages may wait for a call with a number of messages. It grows with the load, under which
// calls take longer, and more of them would cost more time than they save.
func Patience(messages int) time.Duration {
	return time.Duration(min(max(messages, 2), 10)) * time.Millisecond
}

// Lane collects messages. Set the exported fields before the first use. The methods are safe for concurrent use.
type Lane[Message any] struct {
	// Node provides goroutines, timers and time, real or simulated.
	Node hearsay.AnyNode
	// Send makes the call for some messages, in a goroutine of its own. Calling release lets the next messages go.
	Send func(messages []Message, release func())

	// mu protects the fields below.
	mu sync.Mutex
	// waiting has the messages of the next call. While there are any, either a timer runs or a goroutine is about to take them.
	waiting []Message
	// turn identifies the latest call.
	turn Turn
	// heldUntil is when that call stops holding back the next one, or zero if it has.
	heldUntil time.Time
	// isCrowded is true if that call had several messages. A message to an idle lane is then likely to get company.
	isCrowded bool
	// stopTimer is nil unless messages wait for heldUntil.
	stopTimer func()
}

// Turn identifies a call that holds a lane.
type Turn uint64

// Add queues a message. It never blocks.
func (l *Lane[Message]) Add(m Message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = append(l.waiting, m)
	if len(l.waiting) > 1 {
		return
	}
	if left, turn := l.timeLeft(), l.turn; left > 0 {
		l.stopTimer = l.Node.After(left, func() { l.Release(turn) })
	} else {
		l.Node.Go(l.sendWaiting)
	}
}

// TryHold takes a quiet lane for a message that its caller sends by itself, which saves the way through another goroutine. If
// it succeeds, the caller must call Release.
func (l *Lane[Message]) TryHold() (turn Turn, isHeld bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isCrowded || len(l.waiting) > 0 || l.timeLeft() > 0 {
		return 0, false
	}
	return l.hold(1), true
}

// Release lets the waiting messages go, unless a later call holds the lane.
func (l *Lane[Message]) Release(turn Turn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if turn != l.turn {
		return
	}
	l.heldUntil = time.Time{}
	if l.stopTimer != nil {
		l.stopTimer()
		l.stopTimer = nil
		l.Node.Go(l.sendWaiting)
	}
}

// timeLeft returns how long the lane is held. The caller holds mu.
func (l *Lane[Message]) timeLeft() time.Duration {
	if l.heldUntil.IsZero() {
		return 0
	}
	return l.heldUntil.Sub(l.Node.Now())
}

// hold begins the turn of a call with a number of messages. The caller holds mu.
func (l *Lane[Message]) hold(messages int) Turn {
	l.turn++
	l.heldUntil = l.Node.Now().Add(Patience(messages))
	l.isCrowded = messages > 1
	return l.turn
}

func (l *Lane[Message]) sendWaiting() {
	stacks.Grow()
	runtime.Gosched() // so that the goroutines that are ready to run can add their messages
	l.mu.Lock()
	messages, turn := l.waiting, l.hold(len(l.waiting))
	l.waiting = make([]Message, 0, min(len(messages), 64))
	l.mu.Unlock()
	l.Send(messages, func() { l.Release(turn) })
}

package gossiper

import (
	"errors"
	"runtime"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/membership"
)

const (
	// minWait is the shortest time for which the loop waits for a deadline. One
	// step serves all deadlines within it.
	minWait = 100 * time.Microsecond

	// failedSendWait is the longest time until the coordinator receives a
	// failed send. It is shorter than the timeout of a probe: the coordinator
	// must discard an unsent probe before it expires.
	failedSendWait = bounds.MinTickInterval
)

// Start runs the loop on its own goroutine. The loop takes a step at once, and
// then whenever the transport is ready, a caller uses Do, or the ticker ticks.
// After each step the ticker is set to the coordinator's next deadline, but at
// most to TickInterval. After a failed send it is at most 10 ms.
//
// Protocol time is the time since Start on the system's monotonic clock. The loop exits
// after Stop, when the transport is closed, or when the coordinator has stopped. Err
// returns the reason.
//
// A second Start returns ErrStarted while the loop runs and ErrStopped after
// its end.
func (g *Gossiper) Start() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.isStarted {
		if g.hasEnded() {
			return ErrStopped
		}
		return ErrStarted
	}
	g.isStarted, g.startedAt = true, time.Now()
	go g.loop()
	return nil
}

// Stop makes the loop exit after the current step, and waits until it has done so. It may
// be called any number of times, from any goroutine except the driver's. Before Start it
// returns ErrNotStarted and changes nothing.
func (g *Gossiper) Stop() error {
	g.mu.Lock()
	isStarted := g.isStarted
	g.mu.Unlock()
	if !isStarted {
		return ErrNotStarted
	}
	g.stopOnce.Do(func() { close(g.stop) })
	<-g.done
	return nil
}

func (g *Gossiper) loop() {
	defer g.cfg.OnEnd()
	defer close(g.done)
	ticker := g.cfg.NewTicker(g.cfg.TickInterval)
	defer ticker.Stop()
	ready := g.cfg.Transport.Ready()
	isPosted := false // a call of Post has woken the loop
	var burst burstDetector
	for now := g.Now(); ; now = g.Now() {
		if g.err = g.stepLoop(now); g.err != nil {
			return
		}
		ticker.Reset(g.waitTime(g.Now()))
		wasPosted := isPosted
		isPosted = false
		select {
		case <-ticker.C():
		case <-ready:
		case c := <-g.mailbox:
			at := g.Now()
			g.run(c, at)
			isPosted = c.waiter == nil
			if isPosted {
				if burst.isLikely(wasPosted, at.Sub(now)) {
					runtime.Gosched()
					burst.yielded(len(g.mailbox), g.Now().Sub(at))
				}
			}
		case <-g.stop:
			return
		}
		select {
		case <-g.stop: // take no further step, even if another case was ready too
			g.releaseCallers()
			return
		default:
		}
	}
}

// stepLoop takes one step. It returns the reason if the loop must end, or nil.
func (g *Gossiper) stepLoop(now membership.Instant) error {
	err := g.Step(now)
	switch {
	case errors.Is(err, ErrTransportClosed):
		return err
	case g.cfg.Coordinator.Stopped():
		return ErrCoordinatorStopped
	case err != nil:
		g.cfg.Logger.Debug("step failed in part", "error", err)
	}
	return nil
}

// waitTime returns the time from now until the ticker must tick.
func (g *Gossiper) waitTime(now membership.Instant) time.Duration {
	longest := g.cfg.TickInterval
	if len(g.failedSends) > 0 {
		longest = min(longest, failedSendWait)
	}
	if g.deadline >= now.Add(longest) {
		return longest
	}
	return max(g.deadline.Sub(now), minWait)
}

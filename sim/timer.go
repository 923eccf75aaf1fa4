package sim

import (
	"fmt"
	"time"
)

// After calls do once after a time, like time.AfterFunc. It does not call do if the
// process stops first, or if stop is called. If the process is paused at that time, do
// runs at the end of the pause.
func (n *Node) After(d time.Duration, do func()) (stop func()) {
	p := n.process
	if p == nil {
		return func() {}
	}
	c, isStopped := n.cluster, false
	var fire func() error
	fire = func() error {
		if isStopped || p.hasEnded {
			return nil
		}
		if rest := n.node.PausedUntil() - c.Now(); rest > 0 {
			c.sim.AfterFunc(rest, fire)
			return nil
		}
		do()
		return c.runErr
	}
	c.sim.AfterFunc(max(d, 0), fire)
	return func() { isStopped = true }
}

// Every calls do at the given interval, like a time.Ticker, until the process stops or
// stop is called. The first call is one interval from now. After a pause, do runs once for
// all intervals in the pause. Every panics if interval is 0 or less.
func (n *Node) Every(interval time.Duration, do func()) (stop func()) {
	if interval <= 0 {
		panic(fmt.Sprintf("sim: Every(%v): give an interval above 0", interval))
	}
	isStopped := false
	stopNext := func() {}
	var tick func()
	tick = func() {
		do()
		if !isStopped {
			stopNext = n.After(interval, tick)
		}
	}
	stopNext = n.After(interval, tick)
	return func() { isStopped = true; stopNext() }
}

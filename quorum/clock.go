package quorum

import (
	"context"
	"math"
	"time"
)

// Points in time in this package, such as the fields whose names end in At, are readings of the monotonic clock, and have
// the type time.Duration. Only leases use the wall clock as well. Code under Group.mu takes the present from Group.now.

// instant is a reading of both clocks.
type instant struct {
	// monotonic is for timeouts. It can stand still while the host is suspended, which only makes them later.
	monotonic time.Duration
	// wall is the time since the Unix epoch. It advances during a suspension, but can be set back.
	wall time.Duration
}

// since returns the time since an earlier instant by the clock that has counted more. Leases use it, so that they also end during
// a suspension.
func (i instant) since(earlier instant) time.Duration {
	return max(i.monotonic-earlier.monotonic, i.wall-earlier.wall)
}

// Monotonic times before and after all real ones. They leave room for additions and subtractions without overflow.
const (
	longAgo time.Duration = math.MinInt64 / 4
	never   time.Duration = math.MaxInt64 / 4
)

// beatsPerInterval is the number of ticks, and of the Raft leader's heartbeats, in a probe interval.
const beatsPerInterval = 4

func (g *Group) readClocks() instant {
	monotonic, wall := g.runtime.Clocks()
	return instant{time.Duration(monotonic), time.Duration(wall.UnixNano())}
}

// ago returns how much time has passed since the monotonic time at.
func (g *Group) ago(at time.Duration) time.Duration { return g.now.monotonic - at }

// in returns the monotonic time after a duration.
func (g *Group) in(d time.Duration) time.Duration { return g.now.monotonic + d }

func (g *Group) isDue(at time.Duration) bool { return g.now.monotonic >= at }

func microseconds(d time.Duration) uint64 { return uint64(d / time.Microsecond) }

// alarm is the one timer of a group.
type alarm struct {
	// at is the monotonic time at which the timer fires.
	at   time.Duration
	stop func()
}

// wakeAt sets the timer, which runs Group.do. It replaces an earlier one too, so that the process does not wake for nothing.
func (g *Group) wakeAt(at time.Duration) {
	if g.alarm != nil {
		if g.alarm.at == at {
			return
		}
		g.alarm.stop()
	}
	a := &alarm{at: at}
	g.alarm = a
	a.stop = g.node.After(max(-g.ago(at), time.Millisecond), func() {
		g.do(func() {
			if g.alarm == a {
				g.alarm = nil
			}
		})
	})
}

// sleep waits for a time, or until ctx or the node ends.
func (g *Group) sleep(ctx context.Context, d time.Duration) {
	ctx, cancel := g.node.WithTimeout(ctx, d)
	defer cancel()
	_ = g.node.WaitSignal(ctx, nil) // it always ends with an error
}

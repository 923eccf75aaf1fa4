package supervisor

import (
	"context"
	"time"
)

// Lease is the result of a renewal. The zero value extends nothing.
type Lease struct {
	// Valid counts from before the renewal.
	Valid time.Duration
	// Margin is the last part of Valid. The program gets SIGTERM at its start, and SIGKILL when a third of it is left.
	Margin time.Duration
	// Stop is the reason why the program must stop, or "". It gets SIGTERM at once, and such leases go on to move its SIGKILL.
	Stop string
}

// grace returns the time from SIGTERM to SIGKILL.
func (l Lease) grace() time.Duration { return l.Margin * 2 / 3 }

// Renew waits until a renewal is due, and makes it. An error ends the program.
type Renew func(ctx context.Context) (Lease, error)

// instant is a reading of both clocks.
type instant struct{ monotonic, wall time.Duration }

var processStart = time.Now()

func readClocks() instant {
	now := time.Now()
	return instant{now.Sub(processStart), time.Duration(now.UnixNano())}
}

// since uses the clock that has counted more. The monotonic one stands still while the host is suspended, and the other can be set back.
func (i instant) since(earlier instant) time.Duration {
	return max(i.monotonic-earlier.monotonic, i.wall-earlier.wall)
}

// countdown is a lease with its start.
type countdown struct {
	Lease
	began instant
}

func (c countdown) untilTerminate(now instant) time.Duration {
	return c.Valid - c.Margin - now.since(c.began)
}

func (c countdown) untilKill(now instant) time.Duration { return c.untilTerminate(now) + c.grace() }

package jobs

import (
	"cmp"
	"context"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/clustertime"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/membership"
)

// Cron starts the same program on several hosts, at a full minute of each host's clock. This file decides which of these starts
// runs, by the record and the periods of App.Job. A start belongs to the period of its nearest full minute. So a host whose clock is
// some seconds ahead does not fall into the period before, and a long wait for the lock does not carry a start into the next one.

// Attempt is one start of a program that is to run once in each period.
type Attempt struct {
	node   hearsay.AnyNode
	clock  *clustertime.Clock
	period time.Duration
	// began is on the monotonic clock, because the cluster time may be unchecked at the start.
	began membership.Instant
}

// NewAttempt returns an attempt that begins now.
func NewAttempt(node hearsay.AnyNode, period time.Duration) Attempt {
	began := nodeapi.Of(node).Elapsed()
	return Attempt{node, nodeapi.Of(node).Host.Clock(), period, began}
}

// Turn says whether an attempt runs.
type Turn struct {
	IsDue bool
	// LastRun is the start of the last successful run, or zero.
	LastRun time.Time
	// Success is the value for the lock after a successful run.
	Success []byte
}

// Decide reads the record with the lock that the attempt has got. It fails only if the tenure ends.
func (a Attempt) Decide(tenure locks.Tenure) (Turn, error) {
	value, err := tenure.Read(tenure)
	if err != nil {
		return Turn{}, err
	}
	var now clustertime.Time
	for !now.IsChecked {
		if err := cmp.Or(context.Cause(tenure), a.node.Err()); err != nil {
			return Turn{}, err
		}
		now = awaitClock(tenure, a.node, a.clock)
	}
	elapsed := nodeapi.Of(a.node).Elapsed()
	return turnOf(decodeJobRecord(value).comparedWith(now.Latest), a.period, now.Earliest.Add(-elapsed.Sub(a.began))), nil
}

func turnOf(last jobRecord, period time.Duration, began time.Time) Turn {
	tick := began.Round(min(period, time.Minute))
	due, _ := periodic{period}.due(last, tick) // only a calendar can fail
	turn := Turn{IsDue: !due.After(tick), Success: jobRecord{at: tick, isRun: true}.encode()}
	if last.isRun {
		turn.LastRun = last.at.UTC()
	}
	return turn
}

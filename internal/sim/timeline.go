package sim

import (
	"time"

	"github.com/hearsay-gossip/hearsay/membership"
)

// Fault is an entry of the timeline: a failure, its repair, or an action of an
// operator.
type Fault struct {
	// Name describes the fault in the event log. A Fault without a name is not
	// logged.
	Name string
	// Apply causes the fault. An error means that the scenario is wrong, for
	// example that a group does not exist, and ends the run.
	Apply func(c *Cluster) error
}

// timeline is an agenda of faults. Faults of one instant keep the order in which they
// were added.
type timeline struct {
	agenda[Fault]
	sequence uint64
}

func (t *timeline) add(at membership.Instant, fault Fault) {
	t.sequence++
	t.set(&entry[Fault]{order: t.sequence, value: fault}, at)
}

// At schedules a fault at a time since the beginning of the run. A time in the past
// means now.
func (c *Cluster) At(at time.Duration, fault Fault) {
	c.timeline.add(max(membership.Instant(at), c.now), fault)
}

// After schedules a fault after a delay.
func (c *Cluster) After(d time.Duration, fault Fault) { c.timeline.add(c.now.Add(d), fault) }

// AfterFunc schedules a call after a delay. The event log does not show it.
func (c *Cluster) AfterFunc(d time.Duration, call func() error) {
	c.After(d, Fault{Apply: func(*Cluster) error { return call() }})
}

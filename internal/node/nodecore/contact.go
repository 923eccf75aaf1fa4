package nodecore

import (
	"log/slog"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/membership"
)

// shortfallPeriods is how long members are missing before the log says so, and the least time between two such lines.
// Members that start together are missing for a moment.
const shortfallPeriods = 5

// contact is a lease with the text for Contact.Problem. It is immutable.
type contact struct {
	lease     *membership.Lease
	shortfall *membership.Shortfall
	problem   string
}

// shortfallLog is what the log has said about missing members.
type shortfallLog struct {
	problem string
	nextAt  membership.Instant
}

// Contact is that of hearsay.Node. The first call makes the node keep a lease, from its next tick on. It reads the clocks
// after the lease, because a lease that is newer than the time looks like a clock that was set back, and gives no contact.
func (m *Machine) Contact(clocks func() (now membership.Instant, wall time.Time)) membership.Contact {
	if !m.wantsLease.Load() {
		m.wantsLease.Store(true)
	}
	latest := m.contact.Load()
	c := latest.lease.At(clocks())
	c.Problem = latest.problem
	return c
}

// stepContact publishes the latest lease, and logs when members are missing for a majority.
func (m *Machine) stepContact() {
	last := m.contact.Load()
	lease, shortfall, problem := m.Coordinator.Lease(), m.Coordinator.Shortfall(), last.problem
	if shortfall != last.shortfall {
		problem = ""
		if shortfall != nil {
			problem = diagnosis.OfShortfall(m.cfg.ID, shortfall).String()
		}
	}
	if lease != last.lease || shortfall != last.shortfall {
		m.contact.Store(&contact{lease, shortfall, problem})
	}
	l, wait := &m.shortfallLog, shortfallPeriods*m.ProbeInterval()
	if problem == l.problem {
		return
	}
	switch c := lease.At(m.tickedAt, m.driver.Now()); {
	case c.Majority:
		l.problem = ""
		m.driver.Log(slog.LevelInfo, "this node has a majority again")
	case c.MissingFor >= wait && m.tickedAt >= l.nextAt:
		l.problem, l.nextAt = problem, m.tickedAt.Add(wait)
		m.driver.Log(slog.LevelWarn, problem, "finding", diagnosis.NoMajority)
	}
}

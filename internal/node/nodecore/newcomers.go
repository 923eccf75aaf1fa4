package nodecore

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/membership"
)

// This file tells nodeapi.HandOver for whom a stop waits, and for how long.

// newcomerPeriods after its join, a member has started all its parts.
const newcomerPeriods = 60

// ReturnPatience returns how long a stop without an earlier deadline waits for the return of a member that it needs.
func (m *Machine) ReturnPatience() time.Duration { return m.periods(nodeapi.ReturnPeriods) }

// newcomers has the members that have recently joined or restarted, later than this node.
type newcomers struct {
	// areWanted: the node has had a part. Only the loop uses the other fields.
	areWanted atomic.Bool
	// recent is in the order of the joins.
	recent []newcomer
	// awaitedUntil ends the wait of the present stop. It is 0 before that begins.
	awaitedUntil membership.Instant
}

type newcomer struct {
	id       string
	joinedAt membership.Instant
}

// noteNewcomers follows a change of the view.
func (m *Machine) noteNewcomers(last, view *membership.View) {
	n := &m.newcomers
	if !n.areWanted.Load() || !m.HasJoined() {
		return
	}
	m.forgetNewcomers(m.tickedAt)
	for before, member := range view.Changes(last) {
		if member.Status.Live() && member.Generation != before.Generation && member.ID != view.Self {
			n.recent = append(n.recent, newcomer{member.ID, m.tickedAt})
		}
	}
}

func (m *Machine) forgetNewcomers(now membership.Instant) {
	n := &m.newcomers
	for len(n.recent) > 0 && now.Sub(n.recent[0].joinedAt) > m.periods(newcomerPeriods) {
		n.recent = n.recent[1:]
	}
}

// AwaitedNewcomers returns the newcomers that stay, or none if the stop has no more time for them.
func (m *Machine) AwaitedNewcomers(ctx context.Context) (awaited []membership.Member) {
	deadline := m.driver.Deadline(ctx)
	_ = m.driver.Do(context.Background(), func(now membership.Instant) error { // a node that has ended waits for nobody
		n := &m.newcomers
		if n.awaitedUntil == 0 {
			n.awaitedUntil = now.Add(m.timeForNewcomers(now, deadline))
		}
		if now >= n.awaitedUntil {
			return nil
		}
		m.forgetNewcomers(now)
		for _, other := range n.recent {
			member, _ := m.view.Load().view.Get(other.id)
			if nodeapi.IsStaying(member) {
				awaited = append(awaited, member)
			}
		}
		return nil
	})
	return awaited
}

// timeForNewcomers leaves a third of the time of a stop for the handover and the leave.
func (m *Machine) timeForNewcomers(now, deadline membership.Instant) time.Duration {
	whole := m.periods(stepPeriods)
	if deadline != membership.Never {
		whole = deadline.Sub(now)
	}
	return min(whole/3*2, m.periods(newcomerPeriods))
}

package quorum

import (
	"cmp"
	"maps"
	"slices"

	"go.etcd.io/raft/v3"

	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
)

// govern proposes what is needed, once all earlier entries are applied. So a command is planned on the table to which it
// will apply, and all that happens meanwhile shares the next one.
func (l *leader) govern() {
	r := l.r
	if !l.isCurrent() {
		return
	}
	if !l.hasGreeted {
		l.hasGreeted = true
		l.wakeAll()
	}
	if l.awaitsVoter() {
		return
	}
	if !l.mustDispatch && !l.mustReconfigure || r.applied < l.g.log.Last() || r.raft.BasicStatus().LeadTransferee != raft.None {
		return
	}
	if l.mustDispatch {
		l.dispatch()
	}
	if l.mustReconfigure {
		l.mustReconfigure = false
		l.reconfigure()
	}
}

// dispatch proposes what the table lacks to match the clients.
func (l *leader) dispatch() {
	table := l.r.table
	l.mustDispatch = false
	plan := locktable.NewPlan(table)
	for _, s := range table.Sessions() {
		if l.isSilent(s) {
			l.expiring[s.Key] = true
			plan.Expire(s)
		}
	}
	keys := slices.Sorted(maps.Keys(l.clients))
	floor := uint64(max(l.g.now.wall.Milliseconds(), 0))
	for _, key := range keys {
		floor = max(floor, l.clients[key].wishes.Floor)
		l.planSession(plan, key)
	}
	if l.grantAt == 0 && table.Phase == quorumv1.PhaseForming && l.hasMet {
		plan.Command.Phase = quorumv1.PhaseGranting
		l.planPredecessor(plan)
	}
	if l.grantAt == 0 && table.Phase == quorumv1.PhaseGranting {
		l.planGrants(plan, keys)
	}
	plan.Command.Write, l.writes = l.writes, nil
	if plan.Command.Size() == 0 {
		return
	}
	plan.Command.Floor = floor
	l.propose(&plan.Command)
}

func (l *leader) propose(c *quorumv1.Command) {
	_ = l.r.raft.Propose(c.AppendTo(nil)) // Raft refuses it only during a transfer, or after the end of the leadership
}

// planSession opens the session of a client, and releases what it has dropped.
func (l *leader) planSession(plan *locktable.Plan, key uint64) {
	c, s := l.clients[key], l.r.table.Session(key)
	if s == nil && !l.isRecent(c, c.seenAt) {
		delete(l.clients, key)
		return
	}
	if c.wishes.Version == 0 || l.expiring[key] {
		return
	}
	if s == nil || l.needsOtherPeriod(s) {
		c.proposedPeriod = l.periodOf(c)
		plan.Command.Open = append(plan.Command.Open, quorumv1.Session{Key: key, Member: c.wishes.Member, Period: microseconds(l.periodOf(c))})
	}
	for _, drop := range c.wishes.Drops {
		plan.Release(drop)
	}
}

// planGrants gives each free lock to the running process that has waited longest.
func (l *leader) planGrants(plan *locktable.Plan, keys []uint64) {
	type request struct {
		ticket, session uint64
		want            quorumv1.Want
	}
	var queue []request
	for _, key := range keys {
		if c := l.clients[key]; c != nil && l.isRecent(c, c.seenAt) && !l.expiring[key] {
			for _, want := range c.wishes.Wants {
				queue = append(queue, request{c.tickets[want.Name], key, want})
			}
		}
	}
	slices.SortFunc(queue, func(a, b request) int { return cmp.Compare(a.ticket, b.ticket) })
	for _, r := range queue {
		if !l.awaitsPredecessor(r.want.Name) {
			plan.Grant(r.session, r.want)
		}
	}
}

// noteApplied wakes the processes that a command concerns, those with new locks first.
func (l *leader) noteApplied(c *quorumv1.Command) {
	l.mustDispatch = true
	l.mustReconfigure = l.mustReconfigure || l.r.confIndex == l.r.applied
	for _, key := range c.Expire {
		delete(l.expiring, key)
		delete(l.clients, key)
	}
	if !l.hasGreeted {
		return
	}
	if c.Phase != quorumv1.PhaseForming {
		l.wakeAll()
		return
	}
	woken := map[uint64]bool{}
	wake := func(key uint64) {
		if s := l.r.table.Session(key); s != nil && !woken[key] {
			woken[key] = true
			l.wake(s.Member)
		}
	}
	for _, g := range slices.Concat(c.Grant, c.Release) {
		wake(g.Session)
	}
	for _, s := range c.Open {
		wake(s.Key)
	}
}

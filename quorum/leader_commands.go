package quorum

import (
	"maps"
	"slices"

	"go.etcd.io/raft/v3"

	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
)

// This file turns what the processes ask for in their renewals (their wishes) into commands in the Raft log. The Raft
// leader keeps no queue of commands. It compares the wishes with the lock table, and proposes the difference. So nothing
// is lost with a leader: the processes repeat their wishes to the next one.

// proposeChanges runs after each input, and proposes the next command or change of voters. It waits until all earlier
// entries are applied. So a command is planned on the table to which it will apply, and all requests that arrive
// meanwhile share the next command.
func (l *leader) proposeChanges() {
	r := l.r
	if !l.isCurrent() {
		return
	}
	if !l.hasWokenSessions {
		l.hasWokenSessions = true
		l.wakeAll()
	}
	// After an outage, this leader's log may come from a restored disk. See raft_rollback.go.
	if l.awaitsVoter() {
		return
	}
	if !l.mayNeedCommand && !l.mustReconfigure {
		return
	}
	isTransferring := r.raft.BasicStatus().LeadTransferee != raft.None
	if r.applied < l.g.log.Last() || isTransferring {
		return
	}
	if l.mayNeedCommand {
		l.proposeCommand()
	}
	if l.mustReconfigure {
		l.mustReconfigure = false
		l.reconfigure()
	}
}

// proposeCommand proposes one command with all that is due: expiries, new sessions, releases, grants and writes of
// values.
func (l *leader) proposeCommand() {
	table := l.r.table
	l.mayNeedCommand = false
	plan := locktable.NewPlan(table)
	for _, s := range table.Sessions() {
		// A silent session has not renewed for so long that all its leases are over. Another one is expiring only if an
		// operator has freed its lock (ttl_stranded.go).
		if l.isSilent(s) || l.expiring[s.Key] {
			// From now on renew refuses the session. A lease given after this point could outlast the expiry.
			l.expiring[s.Key] = true
			plan.Expire(s)
		}
	}
	keys := slices.Sorted(maps.Keys(l.processes))
	// New tokens must exceed the wall clock and all tokens that processes have seen. That keeps them rising after a
	// recovery, which loses the table.
	floor := uint64(max(l.g.now.wall.Milliseconds(), 0))
	for _, key := range keys {
		floor = max(floor, l.processes[key].wishes.Floor)
		l.planSession(plan, key)
	}
	if l.oldLeases.endAt == 0 && table.Phase == quorumv1.PhaseForming && l.hasMetCandidates {
		plan.Command.Phase = quorumv1.PhaseGranting
		l.planPredecessor(plan)
	}
	if table.Phase == quorumv1.PhaseGranting {
		l.planGrants(plan)
	}
	plan.Command.Write = l.writes
	l.writes = nil
	if plan.Command.Size() == 0 {
		return
	}
	plan.Command.Floor = floor
	l.propose(&plan.Command)
}

func (l *leader) propose(c *quorumv1.Command) {
	_ = l.r.raft.Propose(c.AppendTo(nil)) // Raft refuses it only during a transfer, or after the end of the leadership
}

// planSession opens the session with key or corrects its probe interval, and releases the locks that it has dropped. It
// forgets a process that has stopped renewing before it got a session.
func (l *leader) planSession(plan *locktable.Plan, key uint64) {
	c := l.processes[key]
	s := l.r.table.Session(key)
	if s == nil && !l.isRecent(c, c.seenAt) {
		l.forget(key)
		return
	}
	// Version 0 means that the process has not sent its wishes to this leader yet.
	if c.wishes.Version == 0 || l.expiring[key] {
		return
	}
	if s == nil || l.needsOtherInterval(s) {
		c.proposedInterval = l.intervalOf(c)
		opened := quorumv1.Session{Key: key, Member: c.wishes.Member, Period: microseconds(c.proposedInterval)}
		plan.Command.Open = append(plan.Command.Open, opened)
	}
	for _, drop := range c.wishes.Drops {
		plan.Release(drop)
	}
}

// forget removes the process with the session key.
func (l *leader) forget(key uint64) {
	delete(l.processes, key)
	l.queues.keepOnly(key, nil)
}

// planGrants gives each free lock to the running process that has waited longest.
func (l *leader) planGrants(plan *locktable.Plan) {
	q := &l.queues
	q.unsettle(plan.Names()...)
	for _, name := range q.takeUnsettled() {
		// A lock may still be held under a lease that the table does not show (leader_oldleases.go, ttl_predecessor.go).
		if l.mayHaveOldLease(name) || l.awaitsPredecessor(name) {
			q.unsettle(name)
			continue
		}
		for _, key := range q.byName[name] {
			if c := l.processes[key]; l.isRecent(c, c.seenAt) && !l.expiring[key] {
				plan.Grant(key, q.bySession[key][name])
			}
		}
	}
	// Look at these again after the command. It may fail, or free a name for those who want it with another width.
	q.unsettle(plan.Names()...)
}

// noteApplied is called for each applied command. It tells the processes concerned to renew now, which is how they learn
// of the result. Processes with new locks come first.
func (l *leader) noteApplied(c *quorumv1.Command) {
	l.mayNeedCommand = true
	if l.r.confIndex == l.r.applied { // the entry has changed the voters, and a further step may be needed
		l.reconfiguredAt = l.g.now.monotonic
		l.mustReconfigure = true
	}
	for _, key := range c.Expire {
		delete(l.expiring, key)
		l.forget(key)
	}
	if !l.hasWokenSessions {
		return
	}
	// PhaseForming is the zero value. Any other means that the group has begun to grant, or has ended.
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

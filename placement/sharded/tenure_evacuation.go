package sharded

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// Once most voters have stopped, no shard has a leaseholder that could move a replica. A stopping member cannot tell whether
// the others will stop too, or the voters will return. So it evacuates its replicas in memory: it copies each one, with its epoch,
// to a member that stays, the keeper. Service.succession calls progressOfEvacuation. The keeper sees an ordinary session.
//
// The copy is current exactly if the original is, although the quorum does not know of it:
//
//   - The member first ends its own tenure and session. No further change is confirmed under its epoch then (tenure_rules.go).
//   - The copy breaks off if a leaseholder turns up at either member, and the epoch comes last.
//   - A keeper that has the same epoch or a later one needs no copy, and is never overwritten.

// evacuation is the state of one replica. shard.mu protects it.
type evacuation struct {
	// keeper is the process that has been found with the epoch, or has been given it. It is nil before that.
	keeper *process
	// epoch is the epoch of the replica at that time.
	epoch epoch
	// isRunning is true during an attempt, and during the pause after a failed one.
	isRunning bool
	// failures counts the attempts that have failed in a row.
	failures int
	// problem is the error of the last attempt, or nil.
	problem error
}

// maxEvacuationDoublings limits the growth of the pause after a failed attempt.
const maxEvacuationDoublings = 8

var errEvacuationInterrupted = errors.New("another member has opened a session")

// keepers returns the members that stay, and can store replicas.
func (s *Service) keepers(top *topology) []*member {
	view := s.node.View()
	return slices.DeleteFunc(slices.Clone(top.others), func(m *member) bool {
		state, _ := view.Get(m.ID)
		fits := m.Shards == len(s.all) && m.mayShareData()
		isWilling := nodeapi.IsStaying(state) && s.placement.MayOwn(state)
		return !fits || !isWilling || m.advert.CannotStore
	})
}

// deadKeepers returns the dead members that the leaseholder or a follower has seen vanish with replicas. They may have got these
// in an evacuation, and so be in no recorded set.
func (t *tenure) deadKeepers(top *topology) []string {
	missing := t.s.absences.missingMembers()
	for _, f := range t.followers {
		missing = addSorted(missing, f.state.Missing...)
	}
	return slices.DeleteFunc(missing, func(id string) bool {
		m, _ := top.view.Get(id)
		return m.Status != hearsay.StatusDead
	})
}

// progressOfEvacuation returns the state of a drain while the quorum is shut down, and starts the attempts that are due.
// keepers is not empty.
func (s *Service) progressOfEvacuation(keepers []*member) (nodeapi.Succession, error) {
	var unfinished error
	for _, sh := range s.all {
		if err := sh.reviewEvacuation(keepers); unfinished == nil {
			unfinished = err
		}
	}
	if unfinished != nil {
		return nodeapi.Unfinished, unfinished
	}
	return nodeapi.HandedOver, nil
}

// reviewEvacuation returns nil if one of the keepers stands in for the replica. An empty one counts too, because
// the next leaseholder would wait for it.
func (sh *shard) reviewEvacuation(keepers []*member) error {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	e := &sh.evacuation
	hasReplica := func(m *member) bool { return m.replicas.Has(sh.number) }
	isKeeper := func(m *member) bool { return m.process == e.keeper }
	switch {
	case sh.epoch == epoch{}: // it is in no set, so at most a part of another replica
		if sh.Len() == 0 || slices.ContainsFunc(keepers, hasReplica) {
			return nil
		}
	case e.epoch == sh.epoch && slices.ContainsFunc(keepers, isKeeper):
		return nil
	case !e.isRunning:
		e.isRunning = true
		// Prefer a member that has a replica, and otherwise spread the shards. After a failure, try the next one.
		first := slices.IndexFunc(keepers, hasReplica)
		if first < 0 {
			first = sh.number
		}
		to := keepers[(first+e.failures)%len(keepers)]
		sh.s.node.Go(func() { sh.tryEvacuation(to) })
	}
	if e.problem != nil {
		return fmt.Errorf("shard %d has not moved while most voters are stopped: %w", sh.number, e.problem)
	}
	return fmt.Errorf("shard %d has not moved while most voters are stopped", sh.number)
}

func (sh *shard) tryEvacuation(to *member) {
	s, e := sh.s, &sh.evacuation
	kept, err := sh.evacuate(to)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if err == nil {
		*e = evacuation{keeper: to.process, epoch: kept}
		return
	}
	e.problem = fmt.Errorf("%s: %w", to.ID, err)
	e.failures++
	// Two stopping members end each other's sessions at a keeper. A pause that is random and grows lets one of them finish.
	longest := retryInterval << min(e.failures, maxEvacuationDoublings)
	s.node.After(time.Duration(s.runtime.Rand().Int64N(int64(longest))), func() {
		sh.mu.Lock()
		defer sh.mu.Unlock()
		e.isRunning = false
	})
}

// replicaCopy is one attempt to give a replica to a keeper.
type replicaCopy struct {
	shard *shard
	// to is the keeper.
	to *member
	// epoch is that of the replica, which must not change during the attempt.
	epoch epoch
	// changes is the number of its last change, which must not change either.
	changes uint64
	// weight is the share of budgets.copying for one message.
	weight int
	// session is the ID of the session at the keeper, or 0 before that is open.
	session uint64
}

// evacuate returns the epoch of the replica, once a member has that or a later one.
func (sh *shard) evacuate(to *member) (epoch, error) {
	c := &replicaCopy{shard: sh, to: to}
	digest, err := c.freeze()
	if err != nil {
		return epoch{}, err
	}
	reply, err := c.send(&shardedv1.Sync{Digest: digest})
	if err != nil {
		return epoch{}, err
	}
	if reply.Session == 0 || reply.State == nil {
		return epoch{}, errors.New("it has opened no session")
	}
	c.session = reply.Session
	theirs := epochOf(reply.State.Epoch)
	switch {
	case theirs.isBefore(c.epoch):
		return c.epoch, c.overwrite()
	case theirs.group != c.epoch.group:
		return epoch{}, errors.New("its replica is from another quorum")
	}
	return c.epoch, nil
}

// freeze takes the replica out of replication, and returns its digest.
func (c *replicaCopy) freeze() (digest uint64, err error) {
	sh, s := c.shard, c.shard.s
	if err := sh.access.Acquire(s.ctx, s.node, exclusive); err != nil {
		return 0, err
	}
	defer sh.access.Release(exclusive)
	if s.placement.Lease(sh.number) != 0 {
		return 0, errors.New("this member still holds the shard")
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.yieldTenure()
	sh.session = 0
	c.epoch = sh.epoch
	c.changes = sh.Changes
	c.weight = weightOf(min(sh.Len(), copyStepKeys), sh.batchBytes())
	return sh.Digest(), nil
}

// overwrite sends all entries, and then the epoch.
func (c *replicaCopy) overwrite() error {
	for sent, hasEpoch := uint64(0), false; !hasEpoch; {
		var err error
		sent, hasEpoch, err = c.sendBatch(sent)
		if err != nil {
			return err
		}
	}
	return nil
}

// sendBatch sends the next entries after a change. It returns the last change that the keeper has then, and whether it has the epoch.
func (c *replicaCopy) sendBatch(after uint64) (sent uint64, hasEpoch bool, err error) {
	s := c.shard.s
	if err := s.budgets.copying.Acquire(s.ctx, s.node, c.weight); err != nil {
		return 0, false, err
	}
	defer s.budgets.copying.Release(c.weight)
	m, sent, err := c.collect(after)
	if err != nil {
		return 0, false, err
	}
	reply, err := c.send(m)
	switch {
	case err != nil:
		return 0, false, err
	case reply.Session != c.session:
		return 0, false, errEvacuationInterrupted
	case len(reply.Refused) > 0:
		return 0, false, problemOf(&reply.Refused[0]).refusal()
	}
	hasWorkLeft := reply.Left > 0 || reply.HasSurplus
	if m.Epoch != nil && !reply.HasEpoch && !hasWorkLeft {
		return 0, false, errors.New("it has not stored the epoch")
	}
	if left := min(int(min(reply.Left, maxBatchEntries)), len(m.Entries)); left > 0 { // its Store had no time for these
		sent = m.Entries[len(m.Entries)-left].Position - 1
	}
	return sent, reply.HasEpoch, nil
}

// collect returns the message with the entries after a change, and the last change that it covers.
func (c *replicaCopy) collect(after uint64) (m *shardedv1.Sync, covered uint64, err error) {
	sh, s := c.shard, c.shard.s
	if err := sh.access.Acquire(s.ctx, s.node, shared); err != nil {
		return nil, 0, err
	}
	defer sh.access.Release(shared)
	entries := s.newCollector(copyStepKeys, withStoreAccess)
	covered = entries.addChanges(sh, after, c.changes, backlogChanges)
	if len(entries.problems) > 0 {
		return nil, 0, problemOf(&entries.problems[0]).refusal()
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	isUnchanged := sh.epoch == c.epoch && sh.Changes == c.changes
	if !isUnchanged || sh.session != 0 {
		return nil, 0, errEvacuationInterrupted
	}
	// Only the first scope of a session counts. This one has all keys.
	m = &shardedv1.Sync{Entries: entries.entries, Scope: sh.Differences(nil), Overwrites: true, Origin: c.epoch.origin, HasBacklog: true}
	if covered == c.changes {
		m.Epoch = c.epoch.encode()
		m.Applied = sh.encodeApplied()
		m.AppliedSpan = sh.encodeAppliedSpan()
	}
	return m, covered, nil
}

// send sends a message of the session, or opens that.
func (c *replicaCopy) send(m *shardedv1.Sync) (*shardedv1.SyncReply, error) {
	s := c.shard.s
	m.Shard, m.Session = uint32(c.shard.number), c.session
	ctx, cancel := s.node.WithTimeout(s.ctx, s.config.Timeout)
	defer cancel()
	return s.calls.sendSync(ctx, c.to, m)
}

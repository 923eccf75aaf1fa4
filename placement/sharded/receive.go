package sharded

import (
	"context"
	"errors"
	"fmt"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// errTwoHolders answers a member that wrongly believes that it holds a shard.
var errTwoHolders = errors.New("sharded: another member holds the shard")

// receive handles a message of the holder of a shard. Its sender has proven that it is a member.
func (s *Service) receive(ctx context.Context, encoded []byte) ([]byte, error) {
	reply, err := s.apply(ctx, encoded)
	if err != nil {
		return nil, err
	}
	if err := s.disk.flush(ctx); err != nil { // also for what the reply says about earlier writes
		return nil, err
	}
	return reply, nil
}

// apply is receive without the wait for the disk.
func (s *Service) apply(ctx context.Context, encoded []byte) ([]byte, error) {
	m := &shardedv1.Sync{}
	if err := m.UnmarshalLimits(encoded, messageLimits); err != nil {
		return nil, err
	}
	if err := s.binding.admit(m.Lineage, ""); err != nil { // checkCaller has compared the types
		return nil, err
	}
	if int(m.Shards) != len(s.all) || m.Shard >= m.Shards {
		return nil, fmt.Errorf("%s has %d shards, not %d: use the same Placement.Shards on all members", s.node.ID(), len(s.all), m.Shards)
	}
	sh := s.all[m.Shard]
	if m.Take != 0 {
		s.shards.Take(sh.number, m.Take)
		return nil, nil
	}
	if err := sh.checkEntries(m.Entries); err != nil {
		return nil, err
	}
	if err := s.checkStore(m); err != nil {
		return nil, err
	}
	reply, err := sh.receive(ctx, m)
	if err != nil {
		return nil, err
	}
	return reply.AppendTo(make([]byte, 0, reply.Size())), nil
}

// checkStore returns an error if the Store must not take a message.
func (s *Service) checkStore(m *shardedv1.Sync) error {
	if !m.HasSet {
		return s.disk.commitProblem()
	}
	if m.IsOriginal {
		s.binding.checkOrigin(int(m.Shard))
	}
	return s.storeProblem()
}

func (sh *shard) receive(ctx context.Context, m *shardedv1.Sync) (*shardedv1.SyncReply, error) {
	s := sh.s
	if err := s.enter(ctx, &sh.access, exclusive); err != nil {
		return nil, err
	}
	defer sh.access.leave(exclusive)
	if _, isValid := s.inside.Lease(sh.number); isValid || s.inside.IsClosed() {
		return nil, errTwoHolders
	}
	if m.Session == 0 {
		return sh.acceptSession(m), nil
	}
	return sh.continueSession(m)
}

// acceptSession opens a session. The caller has exclusive access.
func (sh *shard) acceptSession(m *shardedv1.Sync) *shardedv1.SyncReply {
	s := sh.s
	isInContact, lapses := s.inside.InContact(), s.lapses()
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.term != nil && s.quorum != nil { // its token can return after a gap
		sh.term.restart()
	}
	sh.scope, sh.overwritten = nil, nil
	sh.session, sh.sessionIn, sh.pullEnd = s.newNumber(), lapses, sh.changes
	if !sh.hasCopy {
		sh.hasCopy = true
		s.wake()
	}
	state := &shardedv1.CopyState{
		IsEqual: m.Digest == sh.digest(), IsEmpty: len(sh.byKey) == 0, BatchBytes: uint32(sh.batchBytes()),
		WasComplete: sh.wasComplete, IsComplete: isInContact && sh.isComplete(lapses),
	}
	if m.HasSet {
		state.Epoch, state.IsEqual = sh.epoch.encode(), m.Digest == sh.dataDigest() && sh.unreadable == 0
		if !state.IsEqual {
			state.Buckets = sh.buckets()
		}
	}
	if !state.IsComplete {
		state.Missing = s.absences.missingMembers()
	}
	if !state.IsEqual || state.IsEmpty {
		state.Applied, state.AppliedSpan = sh.applied.encode(0), sh.encodeAppliedSpan()
	}
	return &shardedv1.SyncReply{Session: sh.session, State: state}
}

// continueSession handles a message of a session. The caller has exclusive access.
func (sh *shard) continueSession(m *shardedv1.Sync) (*shardedv1.SyncReply, error) {
	lapses := sh.s.lapses()
	if !sh.noteMessage(m, lapses) {
		return &shardedv1.SyncReply{}, nil
	}
	if !m.HasSet {
		if err := sh.setEpoch(epoch{}); err != nil {
			return nil, err
		}
	}
	reply := &shardedv1.SyncReply{Session: m.Session}
	if m.IsDismissal {
		return reply, sh.acceptDismissal(m)
	}
	if m.Pull > 0 { // first, because the holder needs none of its own entries
		sh.answerPull(m, reply)
	}
	refused, left := sh.merge(m.Entries, maxBusy)
	if m.HasBacklog {
		sh.s.startup.batches.Add(1)
	}
	reply.Refused, reply.Left = problemsOf(m.Entries, refused), uint32(left)
	sh.forget(m.Horizon)
	if len(refused)+left > 0 {
		return reply, nil
	}
	var err error
	if m.Epoch != nil {
		reply.HasEpoch, err = sh.acceptEpoch(epochOf(m.Epoch))
	}
	if m.IsLast || reply.HasEpoch {
		sh.mu.Lock()
		defer sh.mu.Unlock()
		sh.setComplete(lapses)
	}
	return reply, err
}

// noteMessage reports whether a message belongs to the present session, and then takes the parts that need no Store.
func (sh *shard) noteMessage(m *shardedv1.Sync, lapses uint32) bool {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	// After a lapse, the message may be older than changes that were confirmed without this member.
	if m.Session != sh.session || lapses != sh.sessionIn {
		return false
	}
	sh.isOnlyCopy = false
	if sh.scope == nil && len(m.Scope) > 0 {
		sh.scope = m.Scope
		if m.Overwrites {
			sh.beginOverwrite(sh.scope)
		}
	}
	sh.mergeApplied(m.Applied, m.AppliedSpan)
	return true
}

func (sh *shard) answerPull(m *shardedv1.Sync, reply *shardedv1.SyncReply) {
	c := sh.s.newCollector(int(min(m.Pull, maxBatchEntries)), true)
	keys := make([]string, len(m.PullKeys))
	for i, key := range m.PullKeys {
		keys[i] = string(key)
	}
	c.addKeys(sh, keys)
	sh.mu.Lock()
	end := sh.pullEnd
	c.scope = sh.scope
	sh.mu.Unlock()
	reply.Pulled = c.addChanges(sh, m.PullAfter, end, false)
	reply.Entries, reply.Unsent, reply.HasMore = c.entries, c.problems, reply.Pulled < end
}

// acceptEpoch reports whether the replica has stored an epoch. If it is still pruning, the holder asks again.
func (sh *shard) acceptEpoch(e epoch) (bool, error) {
	if isDone, err := sh.prune(); !isDone {
		return false, err
	}
	err := sh.setEpoch(e)
	return err == nil, err
}

// acceptDismissal drops the replica. A member with a disk only parks it while it may be about to own the shard again.
func (sh *shard) acceptDismissal(m *shardedv1.Sync) error {
	parks := m.HasSet && sh.mayBeOwnedAgain()
	if !parks {
		if err := sh.setEpoch(epoch{}); err != nil {
			return err
		}
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if !parks {
		sh.drop()
		return nil
	}
	sh.isParked, sh.hasCopy, sh.wasComplete, sh.session = true, false, false, 0
	sh.s.wake()
	return nil
}

func (sh *shard) mayBeOwnedAgain() bool {
	top := sh.s.topology.Load()
	return sh.s.disk != nil && (!top.eligible[top.self] || top.isOwner(sh.number, top.self))
}

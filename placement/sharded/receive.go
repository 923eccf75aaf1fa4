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
	m := &shardedv1.Sync{}
	if err := m.UnmarshalLimits(encoded, messageLimits); err != nil {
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
	if err := s.enter(ctx, &sh.access, exclusive); err != nil {
		return nil, err
	}
	defer sh.access.leave(exclusive)
	if _, isValid := s.inside.Lease(sh.number); isValid || s.inside.IsClosed() {
		return nil, errTwoHolders
	}
	if m.Session == 0 {
		return sh.acceptSession(m).AppendTo(nil), nil
	}
	return sh.continueSession(m).AppendTo(nil), nil
}

// acceptSession opens a session. The caller has exclusive access.
func (sh *shard) acceptSession(m *shardedv1.Sync) *shardedv1.SyncReply {
	s := sh.s
	isInContact, lapses := s.inside.InContact(), s.node.Contact().Lapses
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.session, sh.sessionIn, sh.pullEnd = s.newNumber(), lapses, sh.changes
	if !sh.hasCopy {
		sh.hasCopy = true
		s.wake()
	}
	state := &shardedv1.CopyState{
		IsEqual: m.Digest == sh.digest(), IsEmpty: len(sh.byKey) == 0, BatchBytes: uint32(sh.batchBytes()),
		WasComplete: sh.wasComplete, IsComplete: isInContact && sh.isComplete(lapses),
	}
	if !state.IsComplete {
		state.Missing = s.absences.missingMembers()
	}
	if !state.IsEqual || state.IsEmpty {
		state.Applied = sh.applied.encode(0)
	}
	return &shardedv1.SyncReply{Session: sh.session, State: state}
}

// continueSession handles a message of a session. The caller has exclusive access.
func (sh *shard) continueSession(m *shardedv1.Sync) *shardedv1.SyncReply {
	lapses := sh.s.node.Contact().Lapses
	sh.mu.Lock()
	// After a lapse, the message may be older than changes that were confirmed without this member.
	if m.Session != sh.session || lapses != sh.sessionIn {
		sh.mu.Unlock()
		return &shardedv1.SyncReply{}
	}
	if sh.isOnlyCopy = false; m.IsDismissal {
		sh.drop()
	}
	sh.applied.merge(m.Applied, sh.s.node.Now())
	end := sh.pullEnd
	sh.mu.Unlock()

	reply := &shardedv1.SyncReply{Session: m.Session}
	if m.Pull > 0 { // first, because the holder needs none of its own entries
		c := sh.s.newCollector(int(min(m.Pull, maxBatchEntries)), true)
		keys := make([]string, len(m.PullKeys))
		for i, key := range m.PullKeys {
			keys[i] = string(key)
		}
		c.addKeys(sh, keys)
		reply.Pulled = c.addChanges(sh, m.PullAfter, end, false)
		reply.Entries, reply.Unsent, reply.HasMore = c.entries, c.problems, reply.Pulled < end
	}
	refused, left := sh.merge(m.Entries, maxBusy)
	reply.Refused, reply.Left = problemsOf(m.Entries, refused), uint32(left)
	sh.forget(m.Horizon)
	if m.IsLast && len(refused)+left == 0 {
		sh.mu.Lock()
		defer sh.mu.Unlock()
		sh.setComplete(lapses)
	}
	return reply
}

package sharded

import (
	"context"
	"errors"
	"fmt"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

const (
	// pushBytes is the size from which a push has no further entries, and pushEntries their maximum
	// number.
	pushBytes   = 1 << 20
	pushEntries = 10_000
	// maxEntryBytes is the maximum size of a key with its data.
	maxEntryBytes = MaxBytes + 1<<19
	// maxPushBytes is the maximum size of a push. The last entry can have maxEntryBytes.
	maxPushBytes = pushBytes + MaxBytes + 1<<20
	// maxVersion is the limit of fencing tokens and times. Greater ones would never be replaced.
	maxVersion = 1 << 62
)

// push sends the next changes of a shard to another member, and with them the shard itself if take
// is its fencing token. reply is nil without an answer. isSent reports whether the other member now
// has all changes, except those of peer.failed.
//
// isLocked: the caller has access to the data.
func (s *Service) push(ctx context.Context, sh *shard, to string, take uint64, isLocked bool) (reply *shardedv1.ShardReply, isSent bool) {
	if !isLocked && s.lock(ctx, sh, false) != nil {
		return nil, false
	}
	b := s.nextBatch(sh, to, !isLocked) // a change does not wait for the failures of other keys
	if !isLocked {
		s.unlock(sh)
	}
	b.Take = take
	reply, err := s.send(ctx, to, b.ShardPush)
	if errors.Is(err, errUnreadable) && b.leaveOutBinaryKeys() {
		reply, err = s.send(ctx, to, b.ShardPush)
	}
	if s.report(to, err); err != nil {
		return nil, false
	}
	b.noteRefused(reply.Refused)
	s.reportKey(to, b.problem)
	defer s.wake()
	return reply, sh.noteReply(to, b, reply)
}

// noteReply notes what a reply proves about the copy of another member, and reports whether that copy has all
// changes. Pushes overlap, so replies come in any order, also from a copy that no longer exists.
func (sh *shard) noteReply(from string, m *batch, reply *shardedv1.ShardReply) (isSent bool) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	p := sh.peers[from]
	switch {
	case m.Copy != sh.copy:
		return false // the data was dropped meanwhile
	case p.copy == reply.Copy:
	case p.copy == m.ReceiverCopy:
		p = peer{copy: reply.Copy} // it lacks everything
	default:
		return false // this member has learned of another copy meanwhile
	}
	// A push for another copy lacks the entries that were sent to that one.
	isProof := reply.IsEqual || reply.Copy == m.ReceiverCopy
	if isProof {
		p.sent, p.isFollowing = max(p.sent, m.upTo), p.isFollowing || m.hasRest
		p.failed = m.failedAfter(p.failed, &sh.entries)
	}
	sh.peers[from] = p
	return isProof && p.sent == sh.changes
}

// failure is a member that gets no data.
type failure struct{ since, logged time.Time }

// Failures are logged after failureDelay, because members start and crash, and then every failureInterval.
const (
	failureDelay    = 10 * time.Second
	failureInterval = time.Minute
)

// report notes the result of a push, and logs permanent problems.
func (s *Service) report(member string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		delete(s.failures, member)
		return
	}
	f, now := s.failures[member], s.node.Now()
	if f.since.IsZero() {
		f.since = now
	}
	if now.Sub(f.since) > failureDelay && now.Sub(f.logged) > failureInterval {
		f.logged = now
		s.log.Warn("data does not reach another member, trying again", "member", member, "since", f.since, "error", err)
	}
	s.failures[member] = f
}

// reportKey logs that the data of a key does not reach a member, unless problem is nil.
func (s *Service) reportKey(member string, problem error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := s.node.Now(); problem != nil && now.Sub(s.keyLogged) > failureInterval {
		s.keyLogged = now
		s.log.Warn("the data of a key does not reach another member, trying again", "member", member, "error", problem)
	}
}

// receive merges a push of another member into the own copy.
func (s *Service) receive(ctx context.Context, m *shardedv1.ShardPush) (*shardedv1.ShardReply, error) {
	sh := s.all[m.Shard]
	if err := s.lock(ctx, sh, true); err != nil {
		return nil, fmt.Errorf("the shard is in use: %w", err)
	}
	defer s.unlock(sh)
	hasChanged, refused, err := s.merge(sh, m)
	if err != nil {
		return nil, err
	}
	holds := s.holds(sh)
	sh.mu.Lock()
	reply := &shardedv1.ShardReply{Copy: sh.copy, IsEqual: m.IsLast && m.Digest == sh.digest, Refused: refused}
	if reply.IsEqual {
		sh.peers[m.Sender] = peer{copy: m.Copy, sent: sh.changes, isFollowing: true}
	}
	sh.isUnconfirmed = sh.isUnconfirmed || hasChanged && holds
	sh.mu.Unlock()
	hasAll := reply.IsEqual || m.IsLast && m.ReceiverCopy == reply.Copy && len(refused) == 0
	if m.Take > 0 && hasAll {
		s.shards.Take(sh.number, m.Take)
	}
	switch {
	case !s.holds(sh):
		if m.IsHolder && hasAll && s.isInContact() {
			s.shards.SetReady(sh.number) // ignored if the member is no owner
		}
	case m.IsHolder:
		return nil, errTwoHolders
	case hasChanged:
		if err := s.confirm(ctx, sh); err != nil { // the sender may drop its data then
			return nil, err
		}
		fallthrough
	default:
		reply.MayDrop = s.mayDrop(sh, m.Sender)
	}
	s.tend(sh)
	return reply, nil
}

// merge takes the later entries of a push, and reports whether there are some. refused has the indexes of
// those that the Store does not load.
func (s *Service) merge(sh *shard, m *shardedv1.ShardPush) (hasChanged bool, refused []uint32, err error) {
	sh.mu.Lock()
	sender := sh.peers[m.Sender]
	if sender.copy != 0 && sender.copy != m.Copy { // it has started again, or has dropped its data
		delete(sh.peers, m.Sender)
	}
	hasAll := sh.changes == 0 || sender.copy == m.Copy && sender.sent == sh.changes
	sh.mu.Unlock()
	for i := range m.Entries {
		e := &m.Entries[i]
		key, v := string(e.Key), version{e.Fence, e.Time}
		switch {
		case v.fence > maxVersion || v.time > maxVersion:
			return hasChanged, refused, fmt.Errorf("the version of the key %q is impossible", key)
		case s.shardOf(key) != sh:
			return hasChanged, refused, fmt.Errorf("the key %q is not in shard %d here: use the same Placement.Shards on all members", key, sh.number)
		}
		sh.mu.Lock()
		isLater := sh.byKey[key].isBefore(v)
		sh.mu.Unlock()
		if !isLater {
			continue
		}
		data := e.Data
		if e.IsDeleted {
			data = nil
		} else if data == nil {
			data = []byte{}
		}
		if err := s.store.Load(key, data); err != nil {
			if err = fmt.Errorf("Store.Load(%q): %w", key, err); !m.MayRefuse {
				return hasChanged, refused, err
			}
			s.reportKey(s.node.ID(), err)
			refused = append(refused, uint32(i))
			continue
		}
		hasChanged = true
		sh.mu.Lock()
		sh.set(key, v, e.IsDeleted, s.node.Now())
		sh.mu.Unlock()
	}
	if hasAll { // it does not need its own entries
		sh.mu.Lock()
		p := sh.peers[m.Sender]
		if p.copy != m.Copy {
			p = peer{copy: m.Copy}
		}
		p.sent = sh.changes
		sh.peers[m.Sender] = p
		sh.mu.Unlock()
	}
	return hasChanged, refused, nil
}

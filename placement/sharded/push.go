package sharded

import (
	"context"
	"fmt"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

const (
	// pushBytes is the size from which a push has no further entries, and pushEntries their maximum
	// number.
	pushBytes   = 1 << 20
	pushEntries = 10_000
	// maxPushBytes is the maximum size of a push. The last entry can have MaxBytes.
	maxPushBytes = pushBytes + MaxBytes + 1<<20
	// maxVersion is the limit of fencing tokens and times. Greater ones would never be replaced.
	maxVersion = 1 << 62
)

// push sends the next changes of a shard to another member, and with them the shard itself if take
// is its fencing token. reply is nil without an answer. isSent reports whether the other member now
// has all changes.
//
// isLocked: the caller has access to the data.
func (s *Service) push(ctx context.Context, sh *shard, to string, take uint64, isLocked bool) (reply *hearsayv1.ShardReply, isSent bool) {
	if !isLocked && s.lock(ctx, sh, false) != nil {
		return nil, false
	}
	m, upTo, err := s.nextPush(sh, to)
	if !isLocked {
		s.unlock(sh)
	}
	if err == nil {
		m.Take = take
		reply, err = s.send(ctx, to, m)
	}
	if s.report(to, err); err != nil {
		return nil, false
	}
	defer s.wake()
	return reply, sh.noteReply(to, m, upTo, reply)
}

// noteReply notes what a reply proves about the copy of another member, and reports whether that copy has all
// changes. Pushes overlap, so replies come in any order, also from a copy that no longer exists.
func (sh *shard) noteReply(from string, m *hearsayv1.ShardPush, upTo uint64, reply *hearsayv1.ShardReply) (isSent bool) {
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
		p.sent, p.isFollowing = max(p.sent, upTo), p.isFollowing || m.IsLast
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

// nextPush returns a push with the next changes for another member, and the number of the last one.
// The first push to a member has none. It only finds out whether that member has equal entries.
func (s *Service) nextPush(sh *shard, to string) (m *hearsayv1.ShardPush, upTo uint64, err error) {
	m = &hearsayv1.ShardPush{Sender: s.node.ID(), Shard: uint32(sh.number), IsHolder: s.holds(sh), IsLast: true}
	var changes []uint64 // of the entries of m
	sh.mu.Lock()
	p := sh.peers[to]
	m.Copy, m.ReceiverCopy, m.Digest, upTo = sh.copy, p.copy, sh.digest, sh.changes
	if p.copy != 0 {
		for _, l := range sh.after(p.sent) {
			e := sh.byKey[l.key]
			if e.change != l.change {
				continue
			}
			if len(changes) == pushEntries {
				m.IsLast, upTo = false, changes[len(changes)-1]
				break
			}
			changes = append(changes, l.change)
			m.Entries = append(m.Entries, hearsayv1.ShardEntry{Key: l.key, IsDeleted: e.isDeleted, Fence: e.fence, Time: e.time})
		}
	}
	sh.mu.Unlock()
	size := 0
	for i := range m.Entries {
		e := &m.Entries[i]
		if size > pushBytes {
			m.Entries, m.IsLast, upTo = m.Entries[:i], false, changes[i-1]
			break
		}
		if !e.IsDeleted {
			if e.Data, err = s.store.Save(e.Key); err != nil {
				return nil, 0, fmt.Errorf("Store.Save(%q): %w", e.Key, err)
			}
			e.IsDeleted = e.Data == nil
		}
		if len(e.Data) > MaxBytes {
			return nil, 0, fmt.Errorf("Store.Save(%q) returns %d bytes, and the limit is %d: distribute the data over several keys", e.Key, len(e.Data), MaxBytes)
		}
		size += len(e.Key) + len(e.Data)
	}
	return m, upTo, nil
}

// receive merges a push of another member into the own copy.
func (s *Service) receive(ctx context.Context, m *hearsayv1.ShardPush) (*hearsayv1.ShardReply, error) {
	sh := s.all[m.Shard]
	if err := s.lock(ctx, sh, true); err != nil {
		return nil, fmt.Errorf("the shard is in use: %w", err)
	}
	defer s.unlock(sh)
	hasChanged, err := s.merge(sh, m)
	if err != nil {
		return nil, err
	}
	holds := s.holds(sh)
	sh.mu.Lock()
	reply := &hearsayv1.ShardReply{Copy: sh.copy, IsEqual: m.IsLast && m.Digest == sh.digest}
	if reply.IsEqual {
		sh.peers[m.Sender] = peer{m.Copy, sh.changes, true}
	}
	sh.isUnconfirmed = sh.isUnconfirmed || hasChanged && holds
	sh.mu.Unlock()
	hasAll := reply.IsEqual || m.IsLast && m.ReceiverCopy == reply.Copy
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

// merge takes the later entries of a push, and reports whether there are some.
func (s *Service) merge(sh *shard, m *hearsayv1.ShardPush) (hasChanged bool, err error) {
	sh.mu.Lock()
	sender := sh.peers[m.Sender]
	if sender.copy != 0 && sender.copy != m.Copy { // it has started again, or has dropped its data
		delete(sh.peers, m.Sender)
	}
	hasAll := sh.changes == 0 || sender.copy == m.Copy && sender.sent == sh.changes
	sh.mu.Unlock()
	for i := range m.Entries {
		e := &m.Entries[i]
		v := version{e.Fence, e.Time}
		switch {
		case v.fence > maxVersion || v.time > maxVersion:
			return hasChanged, fmt.Errorf("the version of the key %q is impossible", e.Key)
		case s.shardOf(e.Key) != sh:
			return hasChanged, fmt.Errorf("the key %q is not in shard %d here: use the same Placement.Shards on all members", e.Key, sh.number)
		}
		sh.mu.Lock()
		isLater := sh.byKey[e.Key].isBefore(v)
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
		if err := s.store.Load(e.Key, data); err != nil {
			return hasChanged, fmt.Errorf("Store.Load(%q): %w", e.Key, err)
		}
		hasChanged = true
		sh.mu.Lock()
		sh.set(e.Key, v, e.IsDeleted, s.node.Now())
		sh.mu.Unlock()
	}
	if hasAll { // it does not need its own entries
		sh.mu.Lock()
		sh.peers[m.Sender] = peer{m.Copy, sh.changes, sender.isFollowing && sender.copy == m.Copy}
		sh.mu.Unlock()
	}
	return hasChanged, nil
}

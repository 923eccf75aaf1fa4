package sharded

import (
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// batch is a push, with the facts that its sender needs when the reply arrives.
type batch struct {
	*shardedv1.ShardPush
	// changes has the change of each entry.
	changes []logged
	// upTo is the last change that the batch covers. hasRest: there is no later one.
	upTo    uint64
	hasRest bool
	// failed has the changes that the receiver does not get, and problem the reason for one of them.
	failed  []logged
	problem error
}

// nextBatch returns the next changes for another member, and then those that have failed if isRetry. The first
// batch for a member has none. It only finds out whether that member has equal entries. The caller has access to
// the data.
func (s *Service) nextBatch(sh *shard, to string, isRetry bool) *batch {
	b := &batch{ShardPush: &shardedv1.ShardPush{Sender: s.node.ID(), Shard: uint32(sh.number), IsHolder: s.holds(sh), IsLast: true, MayRefuse: true}}
	sh.mu.Lock()
	p := sh.peers[to]
	b.Copy, b.ReceiverCopy, b.Digest, b.upTo, b.hasRest = sh.copy, p.copy, sh.digest, sh.changes, true
	var fresh []logged
	if p.copy != 0 {
		fresh = sh.after(p.sent)
	}
	sh.mu.Unlock()
	size := 0
	add := func(l logged) (hasRoom bool) {
		if size > pushBytes || len(b.Entries)+len(b.failed) == pushEntries {
			return false
		}
		size += s.addEntry(b, sh, l)
		return true
	}
	for _, l := range fresh {
		if !add(l) {
			b.upTo, b.hasRest, b.IsLast = l.change-1, false, false
			break
		}
	}
	for _, l := range p.failed {
		if !isRetry || !add(l) {
			b.IsLast = false
			break
		}
	}
	return b
}

// addEntry adds a change to a batch, unless it is outdated, and returns the number of bytes.
func (s *Service) addEntry(b *batch, sh *shard, l logged) int {
	sh.mu.Lock()
	e := sh.byKey[l.key]
	sh.mu.Unlock()
	if e.change != l.change {
		return 0
	}
	var data []byte
	var err error
	if !e.isDeleted {
		data, err = s.store.Save(l.key)
	}
	switch {
	case err != nil:
		b.fail(l, fmt.Errorf("Store.Save: %w", err))
	case len(data) > MaxBytes || len(l.key)+len(data) > maxEntryBytes:
		b.fail(l, fmt.Errorf("it has %d bytes, and the limit is %d: distribute the data over several keys", len(l.key)+len(data), MaxBytes))
	default:
		b.changes = append(b.changes, l)
		b.Entries = append(b.Entries, shardedv1.ShardEntry{Key: []byte(l.key), Data: data, IsDeleted: data == nil, Fence: e.fence, Time: e.time})
		return len(l.key) + len(data)
	}
	return 0
}

// fail notes that the receiver does not get a change. So it must not believe that it has all.
func (b *batch) fail(l logged, reason error) {
	b.failed, b.IsLast = append(b.failed, l), false
	if b.problem == nil {
		b.problem = fmt.Errorf("key %.200q: %w", l.key, reason)
	}
}

// leaveOutBinaryKeys fails the keys that members of earlier versions cannot decode, and reports whether there are some.
func (b *batch) leaveOutBinaryKeys() bool {
	entries, changes := b.Entries, b.changes
	b.Entries, b.changes = nil, nil
	for i, l := range changes {
		if utf8.ValidString(l.key) {
			b.Entries, b.changes = append(b.Entries, entries[i]), append(b.changes, l)
		} else {
			b.fail(l, errors.New("it is not UTF-8: upgrade that member"))
		}
	}
	return len(b.changes) < len(changes)
}

// noteRefused fails the entries that the receiver has refused.
func (b *batch) noteRefused(indexes []uint32) {
	for _, i := range indexes {
		if i < uint32(len(b.changes)) {
			b.fail(b.changes[i], errors.New("Store.Load has failed there: see the log of that member"))
		}
	}
}

// failedAfter returns the changes that the receiver lacks after the batch, from those before it.
func (b *batch) failedAfter(before []logged, e *entries) []logged {
	if len(before) == 0 {
		return b.failed
	}
	isTried := map[uint64]bool{}
	for _, l := range slices.Concat(b.changes, b.failed) {
		isTried[l.change] = true
	}
	rest := slices.DeleteFunc(slices.Clone(before), func(l logged) bool { return isTried[l.change] || !e.isCurrent(l) })
	return append(rest, b.failed...)
}

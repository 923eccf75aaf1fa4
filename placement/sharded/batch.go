package sharded

import (
	"fmt"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

const (
	// batchBytes is the size from which a message gets no further entries. With one of up to 48 KiB, it fits one call.
	batchBytes = 200 << 10
	// maxBatchEntries is the greatest number of entries in a message.
	maxBatchEntries = 4096
	// entryOverhead is about the size of an encoded entry without key and data.
	entryOverhead = 32
	// maxEntryBytes is the maximum size of a key with its data.
	maxEntryBytes = MaxBytes + 1<<19
	// maxBusy is the time for which one message should keep a shard from its requests.
	maxBusy = 100 * time.Millisecond
)

// collector collects entries for another member.
type collector struct {
	s       *Service
	entries []shardedv1.ShardEntry
	// problems has the keys that cannot be sent.
	problems []shardedv1.KeyProblem
	// isFresh has all keys that were tried, and whether one of their changes is not confirmed yet.
	isFresh     map[string]bool
	size, limit int
	// scope limits the keys of changes that are not fresh.
	scope scope
	// takesOne: the next key gets in also without room.
	takesOne bool
	// hasAccess: the caller may read the Store, until end.
	hasAccess bool
	end       time.Time
}

func (s *Service) newCollector(limit int, hasAccess bool) *collector {
	c := &collector{s: s, isFresh: map[string]bool{}, limit: limit, hasAccess: hasAccess}
	if hasAccess {
		c.end = s.node.Now().Add(maxBusy)
	}
	return c
}

// add adds the present state of a key, unless there is no room or it needs the Store. It reports whether the collector
// has dealt with the key. position is the change for which it is added, or 0.
func (c *collector) add(e entry, position uint64, isFresh bool) bool {
	if wasFresh, isTried := c.isFresh[e.key]; isTried || e.change == 0 {
		c.isFresh[e.key] = wasFresh || isFresh
		return true
	}
	if tried := len(c.entries) + len(c.problems); tried > 0 && !c.takesOne && (tried >= c.limit || c.size+e.size > batchBytes || c.hasAccess && c.s.node.Now().After(c.end)) {
		return false
	}
	data, err := e.saved, error(nil)
	if data == nil && !e.isDeleted() {
		if !c.hasAccess {
			return false
		}
		data, err = c.s.store.Save(e.key)
	}
	c.isFresh[e.key], c.takesOne = isFresh, false
	problem := shardedv1.KeyProblem{Key: []byte(e.key), Fence: e.fence, Time: e.time}
	switch size := len(e.key) + len(data); {
	case err != nil:
		problem.Reason = reasonOf(fmt.Errorf("Store.Save has failed on %s: %w", c.s.node.ID(), err))
	case len(data) > MaxBytes || size > maxEntryBytes:
		problem.Reason, problem.IsFinal = fmt.Sprintf("it has %d bytes, and the limit is %d: distribute the data over several keys", size, MaxBytes), true
	default:
		if e.saved == nil && data != nil {
			data = append([]byte{}, data...) // a later change may overwrite it in place
		}
		c.entries = append(c.entries, shardedv1.ShardEntry{Key: problem.Key, Data: data, IsDeleted: data == nil, Fence: e.fence, Time: e.time, Position: position})
		c.size += size + entryOverhead
		return true
	}
	c.problems, c.size = append(c.problems, problem), c.size+len(e.key)+len(problem.Reason)
	return true
}

// addChanges adds the keys of the changes after one, up to another. It returns the last change that it has dealt with.
// Of fresh changes, it also takes the outdated ones, because they are confirmed without the later ones.
func (c *collector) addChanges(sh *shard, after, upTo uint64, isFresh bool) uint64 {
	for {
		sh.mu.Lock()
		rest := sh.after(after)
		for !isFresh && len(rest) > 0 && (rest[0].isOutdated() || !c.scope.has(rest[0].key)) {
			rest = rest[1:]
		}
		if len(rest) == 0 || rest[0].change > upTo {
			sh.mu.Unlock()
			return max(after, upTo)
		}
		change, e := rest[0].change, *rest[0].entry
		sh.mu.Unlock()
		if !c.add(e, change, isFresh) {
			return change - 1
		}
		after = change
	}
}

// addKeys adds some keys, and reports whether there was room for all.
func (c *collector) addKeys(sh *shard, keys []string) bool {
	for _, key := range keys {
		sh.mu.Lock()
		e := sh.get(key)
		sh.mu.Unlock()
		if !c.add(e, 0, false) {
			return false
		}
	}
	return true
}

// batch is a message, with the facts that the holder needs when the reply arrives.
type batch struct {
	shardedv1.Sync
	*collector
	// sent, filled and applied are the positions of the follower after the batch.
	sent, filled uint64
	applied      int64
	// isRetry: it has keys that have failed before.
	isRetry bool
	// isLarge: it takes several round trips, and goes to a copy that is not complete.
	isLarge bool
}

// cut removes the last entries, which the receiver has left. f has the positions from before the batch.
func (b *batch) cut(left int, f *follower) {
	left = min(left, len(b.Entries))
	if left <= 0 {
		return
	}
	b.IsLast = false
	for _, e := range b.Entries[len(b.Entries)-left:] {
		delete(b.isFresh, string(e.Key))
		switch {
		case e.Position > f.backlogEnd: // the backlog has left out the keys of these
			b.sent, b.filled = min(b.sent, e.Position-1), f.filled
		case e.Position > 0:
			b.filled = min(b.filled, e.Position-1)
		}
	}
}

// nextBatch returns the next message for a follower. It waits for access to the Store only if it needs that, so fresh
// changes are confirmed while the next ones run.
func (f *follower) nextBatch(isBulk bool) (*batch, error) {
	if !isBulk {
		if b, isStuck := f.collectBatch(false, false); !isStuck {
			return b, nil
		}
	}
	if err := f.s.enter(f.ctx, &f.shard.access, shared); err != nil {
		return nil, err
	}
	defer f.shard.access.leave(shared)
	b, _ := f.collectBatch(isBulk, true)
	return b, nil
}

// collectBatch is nextBatch. isStuck reports that it has got nowhere without access.
func (f *follower) collectBatch(isBulk, hasAccess bool) (b *batch, isStuck bool) {
	sh, t := f.shard, f.term
	sh.mu.Lock()
	b = &batch{Sync: shardedv1.Sync{Session: f.session, Horizon: t.horizon}, collector: f.s.newCollector(f.limit, hasAccess), sent: f.sent, filled: f.filled}
	sent, changes, backlogEnd := f.sent, sh.changes, f.backlogEnd
	isWanted, scope := t.rules.sendsTo(f), f.scope
	mayComplete, isServing := t.isServing() && sh.isComplete(t.lapses), t.isServing()
	unsent, lacking := f.unsent.copyKeys(), f.lackingKeys()
	b.isRetry = isBulk && len(unsent)+len(lacking) > 0 && !f.s.node.Now().Before(f.retryAt)
	if b.isRetry {
		for _, key := range lacking[:min(len(lacking), f.limit)] {
			b.PullKeys = append(b.PullKeys, []byte(key))
		}
	}
	if isBulk && (!f.isPulled || len(b.PullKeys) > 0) {
		b.Pull, b.PullAfter = uint32(f.limit), f.pulled
	}
	sh.mu.Unlock()

	if isWanted {
		b.sent = b.collector.addChanges(sh, sent, changes, isServing)
	}
	b.takesOne = isBulk && b.size <= batchBytes // or fresh changes could keep a large key from ever moving
	if isWanted && isBulk {
		b.scope = scope
		b.filled = b.collector.addChanges(sh, b.filled, backlogEnd, false)
	}
	hasUnsent := len(unsent) == 0 || b.isRetry && b.collector.addKeys(sh, unsent)
	b.Entries = b.entries
	b.IsLast = mayComplete && b.sent == changes && b.filled == backlogEnd && hasUnsent && len(b.problems) == 0

	sh.mu.Lock()
	defer sh.mu.Unlock()
	b.HasBacklog = b.filled > f.filled
	t.rules.seal(f, b)
	b.Applied, b.applied = sh.applied.encode(f.appliedSent), sh.applied.count() // last, so that no entry comes before its request
	b.AppliedSpan = sh.encodeAppliedSpan()
	return b, isWanted && b.sent == sent && sent < changes
}

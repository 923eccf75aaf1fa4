package sharded

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// This file keeps a key usable whose latest version no replica can read, while an in-sync replica has other data of it. That
// replica has all confirmed changes, so its data is one of these:
//
//   - The confirmed value. The unreadable write was then never confirmed, and no request has read it.
//   - A later write that a crash has separated from its version (tornVersion). It may take effect at any time.
//
// A takeover would have served that data if the damaged replicas had been absent, and their presence must not make the key fail.
// So when repairs have had their time, the leaseholder falls back on the data. It does so with a new write, which replaces the
// unreadable version on all replicas. A stale replica is no source, because it may lack confirmed changes.

// considerFallback starts a fallback once keys have been blocked for a time, at a tick. The caller holds sh.mu.
func (sh *shard) considerFallback(now time.Time) {
	t := sh.tenure
	switch {
	case !sh.isServed() || !sh.s.repairsValues() || sh.isFallingBack: // a later tick sees what is left
	case !slices.ContainsFunc(t.followers, (*follower).hasFailedKeys):
		t.fallbackAt = time.Time{}
	case t.fallbackAt.IsZero():
		t.fallbackAt = now.Add(sh.s.timing.failureDelay())
	case !now.Before(t.fallbackAt):
		t.fallbackAt = time.Time{}
		sh.startJob(t.ctx, &sh.isFallingBack, t.fallBack)
	}
}

func (f *follower) hasFailedKeys() bool { return len(f.unsentKeys.keys)+len(f.lackingKeys()) > 0 }

// fallBack makes one attempt for each key that has failed between the leaseholder and a follower, in either direction.
func (t *tenure) fallBack(j *job) (err error) {
	t.shard.mu.Lock()
	followers := slices.Clone(t.followers)
	t.shard.mu.Unlock()
	for _, f := range followers {
		err = cmp.Or(err, t.fallBackOnOwn(j, f), t.fallBackOnFollower(j, f))
	}
	return err
}

// fallBackOnOwn writes the leaseholder's data of the keys that a follower cannot read.
func (t *tenure) fallBackOnOwn(j *job, f *follower) error {
	sh := t.shard
	sh.mu.Lock()
	keys := slices.Clone(f.lackingKeys())
	sh.mu.Unlock()
	return j.forEach(listerOf(keys), func(key string) error {
		sh.mu.Lock()
		p := t.unreadableVersion(key)
		sh.mu.Unlock()
		if p == nil || !t.hasLease() {
			return nil
		}
		if _, err := sh.readValue(key); err != nil {
			return err
		}
		return t.rewrite(key, p.refusal())
	})
}

// unreadableVersion returns the problem of a later version of a key than the leaseholder's, if no follower can send any such
// version. Otherwise it returns nil, and also if the leaseholder has nothing to fall back on. The caller holds shard.mu.
func (t *tenure) unreadableVersion(key string) (found *keyProblem) {
	if !t.shard.Has(key) {
		return nil
	}
	for _, f := range slices.Concat(t.followers, t.evicted) {
		p := laterVersion([]*follower{f}, key)
		if p != nil && !p.isUnreadable {
			return nil
		}
		found = cmp.Or(found, p)
	}
	return found
}

// fallBackOnFollower writes a follower's data of the keys that the leaseholder cannot read.
func (t *tenure) fallBackOnFollower(j *job, f *follower) error {
	sh := t.shard
	marks := map[string]*damage{}
	sh.mu.Lock()
	source := f.member
	for _, key := range f.unsentKeys.keys {
		if d := t.replaceableDamage(f, key); d != nil {
			marks[key] = d
		}
	}
	sh.mu.Unlock()
	take := func(key string, data []byte) error {
		sh.mu.Lock()
		d := t.replaceableDamage(f, key)
		sh.mu.Unlock()
		if d == nil || d != marks[key] || !t.hasLease() { // after any other write, data may be outdated
			return nil
		}
		if err := t.s.load(key, data); err != nil {
			return t.s.keyFailed(key, err)
		}
		return t.rewrite(key, d.cause)
	}
	for keys := range slices.Chunk(slices.Sorted(maps.Keys(marks)), upkeepStepKeys) {
		if err := sh.repairFrom(j.ctx, source, keys, take); err != nil {
			return err
		}
	}
	return nil
}

// replaceableDamage returns the mark of a key if the follower's data may replace it, and otherwise nil. The caller holds shard.mu.
func (t *tenure) replaceableDamage(f *follower, key string) *damage {
	isInSync := f.ctx.Err() == nil && f.isCurrent && f.staysInSet()
	if !isInSync || f.unsentKeys.byKey[key] == nil {
		return nil
	}
	d := t.shard.damageOf(key)
	// A request that awaits the confirmation of the damaged version would take that of the next write for its own.
	if d == nil || d.failure != errNoIntactValue || d.awaitedIn == t {
		return nil
	}
	return d
}

// rewrite gives the data that the Store has of a key a new version. The caller has exclusive access.
func (t *tenure) rewrite(key string, cause error) error {
	if _, err := t.record(&operation{key: key}, versionAsWrite); err != nil {
		return err
	}
	t.s.reporter.noteRepair(key, cause)
	return nil
}

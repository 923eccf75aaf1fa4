package records

import (
	"cmp"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// minGoneLimit is the smallest result of goneLimit. A node that starts learns of the dead before it knows
// the live members.
const minGoneLimit = 128

// With more than manyGone members that are gone, those that expire within expiryBatch are forgotten together. The table and
// its readers visit all members for that.
const (
	manyGone    = 1024
	expiryBatch = time.Minute
)

// goneLimit returns how many dead members are kept, and how many removed ones. It grows
// with the number of live members, so that the table's size is bounded by the cluster's.
func (t *Table) goneLimit() int { return max(minGoneLimit, 2*t.LiveCount()) }

// keepFor returns how long the table keeps a member after its verdict.
func (t *Table) keepFor(e *Entry) time.Duration {
	if e.verdict == hearsayv1.VerdictRemoved {
		return t.cfg.KeepRemovedFor
	}
	return t.cfg.KeepDeadFor
}

// exceedsGoneLimit reports whether the dead or the removed members are more than factor
// times their limit.
func (t *Table) exceedsGoneLimit(factor int) bool {
	limit := factor * t.goneLimit()
	return t.removedCount > limit || len(t.gone)-t.removedCount > limit
}

// Expire forgets members that have been dead for KeepDeadFor or removed for KeepRemovedFor.
// It also forgets the oldest ones beyond max(128, 2 × live) of each kind. It returns how many
// it has forgotten. Each leaves a death certificate.
//
// Call Expire once per protocol period. A call with nothing to forget is cheap. The table
// calls it by itself when a burst of deaths exceeds the limits twice.
func (t *Table) Expire(now Instant) int {
	t.aside.expire(now, keepAsideFactor*t.cfg.KeepAheadFor, t.cfg.StateMemory-t.stateBytes)
	if now < t.nextExpiryAt && !t.exceedsGoneLimit(1) {
		return 0
	}
	// Newest first. Of members with verdicts of the same time, the last changed first.
	newestFirst := slices.Clone(t.gone)
	slices.SortFunc(newestFirst, func(a, b *Entry) int {
		return cmp.Or(cmp.Compare(b.verdictChangedAt, a.verdictChangedAt), cmp.Compare(b.tableVersion, a.tableVersion))
	})
	limit, before := t.goneLimit(), len(t.gone)
	var kept struct{ dead, removed int }
	t.nextExpiryAt = Never
	for _, e := range newestFirst {
		count := &kept.dead
		if e.verdict == hearsayv1.VerdictRemoved {
			count = &kept.removed
		}
		expiresAt := e.verdictChangedAt.Add(t.keepFor(e))
		if now >= expiresAt || *count == limit {
			t.forget(e)
			continue
		}
		*count++
		t.nextExpiryAt = min(t.nextExpiryAt, expiresAt)
	}
	if len(t.gone) > manyGone {
		t.nextExpiryAt = max(t.nextExpiryAt, now.Add(expiryBatch))
	}
	return before - len(t.gone)
}

// forget replaces the entry of a dead or removed member by a death certificate.
func (t *Table) forget(e *Entry) {
	t.certificates.add(certificate{e.Subject(), e.verdict})
	t.remove(e)
}

// Drop removes the entry of another node without a death certificate, so any record brings it back. Only an observer
// does that: the table of a member never loses information.
func (t *Table) Drop(e *Entry) { t.remove(e) }

// remove removes the entry of another node.
func (t *Table) remove(e *Entry) {
	if e.Live() {
		t.removeFromDigest(e)
	}
	t.removeFromList(e, e.verdict)
	t.byAge.remove(e.number)
	t.removeFromIndexes(e)
	t.forgottenCount++
	t.version++
	t.release(e)
}

// ForgottenCount returns how many entries the table has forgotten since it was created.
// If it has not changed, all entries are still valid.
func (t *Table) ForgottenCount() uint64 { return t.forgottenCount }

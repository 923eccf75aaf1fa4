package records

import hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"

// store makes rec the record of e, which can be a new entry. It also updates everything
// that depends on the record: the digest, the lists of live and gone members, the indexes
// and the accusations. It returns an error if the owner part is invalid. Then nothing has
// changed.
func (t *Table) store(now Instant, e *Entry, rec *hearsayv1.NodeRecord) error {
	next, err := t.owners.update(e.profile, rec)
	if err != nil {
		return err
	}
	isNew, verdictBefore := e.tableVersion == 0, e.verdict
	isNewGeneration := !isNew && uint64(e.generation) != rec.Generation
	if !isNew && e.Live() {
		t.removeFromDigest(e)
	}
	e.profile, e.verdict, e.stateVersion = next, rec.Verdict, rec.StateVersion
	if isNewGeneration {
		t.beginState(e)
	}
	if e.Live() {
		t.addToDigest(e)
	}
	if isNew {
		t.addToIndexes(e)
	}
	if isNew || verdictBefore != e.verdict {
		t.moveToList(now, e, isNew, verdictBefore)
	}
	e.dropOutrankedAccusations()
	t.MarkChanged(e)
	if !e.Live() && t.exceedsGoneLimit(2) {
		t.Expire(now)
	}
	return nil
}

// moveToList puts e, which is new or has a new verdict, into the list for its verdict.
func (t *Table) moveToList(now Instant, e *Entry, isNew bool, verdictBefore hearsayv1.Verdict) {
	e.verdictChangedAt = now
	if e == t.self {
		e.index = -1
		return
	}
	if !isNew {
		t.removeFromList(e, verdictBefore)
	}
	list := t.listOf(e.Live())
	e.index = int32(len(*list))
	*list = append(*list, e)
	if e.Live() && e.isHeard {
		t.addHeard(e)
	}
	if e.verdict == hearsayv1.VerdictRemoved {
		t.removedCount++
	}
	if !e.Live() {
		t.nextExpiryAt = min(t.nextExpiryAt, now.Add(t.keepFor(e)))
	}
}

// removeFromList removes e from the list for a verdict: that of live or of gone members. The
// last member of the list takes its index.
func (t *Table) removeFromList(e *Entry, verdict hearsayv1.Verdict) {
	isLive := verdict == hearsayv1.VerdictNone
	if verdict == hearsayv1.VerdictRemoved {
		t.removedCount--
	}
	if isLive && e.isHeard {
		t.heardCount--
		t.swapPeers(e.index, int32(t.heardCount))
	}
	list := t.listOf(isLive)
	*list = removeAt(*list, int(e.index))
	if int(e.index) < len(*list) {
		(*list)[e.index].index = e.index
	}
}

func (t *Table) listOf(isLive bool) *[]*Entry {
	if isLive {
		return &t.peers
	}
	return &t.gone
}

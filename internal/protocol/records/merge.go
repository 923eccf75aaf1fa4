package records

import (
	"bytes"
	"cmp"
	"math"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Join returns the least record that knows all that a and b know: the only way
// in which a stored record ever changes. Both are valid records of one id. The
// result shares the owner bytes of one of them.
//
// A record is an element of a lexicographic product. Its first factor is the
// generation, a total order: a new run of the node replaces everything of the
// previous one, so the greater generation wins. The second factor, compared
// within one generation only, is a product of three chains:
//
//	judgement  (verdict is Removed, incarnation, verdict)
//	content    (version, owner bytes)
//	progress   (state version)
//
// each of which keeps its greater value, independently of the others: a node
// may learn from one peer that X is Dead and from another that X has moved,
// and must end up with both, whichever came first.
//
// Max over a total order is commutative, associative and idempotent; so is the
// product of such orders, and so is the lexicographic product of a total order
// with a join-semilattice. Hence order, repetition and loss of datagrams do
// not matter: a table is the join of the set of records that reached it.
//
// Why judgement is ordered as it is:
//   - Removed comes before the incarnation, because it is final for its
//     generation: a member that left does not come back by a refutation that
//     was still under way, but only in a new generation.
//   - The incarnation comes before the verdict, because a verdict names the
//     incarnation that it is about. Dead(i) loses to every incarnation above
//     i+deathMargin, so an old verdict loses at every node that has the answer
//     to it.
//   - Verdicts of later versions of the protocol, unknown here, are kept and
//     ordered by number, so that old and new nodes agree on the winner.
//
// Why content is ordered by its bytes too: a correct owner never writes two
// contents under one version, but a restored or cloned node may. Without the
// tie-break each node would keep the one that it saw first, and no
// reconciliation would ever end. With it all agree at once, and the owner, when
// it sees a content that is not its own, raises its version above it.
//
// A record without verdict has an owner part, and Join keeps it so: if the
// joined judgement is None, it came from a record with content, and content
// only rises.
func Join(a, b hearsayv1.NodeRecord) hearsayv1.NodeRecord {
	if c := cmp.Compare(a.Generation, b.Generation); c != 0 {
		if c < 0 {
			a = b
		}
		return record(a.ID, a.Generation, a.Incarnation, a.Verdict, a.Version, a.Owner, a.StateVersion)
	}
	judged, content := &a, &a
	if compareJudgement(a.Incarnation, a.Verdict, b.Incarnation, b.Verdict) < 0 {
		judged = &b
	}
	if compareContent(a.Version, a.Owner, b.Version, b.Owner) < 0 {
		content = &b
	}
	return record(a.ID, a.Generation, judged.Incarnation, judged.Verdict,
		content.Version, content.Owner, max(a.StateVersion, b.StateVersion))
}

// record returns a record with these fields only. Unknown fields that a decoder has kept are
// not ordered by Join, and must not remain in a joined record.
func record(id string, g uint64, i uint32, v hearsayv1.Verdict, version uint32, owner []byte, state uint64) hearsayv1.NodeRecord {
	return hearsayv1.NodeRecord{
		ID: id, Generation: g, Incarnation: i, Verdict: v,
		Version: version, Owner: owner, StateVersion: state,
	}
}

// deathMargin is the number of incarnations after its own that a verdict of death outranks. The
// node may have refuted accusations in them before it received the verdict. It must learn that
// it was dead before it returns.
const deathMargin = 8

// LastOutranked returns the greatest incarnation that a record of a node outranks. Above it, the
// node lives.
func LastOutranked(i Incarnation, v hearsayv1.Verdict) Incarnation {
	if v != hearsayv1.VerdictNone {
		i += min(deathMargin, math.MaxUint32-i)
	}
	return i
}

// compareJudgement compares the judgements of two records of one generation.
func compareJudgement(i uint32, v hearsayv1.Verdict, j uint32, w hearsayv1.Verdict) int {
	return cmp.Or(
		cmp.Compare(finality(v), finality(w)),
		cmp.Compare(LastOutranked(Incarnation(i), v), LastOutranked(Incarnation(j), w)),
		cmp.Compare(v, w),
		cmp.Compare(i, j))
}

func finality(v hearsayv1.Verdict) int {
	if v == hearsayv1.VerdictRemoved {
		return 1
	}
	return 0
}

// compareContent compares the contents of two records of one generation.
func compareContent(v uint32, a []byte, w uint32, b []byte) int {
	if c := cmp.Compare(v, w); c != 0 {
		return c
	}
	return bytes.Compare(a, b)
}

// sameRecord reports whether a and b are equal in the order of Join.
func sameRecord(a, b *hearsayv1.NodeRecord) bool {
	return a.StateVersion == b.StateVersion && sameExceptState(a, b)
}

// sameExceptState reports whether a and b are equal except for their state versions. State
// versions of two tables differ often, by a few writes. Replicated state repairs that
// itself, so it is no reason to send a record again.
func sameExceptState(a, b *hearsayv1.NodeRecord) bool {
	return sameJudgement(a, b) && a.Version == b.Version && bytes.Equal(a.Owner, b.Owner)
}

func sameJudgement(a, b *hearsayv1.NodeRecord) bool {
	return a.Generation == b.Generation && a.Incarnation == b.Incarnation && a.Verdict == b.Verdict
}

// Outcome is the result of merging a record or an accusation: a set of bits. Without any
// bit, both sides already agreed.
type Outcome uint8

// The bits of an outcome.
const (
	// Changed: the table has changed. Forward the result to other nodes.
	Changed Outcome = 1 << iota
	// Stale: the table knew more than the sender. Send it the table's record (RecordOf).
	// Changed and Stale together mean that each side knew something that the other did not.
	Stale
	// AboutSelf: the record is about the table's own node and contains something that the
	// node did not write. The table has not changed. The node must refute, raise its version
	// or begin a new generation.
	AboutSelf
	// MissingRecord: an accusation belongs to a newer record than the table has. Request that
	// record.
	MissingRecord
	// StateVersionOnly: only the state version has changed. It needs no forwarding, because
	// the replicated state itself contains it.
	StateVersionOnly
	// Started: the node has started, or the table did not know it.
	Started

	// Unchanged is the outcome without bits.
	Unchanged Outcome = 0
)

// Has reports whether all bits of want are in o.
func (o Outcome) Has(want Outcome) bool { return o&want == want }

// Merge joins a record into the table. It returns the node's entry, or nil if the table has
// none. An error wraps ErrRefused and means that the table has not changed.
//
// Merge keeps the ID string of rec and copies everything else that it stores.
func (t *Table) Merge(now Instant, rec *hearsayv1.NodeRecord) (*Entry, Outcome, error) {
	e := t.LookupID(rec.ID)
	if e != nil && e.equals(rec) {
		return e, Unchanged, nil // the most frequent case
	}
	if err := checkRecord(rec); err != nil {
		return nil, Unchanged, err
	}
	if !t.Accepts(Generation(rec.Generation)) {
		return nil, Unchanged, ErrBadGeneration
	}
	switch {
	case rec.ID == t.cfg.Self:
		outcome, err := t.compareOwn(rec)
		return t.self, outcome, err
	case e == nil:
		return t.mergeUnknown(now, rec)
	}
	stored := e.Record()
	joined := Join(stored, *rec)
	outcome := Unchanged
	if !sameExceptState(&joined, rec) {
		outcome |= Stale
	}
	if sameRecord(&joined, &stored) {
		return e, outcome, nil
	}
	if sameExceptState(&joined, &stored) {
		outcome |= StateVersionOnly
	}
	if joined.Generation != stored.Generation {
		outcome |= Started
	}
	if err := t.store(now, e, &joined); err != nil {
		return nil, Unchanged, err
	}
	return e, outcome | Changed, nil
}

// compareOwn returns the outcome of a received record about the table's own node. It never
// stores the record, because only the node itself writes about itself. It refuses an invalid
// owner part, so that the node does not react to a record that no other node accepts.
func (t *Table) compareOwn(rec *hearsayv1.NodeRecord) (Outcome, error) {
	if len(rec.Owner) > 0 && (t.self == nil || !bytes.Equal(rec.Owner, t.self.Owner())) {
		if _, err := t.owners.profile(rec); err != nil {
			return Unchanged, err
		}
	}
	if t.self == nil {
		return AboutSelf, nil
	}
	stored := t.self.Record()
	joined := Join(stored, *rec)
	switch {
	case !sameRecord(&joined, &stored):
		return AboutSelf, nil
	case sameExceptState(&joined, rec):
		return Unchanged, nil
	}
	return Stale, nil
}

// mergeUnknown merges a record of a node without an entry. If the node has a death
// certificate, it joins the record with that first. Of two node IDs with one key, all tables
// keep the smaller one.
func (t *Table) mergeUnknown(now Instant, rec *hearsayv1.NodeRecord) (*Entry, Outcome, error) {
	key := wire.Key(rec.ID)
	if key == t.selfKey {
		return nil, Unchanged, ErrKeyCollision
	}
	if other := t.Lookup(key); other != nil {
		if other.id < rec.ID {
			return other, Stale, nil
		}
		if _, err := t.owners.profile(rec); err != nil {
			return nil, Unchanged, err
		}
		t.remove(other)
	}
	joined := *rec
	if c, ok := t.certificates.find(key); ok {
		known := c.record(rec.ID)
		joined = Join(known, *rec)
		if sameJudgement(&joined, &known) {
			// The member stays forgotten. Newer content alone does not bring it back.
			t.certificates.markUsed(key)
			if sameJudgement(rec, &known) {
				return nil, Unchanged, nil
			}
			return nil, Stale, nil
		}
	}
	if t.Len() >= t.cfg.MaxMembers {
		if _, err := t.owners.profile(&joined); err != nil {
			return nil, Unchanged, err // before another member makes room
		}
		if !t.makeRoom(key) {
			return nil, Unchanged, ErrTableFull
		}
	}
	e := t.newEntry(key)
	if err := t.store(now, e, &joined); err != nil {
		t.release(e)
		return nil, Unchanged, err
	}
	t.certificates.remove(key)
	if !e.Live() && rec.GoneSeconds > 0 {
		// The member is forgotten when the others forget it.
		e.verdictChangedAt = now.Add(-min(time.Duration(rec.GoneSeconds)*time.Second, t.keepFor(e)))
		t.nextExpiryAt = min(t.nextExpiryAt, e.verdictChangedAt.Add(t.keepFor(e)))
	}
	return e, Changed | Started, nil
}

// MergeVerdict joins a verdict on a member into the table, as Merge joins a record with that
// verdict. The caller is a failure detector or an operator.
func (t *Table) MergeVerdict(now Instant, subject Subject, verdict hearsayv1.Verdict) (Outcome, error) {
	e := t.Lookup(subject.Key)
	if e == nil || verdict == hearsayv1.VerdictNone {
		return Unchanged, ErrUnknownSubject
	}
	rec := record(e.id, uint64(subject.Generation), uint32(subject.Incarnation), verdict, 0, nil, 0)
	if e.generation == subject.Generation {
		rec.Version, rec.Owner, rec.StateVersion = e.version, e.Owner(), e.stateVersion
	}
	_, outcome, err := t.Merge(now, &rec)
	return outcome, err
}

package records

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// MaxAccusers is the number of accusers that a table stores for one node.
const MaxAccusers = 7

// The reasons to refuse an accusation. Both unwrap to ErrRefused.
var (
	// ErrUnknownSubject: the table has no record of the accused node.
	ErrUnknownSubject = fmt.Errorf("%w: accusation of an unknown node", ErrRefused)
	// ErrBadAccusation: the accuser, the evidence or the generation is missing or invalid,
	// or the accuser is the accused node.
	ErrBadAccusation = fmt.Errorf("%w: malformed accusation", ErrRefused)
)

// accusations is the set of accusers of one subject. A table stores one set for a node, of
// the greatest generation and incarnation that was accused.
//
// Sets are a join-semilattice, like records. Generation and incarnation form a total order,
// and sets of one subject are joined by union. If a union has more than MaxAccusers, the
// accusers with the smallest rendezvous ranks remain. These do not depend on the order of
// arrival, so all nodes store the same ones.
type accusations struct {
	subject Subject
	// suspectedAt is the time of NoteSuspected, or 0.
	suspectedAt Instant
	// aheadSince is when the entry got accusations of a subject that its record had not
	// reached. isExpired: they waited for the record too long, and no more are accepted.
	aheadSince Instant
	isExpired  bool
	// list is sorted by rank, then by key.
	count uint8
	list  [MaxAccusers]accuser
}

type accuser struct {
	key      uint64
	evidence hearsayv1.Evidence
}

func (a *accusations) accusers() []accuser { return a.list[:a.count] }

// MergeAccusation joins an accusation into the table. It returns the entry of the accused
// node and these outcomes:
//   - Changed: the accusation is new. Forward it.
//   - Stale: the record outranks the accusation. Send the record to the accuser.
//   - MissingRecord: the accuser knows a newer record of the node. Request it.
//
// An accusation can arrive before the record to which it belongs. The table then stores it
// until the record arrives, so that the order does not matter. Until then the node is not
// shown as a suspect: a greater incarnation means that it refuted earlier accusations.
//
// If the record does not arrive within KeepAheadFor, the table returns to accusations of
// the stored record. Otherwise one accusation of a generation that never existed would
// prevent all others.
func (t *Table) MergeAccusation(now Instant, a *hearsayv1.Accusation) (*Entry, Outcome, error) {
	s := Subject{a.Subject, Generation(a.Generation), Incarnation(a.Incarnation)}
	if s.Key == 0 || a.Accuser == 0 || s.Key == a.Accuser ||
		a.Evidence <= hearsayv1.EvidenceUnspecified || !s.Generation.Valid() {
		return nil, Unchanged, ErrBadAccusation
	}
	e := t.Lookup(s.Key)
	if e == nil {
		return nil, Unchanged, ErrUnknownSubject
	}
	if e.outranks(s) {
		return e, Stale, nil
	}
	outcome := Unchanged
	if !e.Is(s) {
		outcome = MissingRecord
	}
	if !e.selectSubject(now, s, t.cfg.KeepAheadFor) {
		return e, outcome, nil
	}
	if e.accused.add(accuser{a.Accuser, a.Evidence}) {
		t.MarkChanged(e)
		outcome |= Changed
	}
	return e, outcome, nil
}

// selectSubject decides whether the entry stores accusations of s, which its record does
// not outrank. If so, it makes e.accused the set of s and returns true.
func (e *Entry) selectSubject(now Instant, s Subject, keepAheadFor time.Duration) bool {
	stored := e.accused
	if stored == nil {
		e.accused = &accusations{subject: s, aheadSince: now}
		return true
	}
	isAhead, wasAhead := !e.Is(s), !e.Is(stored.subject)
	isExpired := stored.isExpired || wasAhead && now.Sub(stored.aheadSince) >= keepAheadFor
	order := stored.subject.compare(s)
	switch {
	case isExpired && isAhead, !isExpired && order > 0:
		return false
	case order == 0:
		return true
	}
	e.accused = &accusations{subject: s, aheadSince: now, isExpired: isExpired}
	if wasAhead {
		// Accusations of ever greater incarnations do not extend the time.
		e.accused.aheadSince = stored.aheadSince
	}
	return true
}

// outranks reports whether accusations of s no longer count, because the node has refuted,
// restarted or been removed.
func (e *Entry) outranks(s Subject) bool {
	if e.generation != s.Generation {
		return e.generation > s.Generation
	}
	return e.incarnation > s.Incarnation || e.verdict == hearsayv1.VerdictRemoved
}

func (e *Entry) dropOutrankedAccusations() {
	if e.accused != nil && e.outranks(e.accused.subject) {
		e.accused = nil
	}
}

// add adds an accuser. It reports whether the set has changed, by a new accuser or by
// stronger evidence of a known one.
func (a *accusations) add(added accuser) bool {
	subject := a.subject
	at, isKnown := slices.BinarySearchFunc(a.accusers(), added, func(x, y accuser) int {
		return cmp.Or(
			cmp.Compare(RendezvousRank(x.key, subject.Key, subject.Generation), RendezvousRank(y.key, subject.Key, subject.Generation)),
			cmp.Compare(x.key, y.key))
	})
	if isKnown {
		isStronger := added.evidence > a.list[at].evidence
		a.list[at].evidence = max(a.list[at].evidence, added.evidence)
		return isStronger
	}
	if at == MaxAccusers {
		return false
	}
	a.count = min(a.count+1, MaxAccusers)
	copy(a.list[at+1:a.count], a.list[at:])
	a.list[at] = added
	return true
}

// Accused reports whether there are accusations of the node in its current generation and
// incarnation. The methods below return only these.
func (e *Entry) Accused() bool { return e.AccuserCount() > 0 }

// AccuserCount returns the number of members that accuse the node, at most MaxAccusers.
func (e *Entry) AccuserCount() int {
	if e.accused == nil || !e.Is(e.accused.subject) {
		return 0
	}
	return int(e.accused.count)
}

// Accusers iterates over the keys of the members that accuse the node, by rank.
func (e *Entry) Accusers() iter.Seq2[int, uint64] {
	return func(yield func(int, uint64) bool) {
		for i := range e.AccuserCount() {
			if !yield(i, e.accused.list[i].key) {
				return
			}
		}
	}
}

// SuspectedAt returns the time that NoteSuspected stored, or 0 if the node is not accused
// or NoteSuspected was not called.
func (e *Entry) SuspectedAt() Instant {
	if !e.Accused() {
		return 0
	}
	return e.accused.suspectedAt
}

// NoteSuspected stores the time at which the caller began to suspect the accused node.
// Later calls have no effect until the node refutes.
func (e *Entry) NoteSuspected(now Instant) {
	if e.Accused() && e.accused.suspectedAt == 0 {
		e.accused.suspectedAt = now
	}
}

// AppendAccusations appends the accusations of the node, by rank.
func (e *Entry) AppendAccusations(dst []hearsayv1.Accusation) []hearsayv1.Accusation {
	for i := range e.AccuserCount() {
		dst = append(dst, e.accused.accusation(i))
	}
	return dst
}

// Accusation returns the accusation of the node by one accuser, if there is one.
func (e *Entry) Accusation(accuser uint64) (hearsayv1.Accusation, bool) {
	for i := range e.AccuserCount() {
		if e.accused.list[i].key == accuser {
			return e.accused.accusation(i), true
		}
	}
	return hearsayv1.Accusation{}, false
}

func (a *accusations) accusation(i int) hearsayv1.Accusation {
	return hearsayv1.Accusation{
		Subject: a.subject.Key, Generation: uint64(a.subject.Generation), Incarnation: uint32(a.subject.Incarnation),
		Accuser: a.list[i].key, Evidence: a.list[i].evidence,
	}
}

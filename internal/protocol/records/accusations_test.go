package records

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

func accusationOf(e *Entry, accuser uint64) hearsayv1.Accusation {
	return hearsayv1.Accusation{
		Subject: e.Key(), Generation: uint64(e.Generation()), Incarnation: uint32(e.Incarnation()),
		Accuser: accuser, Evidence: hearsayv1.EvidenceNack,
	}
}

func mustAccuse(tb testing.TB, t *Table, a hearsayv1.Accusation) Outcome {
	tb.Helper()
	_, outcome, err := t.MergeAccusation(0, &a)
	if err != nil {
		tb.Fatalf("MergeAccusation(%+v): %v", a, err)
	}
	return outcome
}

// suspectTable returns a table with the member b, in incarnation 1, without accusations.
func suspectTable(tb testing.TB) (*Table, *Entry) {
	table := sampleTable(tb, "a")
	mustMerge(tb, table, 0, changed(sampleRecord("b", 2), func(r *hearsayv1.NodeRecord) { r.Incarnation = 1 }))
	return table, table.LookupID("b")
}

func TestAccusedMemberIsSuspect(t *testing.T) {
	table, b := suspectTable(t)
	digest := table.Digest()
	if got := mustAccuse(t, table, accusationOf(b, 5)); got != Changed {
		t.Errorf("first accusation: outcome %b", got)
	}
	if b.Status() != StatusSuspect || !b.Live() {
		t.Errorf("status %v, live: %v", b.Status(), b.Live())
	}
	if a, ok := b.Accusation(5); !ok || a.Evidence != hearsayv1.EvidenceNack {
		t.Errorf("accusation by 5: %+v, %v", a, ok)
	}
	if a, ok := b.Accusation(6); ok {
		t.Errorf("accusation by 6: %+v", a)
	}
	if table.Digest() != digest {
		t.Error("an accusation has changed the digest")
	}
	if got := mustAccuse(t, table, accusationOf(b, 5)); got != Unchanged {
		t.Errorf("same accusation again: outcome %b", got)
	}
	stronger := accusationOf(b, 5)
	stronger.Evidence = hearsayv1.EvidenceUnreachable
	if got := mustAccuse(t, table, stronger); got != Changed || b.AccuserCount() != 1 {
		t.Errorf("stronger evidence of the same accuser: outcome %b, %d accusers", got, b.AccuserCount())
	}
	if got := b.AppendAccusations(nil); len(got) != 1 || !got[0].Equal(&stronger) {
		t.Errorf("accusations %+v", got)
	}
}

func TestOutrankedAccusationsAreDropped(t *testing.T) {
	for _, test := range []struct {
		name    string
		change  func(*hearsayv1.NodeRecord)
		outcome Outcome
		status  Status
	}{
		{"a refutation", func(r *hearsayv1.NodeRecord) { r.Incarnation++ }, Stale, StatusUp},
		{"a new generation", func(r *hearsayv1.NodeRecord) { r.Generation++ }, Stale, StatusUp},
		{"a removal", func(r *hearsayv1.NodeRecord) { r.Verdict = hearsayv1.VerdictRemoved }, Stale, StatusRemoved},
		{"a death keeps them visible", func(r *hearsayv1.NodeRecord) {
			r.Verdict = hearsayv1.VerdictDead
		}, Unchanged, StatusDead},
		{"another owner part keeps them", func(r *hearsayv1.NodeRecord) { r.Version++ }, Unchanged, StatusSuspect},
	} {
		t.Run(test.name, func(t *testing.T) {
			table, b := suspectTable(t)
			old := accusationOf(b, 5)
			mustAccuse(t, table, old)
			mustMerge(t, table, 0, changed(b.Record(), test.change))
			if kept := b.AccuserCount() == 1; kept != (test.outcome == Unchanged) || b.Status() != test.status {
				t.Errorf("accusation kept: %v, status %v", kept, b.Status())
			}
			if got := mustAccuse(t, table, old); got != test.outcome {
				t.Errorf("same accusation again: outcome %b, want %b", got, test.outcome)
			}
			checkTable(t, table)
		})
	}
}

func TestAccusationWaitsForItsRecord(t *testing.T) {
	table, b := suspectTable(t)
	ahead := accusationOf(b, 5)
	ahead.Incarnation = 2
	if got := mustAccuse(t, table, ahead); got != Changed|MissingRecord {
		t.Errorf("outcome %b", got)
	}
	if b.Status() != StatusUp || b.AppendAccusations(nil) != nil {
		t.Errorf("status %v before the record is known", b.Status())
	}
	if got := mustAccuse(t, table, accusationOf(b, 6)); got != Unchanged {
		t.Errorf("accusation that was refuted meanwhile: outcome %b", got)
	}
	mustMerge(t, table, 0, changed(b.Record(), func(r *hearsayv1.NodeRecord) { r.Incarnation = 2 }))
	if b.Status() != StatusSuspect || b.AccuserCount() != 1 {
		t.Errorf("status %v when the record is known", b.Status())
	}
}

func TestAccusationsWithoutTheirRecordExpire(t *testing.T) {
	table, b := suspectTable(t)
	keep := table.cfg.KeepAheadFor
	for _, step := range []struct {
		at          time.Duration
		incarnation uint32
		accuser     uint64
		want        Outcome
		status      Status
	}{
		{1, 2, 5, Changed | MissingRecord, StatusUp},
		{2, 1, 6, Unchanged, StatusUp},
		{3, 9, 5, Changed | MissingRecord, StatusUp}, // greater incarnations do not extend the time
		{keep, 1, 6, Unchanged, StatusUp},
		{keep + 1, math.MaxUint32, 5, MissingRecord, StatusUp},
		{keep + 1, 9, 7, MissingRecord, StatusUp},
		{keep + 2, 1, 6, Changed, StatusSuspect},
		{keep + 3, 9, 5, MissingRecord, StatusSuspect},
		{2*keep + 3, 9, 5, MissingRecord, StatusSuspect},
		{2*keep + 3, 1, 7, Changed, StatusSuspect},
	} {
		a := accusationOf(b, step.accuser)
		a.Incarnation = step.incarnation
		_, got, err := table.MergeAccusation(Instant(step.at), &a)
		if err != nil || got != step.want || b.Status() != step.status {
			t.Errorf("after %v, incarnation %d: outcome %b, %v, status %v; want %b, %v",
				step.at, step.incarnation, got, err, b.Status(), step.want, step.status)
		}
	}
	mustMerge(t, table, 0, changed(b.Record(), func(r *hearsayv1.NodeRecord) { r.Incarnation = 3 }))
	ahead := accusationOf(b, 5)
	ahead.Incarnation = 4
	if got := mustAccuse(t, table, ahead); got != Changed|MissingRecord || b.Status() != StatusUp {
		t.Errorf("after a change of the record: outcome %b, status %v", got, b.Status())
	}
	mustMerge(t, table, 0, changed(b.Record(), func(r *hearsayv1.NodeRecord) { r.Incarnation = 4 }))
	if b.Status() != StatusSuspect {
		t.Errorf("status %v when the record is known", b.Status())
	}
}

func TestStoredAccusersDoNotDependOnTheOrder(t *testing.T) {
	_, b := suspectTable(t)
	keys := []uint64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12}
	want := slices.Clone(keys)
	slices.SortFunc(want, func(x, y uint64) int {
		return cmp.Compare(RendezvousRank(x, b.Key(), b.Generation()), RendezvousRank(y, b.Key(), b.Generation()))
	})
	for _, backwards := range []bool{false, true} {
		table, b := suspectTable(t)
		if backwards {
			slices.Reverse(keys)
		}
		for _, key := range keys {
			mustAccuse(t, table, accusationOf(b, key))
		}
		var got []uint64
		for _, a := range b.AppendAccusations(nil) {
			got = append(got, a.Accuser)
		}
		if !slices.Equal(got, want[:MaxAccusers]) {
			t.Errorf("stored %v of %v, want %v", got, keys, want[:MaxAccusers])
		}
	}
}

func TestMalformedAccusationsAreRefused(t *testing.T) {
	table, b := suspectTable(t)
	for _, test := range []struct {
		name   string
		change func(*hearsayv1.Accusation)
		want   error
	}{
		{"no subject", func(a *hearsayv1.Accusation) { a.Subject = 0 }, ErrBadAccusation},
		{"no accuser", func(a *hearsayv1.Accusation) { a.Accuser = 0 }, ErrBadAccusation},
		{"accuser and subject are equal", func(a *hearsayv1.Accusation) { a.Accuser = a.Subject }, ErrBadAccusation},
		{"no evidence", func(a *hearsayv1.Accusation) { a.Evidence = 0 }, ErrBadAccusation},
		{"no generation", func(a *hearsayv1.Accusation) { a.Generation = 0 }, ErrBadAccusation},
		{"unknown subject", func(a *hearsayv1.Accusation) { a.Subject = wire.Key("unknown") }, ErrUnknownSubject},
	} {
		a := accusationOf(b, 5)
		test.change(&a)
		version := table.Version()
		if _, _, err := table.MergeAccusation(0, &a); !errors.Is(err, test.want) || !errors.Is(err, ErrRefused) {
			t.Errorf("%s: %v, want %v", test.name, err, test.want)
		}
		if table.Version() != version || b.Accused() {
			t.Errorf("%s: the table has changed", test.name)
		}
	}
}

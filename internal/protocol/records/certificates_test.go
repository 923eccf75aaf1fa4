package records

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

// tableWithCertificate returns a table that has forgotten b after a verdict on incarnation 3.
func tableWithCertificate(tb testing.TB, verdict hearsayv1.Verdict) *Table {
	table := sampleTable(tb, "a")
	mustMerge(tb, table, 0, recordWithVerdict(verdict))
	if table.Expire(1000*day) != 1 || table.certificates.len() != 1 {
		tb.Fatal("the member has no certificate")
	}
	return table
}

func TestCertificateIgnoresOldRecords(t *testing.T) {
	const dead, removed = hearsayv1.VerdictDead, hearsayv1.VerdictRemoved
	for _, test := range []struct {
		name        string
		certificate hearsayv1.Verdict
		change      func(*hearsayv1.NodeRecord)
		want        Outcome
	}{
		{"Dead, the same verdict", dead, func(r *hearsayv1.NodeRecord) {}, Unchanged},
		{"Dead, the same incarnation", dead, func(r *hearsayv1.NodeRecord) { r.Verdict = 0 }, Stale},
		{"Dead, a newer owner part", dead, func(r *hearsayv1.NodeRecord) { r.Verdict, r.Version = 0, 9 }, Stale},
		{"Dead, a lower incarnation", dead, func(r *hearsayv1.NodeRecord) { r.Incarnation = 1 }, Stale},
		{"Dead, a refutation", dead, func(r *hearsayv1.NodeRecord) { r.Verdict, r.Incarnation = 0, 4+deathMargin }, Changed | Started},
		{"Dead, a refutation of an accusation", dead, func(r *hearsayv1.NodeRecord) { r.Verdict, r.Incarnation = 0, 3+deathMargin }, Stale},
		{"Dead, a removal", dead, func(r *hearsayv1.NodeRecord) { r.Verdict = removed }, Changed | Started},
		{"Dead, a previous generation", dead, func(r *hearsayv1.NodeRecord) { r.Generation-- }, Stale},
		{"Removed, a refutation", removed, func(r *hearsayv1.NodeRecord) { r.Verdict, r.Incarnation = 0, 9 }, Stale},
		{"Removed, a death", removed, func(r *hearsayv1.NodeRecord) { r.Verdict = dead }, Stale},
		{"Removed, a new generation", removed, func(r *hearsayv1.NodeRecord) { r.Verdict = 0; r.Generation++ }, Changed | Started},
	} {
		t.Run(test.name, func(t *testing.T) {
			table := tableWithCertificate(t, test.certificate)
			known := table.KnownGeneration("b")
			rec := recordWithVerdict(test.certificate)
			test.change(&rec)
			if got := mustMerge(t, table, 1000*day, rec); got != test.want {
				t.Fatalf("outcome %b, want %b", got, test.want)
			}
			returns := test.want.Has(Changed)
			if e := table.LookupID("b"); returns != (e != nil && e.equals(&rec)) {
				t.Errorf("entry %+v, want one: %v", e, returns)
			}
			if returns != (table.certificates.len() == 0) {
				t.Errorf("%d certificates, want one: %v", table.certificates.len(), !returns)
			}
			if got := table.KnownGeneration("b"); got < known || known == 0 {
				t.Errorf("the known generation changed from %v to %v", known, got)
			}
			checkTable(t, table)
		})
	}
}

func TestCertificateIsARecord(t *testing.T) {
	table := tableWithCertificate(t, hearsayv1.VerdictDead)
	rec, ok := table.RecordOf("b")
	if !ok {
		t.Fatal("no record")
	}
	want := changed(recordWithVerdict(hearsayv1.VerdictDead), func(r *hearsayv1.NodeRecord) { r.Version, r.Owner = 0, nil })
	if !sameRecord(&rec, &want) || rec.ID != "b" {
		t.Errorf("the record is %+v", rec)
	}
	// A node that still has b as a live member accepts the verdict.
	other := sampleTable(t, "c")
	mustMerge(t, other, 0, recordWithVerdict(hearsayv1.VerdictNone))
	if got := mustMerge(t, other, 0, rec); got != Changed|Stale || other.LookupID("b").Status() != StatusDead {
		t.Errorf("outcome %b, status %v", got, other.LookupID("b").Status())
	}
	if _, ok := table.RecordOf("unknown"); ok {
		t.Error("there is a record of an unknown node")
	}
}

func TestUnusedCertificateIsRemovedFirst(t *testing.T) {
	table, err := NewTable(TableConfig{Cluster: "test", Self: "a", MaxCertificates: 10})
	if err != nil {
		t.Fatal(err)
	}
	now := mergeGone(t, table, 12, hearsayv1.VerdictDead)
	for i := range 10 {
		// One member expires in each call.
		table.Expire(7*day + Instant(i)*Instant(time.Second))
	}
	// An old record of the first member uses its certificate.
	if got := mustMerge(t, table, now, sampleRecord("gone-0000", 0)); got != Stale {
		t.Fatalf("old record: outcome %b", got)
	}
	table.Expire(1000 * day)
	if n := table.certificates.len(); n != 10 {
		t.Errorf("%d certificates, want 10", n)
	}
	for id, want := range map[string]bool{"gone-0000": true, "gone-0001": false, "gone-0002": false, "gone-0003": true, "gone-0011": true} {
		if got := table.KnownGeneration(id) != 0; got != want {
			t.Errorf("certificate of %s: %v, want %v", id, got, want)
		}
	}
}

// The model is a slice of keys, the newest last.
func TestCertificatesEqualAModel(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		const limit = 4
		c := newCertificates(limit)
		var model []uint64
		remove := func(key uint64) {
			model = slices.DeleteFunc(model, func(k uint64) bool { return k == key })
		}
		anyKey := rapid.Uint64Range(1, 8)
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				key := anyKey.Draw(t, "key")
				c.add(certificate{Subject{Key: key, Generation: Generation(key)}, hearsayv1.VerdictDead})
				remove(key)
				if model = append(model, key); len(model) > limit {
					model = model[1:]
				}
			},
			"remove": func(t *rapid.T) {
				key := anyKey.Draw(t, "key")
				c.remove(key)
				remove(key)
			},
			"use": func(t *rapid.T) {
				if len(model) > 0 {
					key := rapid.SampledFrom(model).Draw(t, "key")
					c.markUsed(key)
					remove(key)
					model = append(model, key)
				}
			},
			"": func(t *rapid.T) {
				if c.len() != len(model) || len(c.list)-1 > limit {
					t.Fatalf("%d certificates in %d places, want %d", c.len(), len(c.list)-1, len(model))
				}
				number := c.byAge.oldest()
				for _, key := range model {
					if found, ok := c.find(key); !ok || found.Generation != Generation(key) || c.list[number].Key != key {
						t.Fatalf("certificate of %d: %v %v", key, found, ok)
					}
					number = c.byAge.newer(number)
				}
				if number != 0 {
					t.Fatalf("number %d follows the newest certificate", number)
				}
			},
		})
	})
}

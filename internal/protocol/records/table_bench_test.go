package records

import (
	"fmt"
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/wire"
)

// benchRecords returns the records of n members with node IDs and owner parts of typical
// size.
func benchRecords(n int) []hearsayv1.NodeRecord {
	records := make([]hearsayv1.NodeRecord, n)
	for i := range records {
		records[i] = sampleRecord(fmt.Sprintf("node-%05d.eu1", i), byte(i))
	}
	return records
}

func benchTable(b *testing.B, records []hearsayv1.NodeRecord) *Table {
	table := sampleTable(b, "self")
	for i := range records {
		if _, outcome, err := table.Merge(0, &records[i]); !outcome.Has(Changed) || err != nil {
			b.Fatal(outcome, err)
		}
	}
	return table
}

// Nearly all received records are known. They cost a look-up and a comparison.
func BenchmarkMergeKnownRecord(b *testing.B) {
	records := benchRecords(256)
	table := benchTable(b, records)
	b.ReportAllocs()
	i := 0
	for b.Loop() {
		if _, outcome, err := table.Merge(0, &records[i&255]); outcome != Unchanged || err != nil {
			b.Fatal(outcome, err)
		}
		i++
	}
}

func BenchmarkMergeStaleRecord(b *testing.B) {
	records := benchRecords(256)
	table := benchTable(b, records)
	for i := range records {
		mustMerge(b, table, 0, changed(records[i], func(r *hearsayv1.NodeRecord) { r.Incarnation++ }))
	}
	b.ReportAllocs()
	i := 0
	for b.Loop() {
		if _, outcome, err := table.Merge(0, &records[i&255]); outcome != Stale || err != nil {
			b.Fatal(outcome, err)
		}
		i++
	}
}

func BenchmarkMergeNewRecord(b *testing.B) {
	const n = 1024
	records := benchRecords(n)
	table := benchTable(b, records)
	b.ReportAllocs()
	merged := 0
	for b.Loop() {
		if merged%n == 0 {
			b.StopTimer()
			for i := range records {
				table.removeLive(table.LookupID(records[i].ID))
			}
			b.StartTimer()
		}
		if _, outcome, err := table.Merge(0, &records[merged%n]); !outcome.Has(Changed) || err != nil {
			b.Fatal(outcome, err)
		}
		merged++
	}
}

// removeLive removes a live member without a certificate.
func (t *Table) removeLive(e *Entry) {
	t.removeFromDigest(e)
	t.removeFromList(e, e.verdict)
	t.byAge.remove(e.number)
	t.removeFromIndexes(e)
	t.release(e)
}

func BenchmarkMergeNewerRecord(b *testing.B) {
	records := benchRecords(256)
	table := benchTable(b, records)
	b.ReportAllocs()
	i := 0
	for b.Loop() {
		rec := &records[i&255]
		rec.Incarnation++
		if _, outcome, err := table.Merge(0, rec); !outcome.Has(Changed) || err != nil {
			b.Fatal(outcome, err)
		}
		i++
	}
}

func BenchmarkMergeFullTable(b *testing.B) {
	for _, n := range []int{256, 1024} {
		records := benchRecords(n)
		table := benchTable(b, records)
		b.Run(fmt.Sprintf("known/%d", n), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				for i := range records {
					if _, _, err := table.Merge(0, &records[i]); err != nil {
						b.Fatal(err)
					}
				}
			}
		})
		b.Run(fmt.Sprintf("new/%d", n), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				benchTable(b, records)
			}
		})
	}
}

func BenchmarkMergeKnownAccusation(b *testing.B) {
	table := benchTable(b, benchRecords(256))
	e := table.Lookup(wire.Key("node-00007.eu1"))
	a := accusationOf(e, 5)
	mustAccuse(b, table, a)
	b.ReportAllocs()
	for b.Loop() {
		if _, outcome, err := table.MergeAccusation(0, &a); outcome != Unchanged || err != nil {
			b.Fatal(outcome, err)
		}
	}
}

func BenchmarkAnswerBucketFingerprintsOfAJoiner(b *testing.B) {
	table := benchTable(b, benchRecords(1024))
	joiner := sampleTable(b, "joiner")
	beginSample(b, joiner, 1)
	var fingerprints hearsayv1.BucketFingerprints
	var answer BucketAnswer
	joiner.FillBucketFingerprints(&fingerprints, 0x9e3779b97f4a7c15, 1160)
	b.ReportAllocs()
	for b.Loop() {
		if err := table.AnswerBucketFingerprints(&fingerprints, 1160, 4, &answer); err != nil || len(answer.Records) == 0 {
			b.Fatal(err)
		}
	}
}

func TestFrequentCallsDoNotAllocate(t *testing.T) {
	testenv.Slow(t)
	table := sampleTable(t, "self")
	beginSample(t, table, 1)
	records := benchRecords(64)
	for i := range records {
		mustMerge(t, table, 0, records[i])
	}
	stale := changed(records[3], func(r *hearsayv1.NodeRecord) { r.Generation-- })
	accusation := accusationOf(table.LookupID(records[5].ID), 9)
	mustAccuse(t, table, accusation)
	verdict := changed(records[9], func(r *hearsayv1.NodeRecord) { r.Verdict = hearsayv1.VerdictDead })
	mustMerge(t, table, 0, verdict)
	var fingerprints hearsayv1.BucketFingerprints
	var answer BucketAnswer
	for name, call := range map[string]func(){
		"a known record":      func() { _, _, _ = table.Merge(0, &records[7]) },
		"a stale record":      func() { _, _, _ = table.Merge(0, &stale) },
		"a known accusation":  func() { _, _, _ = table.MergeAccusation(0, &accusation) },
		"a new state version": func() { records[8].StateVersion++; _, _, _ = table.Merge(0, &records[8]) },
		"a record":            func() { table.RecordOf("node-00003.eu1") },
		"look-ups":            func() { table.Lookup(5); table.Digest(); table.DigestWithout(5); table.ViewHash() },
		"bucket fingerprints": func() { table.FillBucketFingerprints(&fingerprints, 3, 1160) },
		"an answer to them":   func() { _ = table.AnswerBucketFingerprints(&fingerprints, 1160, 4, &answer) },
		"an iteration": func() {
			for range table.All() {
			}
		},
		"an idle expiry": func() { table.Expire(1) },
	} {
		if n := testing.AllocsPerRun(100, call); n != 0 {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
	// A changed record needs one allocation, for its profile.
	for name, call := range map[string]func(){
		"a newer record": func() { records[8].Incarnation++; _, _, _ = table.Merge(0, &records[8]) },
		"a new verdict":  func() { verdict.Incarnation++; _, _, _ = table.Merge(0, &verdict) },
	} {
		if n := testing.AllocsPerRun(100, call); n > 1 {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
}

// The longest possible requests contain each member many times. The cost must be linear.
func BenchmarkAnswerSyncRequest(b *testing.B) {
	const members = 1024
	table := benchTable(b, benchRecords(members))
	for _, keys := range []int{1024, 8192} {
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			var request hearsayv1.SyncRequest
			for i := range keys {
				request.Keys = append(request.Keys, table.Peers()[i%members].Key())
			}
			var answer []*Entry
			b.ReportAllocs()
			for b.Loop() {
				if answer = table.AnswerSyncRequest(&request, 1<<20, answer[:0]); len(answer) != members {
					b.Fatal(len(answer))
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(keys), "ns/key")
		})
	}
}

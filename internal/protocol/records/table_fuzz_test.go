package records

import (
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// FuzzTable merges any envelope twice. The table must stay consistent, keep its own record,
// and not change the second time.
func FuzzTable(f *testing.F) {
	own := sampleRecord("self", 1)
	own.Incarnation, own.Verdict = 7, hearsayv1.VerdictDead
	known, dead := sampleRecord("b", 9), sampleRecord("c", 3)
	dead.Verdict = hearsayv1.VerdictDead
	for _, seed := range []*hearsayv1.Envelope{
		{Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{own, known, dead}}},
		{Accusations: []hearsayv1.Accusation{{Subject: wire.Key("b"), Generation: known.Generation, Accuser: 3, Evidence: 1}}},
		{BucketFingerprints: &hearsayv1.BucketFingerprints{Salt: 3, Fingerprints: make([]uint32, 64)}},
		{RecordFingerprints: &hearsayv1.RecordFingerprints{Salt: 3, Buckets: 32, Covered: []byte{255, 255}, Fingerprints: []uint32{1, 2, 3}}},
		{SyncRequest: &hearsayv1.SyncRequest{Keys: []uint64{wire.Key("b")}, Salt: 3, Fingerprints: []uint32{1}}},
	} {
		f.Add(seed.AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var envelope hearsayv1.Envelope
		if envelope.Unmarshal(data) != nil {
			return
		}
		table := sampleTable(t, "self")
		beginSample(t, table, 1)
		for i, id := range []string{"b", "c", "d", "e"} {
			mustMerge(t, table, 0, sampleRecord(id, byte(2+i)))
		}
		before := table.Self().Record()
		mergeAll(table, &envelope)
		checkTable(t, table)
		checkAnswers(t, table, &envelope)
		if !table.Self().equals(&before) {
			t.Fatalf("the own record has changed to %+v", table.Self().Record())
		}
		version := table.Version()
		mergeAll(table, &envelope)
		if table.Version() != version {
			t.Fatal("the same envelope has changed the table again")
		}
		table.Expire(Instant(1000 * 24 * time.Hour))
		checkTable(t, table)
		mergeAll(table, &envelope)
		checkTable(t, table)
	})
}

func mergeAll(table *Table, envelope *hearsayv1.Envelope) {
	if envelope.Delta != nil {
		for i := range envelope.Delta.Records {
			_, _, _ = table.Merge(0, &envelope.Delta.Records[i])
		}
	}
	for i := range envelope.Accusations {
		_, _, _ = table.MergeAccusation(0, &envelope.Accusations[i])
	}
}

// checkAnswers checks the answers to an envelope, which have at most 4 datagrams.
func checkAnswers(t *testing.T, table *Table, envelope *hearsayv1.Envelope) {
	const size, count = 1160, 4
	var records []*Entry
	if envelope.BucketFingerprints != nil {
		var answer BucketAnswer
		_ = table.AnswerBucketFingerprints(envelope.BucketFingerprints, size, count, &answer)
		records = append(records, answer.Records...)
		for i := range answer.Fingerprints {
			if answer.Fingerprints[i].Size() > size {
				t.Fatalf("record fingerprints of %d bytes", answer.Fingerprints[i].Size())
			}
		}
	}
	if envelope.RecordFingerprints != nil {
		var answer RecordAnswer
		_ = table.AnswerRecordFingerprints(envelope.RecordFingerprints, size, size*count, &answer)
		records = append(records, answer.Records...)
		if len(answer.Missing) > size/4 {
			t.Fatalf("%d missing records are requested", len(answer.Missing))
		}
	}
	if envelope.SyncRequest != nil {
		records = append(records, table.AnswerSyncRequest(envelope.SyncRequest, size*count, nil)...)
	}
	for _, e := range records {
		if table.Lookup(e.Key()) != e {
			t.Fatalf("%s is sent, but is not in the table", e.ID())
		}
	}
}

package records

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
	"github.com/hearsay-gossip/hearsay/wire"
)

// exchange reconciles two tables with messages of at most size bytes, count in an answer.
type exchange struct {
	size, count int
	rng         *rand.Rand
	// records counts the records that were sent.
	records int
}

// run makes one complete exchange: a sends its bucket fingerprints to b, and both send all
// answers.
func (x *exchange) run(t fataler, a, b *Table) {
	t.Helper()
	var buckets hearsayv1.BucketFingerprints
	a.FillBucketFingerprints(&buckets, x.rng.Uint64()|1, x.size)
	if n := len(buckets.AppendTo(nil)); n > x.size-bucketOverhead+16 && len(buckets.Fingerprints) > 1 {
		t.Fatalf("bucket fingerprints of %d bytes, budget %d", n, x.size)
	}
	var answer BucketAnswer
	if err := b.AnswerBucketFingerprints(&buckets, x.size, x.count, &answer); err != nil {
		t.Fatalf("answer to %d buckets: %v", len(buckets.Fingerprints), err)
	}
	if len(answer.Fingerprints) > x.count {
		t.Fatalf("%d messages with record fingerprints, want at most %d", len(answer.Fingerprints), x.count)
	}
	x.send(t, b, a, answer.Records, x.size*x.count)
	for i := range answer.Fingerprints {
		if n := len(answer.Fingerprints[i].AppendTo(nil)); n > x.size {
			t.Fatalf("record fingerprints of %d bytes, budget %d", n, x.size)
		}
		var back RecordAnswer
		if err := a.AnswerRecordFingerprints(&answer.Fingerprints[i], x.size, x.size*x.count, &back); err != nil {
			t.Fatalf("answer to record fingerprints: %v", err)
		}
		request := hearsayv1.SyncRequest{Salt: buckets.Salt, Fingerprints: back.Missing}
		if n := len(request.AppendTo(nil)); n > x.size {
			t.Fatalf("a sync request of %d bytes, budget %d", n, x.size)
		}
		x.send(t, a, b, back.Records, x.size*x.count)
		x.send(t, b, a, b.AnswerSyncRequest(&request, x.size*x.count, nil), x.size*x.count)
	}
	checkTable(t, a)
	checkTable(t, b)
}

// send merges records of one table into the other. If a record is stale, the other table
// sends its own.
func (x *exchange) send(t fataler, from, to *Table, entries []*Entry, room int) {
	t.Helper()
	// The entries are valid only until an answer changes their table.
	var records []hearsayv1.NodeRecord
	for _, e := range entries {
		if room -= e.sizeInDelta(); room < 0 {
			t.Fatalf("the records exceed the budget")
		}
		records = append(records, e.Record())
	}
	for _, rec := range records {
		x.records++
		_, outcome, err := to.Merge(0, &rec)
		if err != nil {
			t.Fatalf("merge of %+v: %v", rec, err)
		}
		if newer, ok := to.RecordOf(rec.ID); ok && outcome.Has(Stale) {
			if _, _, err := from.Merge(0, &newer); err != nil {
				t.Fatalf("merge of %+v: %v", newer, err)
			}
		}
	}
}

// diverged returns two tables with common members, members that only one of them has, and
// members of which one of them has a newer record.
func diverged(tb testing.TB, common, onlyA, onlyB, newerA, newerB, dead int) (a, b *Table) {
	a, b = sampleTable(tb, "a"), sampleTable(tb, "b")
	beginSample(tb, a, 1)
	beginSample(tb, b, 2)
	number := 0
	add := func(n int, tables ...*Table) {
		for range n {
			for _, table := range tables {
				mustMerge(tb, table, 0, sampleRecord(fmt.Sprintf("m%05d", number), byte(number)))
			}
			number++
		}
	}
	add(common, a, b)
	add(onlyA, a)
	add(onlyB, b)
	change := func(table *Table, from, to int, change func(*hearsayv1.NodeRecord)) {
		for i := from; i < to; i++ {
			mustMerge(tb, table, 0, changed(sampleRecord(fmt.Sprintf("m%05d", i), byte(i)), change))
		}
	}
	change(a, 0, newerA, func(r *hearsayv1.NodeRecord) { r.Version, r.Owner = 2, sampleOwnerBytes(77, hearsayv1.NodeStatusUp) })
	change(b, newerA, newerA+newerB, func(r *hearsayv1.NodeRecord) { r.Incarnation = 2 })
	change(b, newerA+newerB, newerA+newerB+dead, func(r *hearsayv1.NodeRecord) { r.Verdict = hearsayv1.VerdictDead })
	return a, b
}

// live returns the live members.
func (t *Table) live() []*Entry {
	return slices.DeleteFunc(slices.Collect(t.All()), func(e *Entry) bool { return !e.Live() })
}

// liveRecords prints the live members of a table, sorted by node ID.
func liveRecords(t *Table) []string {
	var lines []string
	for _, e := range t.live() {
		rec := e.Record()
		lines = append(lines, fmt.Sprintf("%s %d %d %x", rec.ID, rec.Incarnation, rec.Version, rec.Owner))
	}
	slices.Sort(lines)
	return lines
}

func TestExchangesMakeTablesEqual(t *testing.T) {
	property.Check(t, func(rt *rapid.T) {
		n := rapid.IntRange(0, 60)
		common := n.Draw(rt, "common") + 15
		a, b := diverged(t, common, n.Draw(rt, "only a"), n.Draw(rt, "only b"),
			rapid.IntRange(0, 5).Draw(rt, "newer a"), rapid.IntRange(0, 5).Draw(rt, "newer b"), rapid.IntRange(0, 5).Draw(rt, "dead"))
		x := exchange{
			size: rapid.IntRange(256, 9000).Draw(rt, "size"), count: rapid.IntRange(1, 4).Draw(rt, "count"),
			rng: rand.New(rand.NewPCG(rapid.Uint64().Draw(rt, "seed"), 0)),
		}
		rounds := 0
		for ; a.Digest() != b.Digest(); rounds++ {
			if rounds == 60 {
				rt.Fatalf("after %d exchanges the tables have %d and %d members", rounds, a.LiveCount(), b.LiveCount())
			}
			x.run(rt, a, b)
			a, b = b, a
		}
		if !slices.Equal(liveRecords(a), liveRecords(b)) {
			rt.Fatalf("equal digests, but different members")
		}
	})
}

func TestOneExchangeRepairsAFewDifferences(t *testing.T) {
	a, b := diverged(t, 1000, 3, 3, 2, 2, 2)
	x := exchange{size: 1160, count: 4, rng: rand.New(rand.NewPCG(testenv.Seed(1), 2))}
	x.run(t, a, b)
	if a.Digest() != b.Digest() {
		t.Error("the digests differ after an exchange")
	}
	// The tables also differ in a and b themselves: 2 more records. Records that only one
	// table has are sent once, and others at most twice.
	if x.records > 2+3+3+2*2+2*2+2 {
		t.Errorf("%d records were sent for 14 differences", x.records)
	}
}

// A joining node needs no cursor. Its fingerprints contain the records that it already has.
func TestJoinerReceivesEachRecordOnce(t *testing.T) {
	const n = 500
	_, b := diverged(t, n, 0, 0, 0, 0, 0)
	joiner := sampleTable(t, "joiner")
	beginSample(t, joiner, 9)
	x := exchange{size: 1160, count: 4, rng: rand.New(rand.NewPCG(testenv.Seed(3), 4))}
	rounds := 0
	for ; joiner.Digest() != b.Digest(); rounds++ {
		if rounds == 20 {
			t.Fatalf("%d of %d members after %d exchanges", joiner.LiveCount(), n, rounds)
		}
		x.run(t, joiner, b)
	}
	if x.records > n+n/10 {
		t.Errorf("%d records were sent for a table of %d", x.records, n)
	}
	t.Logf("%d members in %d exchanges, %d records", n, rounds, x.records)
}

// The fingerprints of one bucket do not fit a datagram here.
func TestLargeBucketsAreReconciledInParts(t *testing.T) {
	a, b := diverged(t, 3000, 20, 20, 0, 0, 0)
	x := exchange{size: 256, count: 4, rng: rand.New(rand.NewPCG(testenv.Seed(5), 6))}
	for rounds := 0; a.Digest() != b.Digest(); rounds++ {
		if rounds == 1000 {
			t.Fatalf("%d and %d members after %d exchanges", a.LiveCount(), b.LiveCount(), rounds)
		}
		x.run(t, a, b)
		a, b = b, a
	}
}

func TestEmptyBucketsAreAnsweredWithRecords(t *testing.T) {
	_, table := diverged(t, 200, 0, 0, 0, 0, 0)
	var buckets hearsayv1.BucketFingerprints
	var answer BucketAnswer
	sampleTable(t, "joiner").FillBucketFingerprints(&buckets, 3, 1160)
	if err := table.AnswerBucketFingerprints(&buckets, 1160, 100, &answer); err != nil || len(answer.Fingerprints) != 0 || len(answer.Records) != table.LiveCount() {
		t.Errorf("answer to an empty table: %d messages with fingerprints, %d records, %v", len(answer.Fingerprints), len(answer.Records), err)
	}
	table.FillBucketFingerprints(&buckets, 3, 1160)
	for i := range buckets.Fingerprints {
		buckets.Fingerprints[i] ^= 1 << 31
	}
	if err := table.AnswerBucketFingerprints(&buckets, 1160, 100, &answer); err != nil || len(answer.Records) != 0 {
		t.Errorf("answer to a table without empty buckets: %d records, %v", len(answer.Records), err)
	}
	fingerprints := 0
	for i := range answer.Fingerprints {
		fingerprints += len(answer.Fingerprints[i].Fingerprints)
	}
	if fingerprints != table.LiveCount() {
		t.Errorf("%d fingerprints for %d members", fingerprints, table.LiveCount())
	}
}

// If answers always began at the same member, joining nodes would receive the same records,
// and repeated exchanges would make no progress after a loss.
func TestIncompleteAnswersBeginAtDifferentMembers(t *testing.T) {
	_, table := diverged(t, 300, 0, 0, 0, 0, 0)
	rng := rand.New(rand.NewPCG(testenv.Seed(7), 8))
	var buckets hearsayv1.BucketFingerprints
	var answer BucketAnswer
	firsts := map[string]bool{}
	for range 50 {
		sampleTable(t, "joiner").FillBucketFingerprints(&buckets, rng.Uint64()|1, 1160)
		if err := table.AnswerBucketFingerprints(&buckets, 1160, 1, &answer); err != nil || len(answer.Records) == 0 || len(answer.Records) > 50 {
			t.Fatalf("%d records in one datagram, %v", len(answer.Records), err)
		}
		firsts[answer.Records[0].ID()] = true
	}
	if len(firsts) < 25 {
		t.Errorf("50 answers began at %d different members", len(firsts))
	}
}

// Messages contain whole buckets, so that some room remains unused.
func TestAnswerHasNoMoreMessagesThanAllowed(t *testing.T) {
	const size = 256
	a, b := diverged(t, 1250, 0, 0, 0, 0, 0)
	var buckets hearsayv1.BucketFingerprints
	var answer BucketAnswer
	a.FillBucketFingerprints(&buckets, 5, size)
	for i := range buckets.Fingerprints {
		buckets.Fingerprints[i] ^= 1 << 31
	}
	for count := 1; count <= len(buckets.Fingerprints); count++ {
		if err := b.AnswerBucketFingerprints(&buckets, size, count, &answer); err != nil || len(answer.Fingerprints) > count || len(answer.Fingerprints) == 0 {
			t.Errorf("%d messages, want 1 to %d, %v", len(answer.Fingerprints), count, err)
		}
	}
}

func TestNumberOfBucketsFollowsTheBudget(t *testing.T) {
	for _, test := range []struct{ budget, want int }{
		{0, 1}, {100, 1}, {104, 2}, {256, 32}, {512, 64}, {607, 64}, {608, 128}, {1119, 128}, {1120, 256}, {1160, 256}, {1 << 20, 256},
	} {
		if got := bucketsWithin(test.budget); got != test.want {
			t.Errorf("%d buckets in %d bytes, want %d", got, test.budget, test.want)
		}
	}
}

func TestMalformedFingerprintsAreRefused(t *testing.T) {
	_, table := diverged(t, 10, 0, 0, 0, 0, 0)
	for _, buckets := range []hearsayv1.BucketFingerprints{
		{Salt: 1}, {Salt: 2, Fingerprints: make([]uint32, 32)}, {Salt: 1, Fingerprints: make([]uint32, 16)}, {Salt: 1, Fingerprints: make([]uint32, 33)}, {Salt: 1, Fingerprints: make([]uint32, 512)},
	} {
		var answer BucketAnswer
		if err := table.AnswerBucketFingerprints(&buckets, 1000, 4, &answer); !errors.Is(err, ErrBadFingerprints) || len(answer.Records)+len(answer.Fingerprints) > 0 {
			t.Errorf("fingerprints of %d buckets, salt %d: %v", len(buckets.Fingerprints), buckets.Salt, err)
		}
	}
	for _, records := range []hearsayv1.RecordFingerprints{
		{Salt: 1}, {Salt: 2, Buckets: 32}, {Salt: 1, Buckets: 16}, {Salt: 1, Buckets: 33}, {Salt: 1, Buckets: 512},
		{Salt: 1, Buckets: 1 << 31}, {Salt: 1, Buckets: 32, Covered: make([]byte, 5)},
	} {
		var answer RecordAnswer
		if err := table.AnswerRecordFingerprints(&records, 1000, 4000, &answer); !errors.Is(err, ErrBadFingerprints) || len(answer.Records)+len(answer.Missing) > 0 {
			t.Errorf("record fingerprints of %d buckets, salt %d: %v", records.Buckets, records.Salt, err)
		}
	}
}

// shortenedOf returns the fingerprint of a live member that a message contains.
func shortenedOf(t *Table, id string, salt uint64) uint32 {
	e := t.LookupID(id)
	return t.digest.bucketOf(e.key).members[e.inBucket].shortened(salt)
}

func TestSyncRequestIsAnsweredWithinTheBudget(t *testing.T) {
	_, table := diverged(t, 100, 0, 0, 0, 0, 0)
	gone := sampleRecord("gone", 3)
	gone.Verdict = hearsayv1.VerdictDead
	mustMerge(t, table, 0, gone)
	b := table.LookupID("m00001")
	request := hearsayv1.SyncRequest{
		Keys: []uint64{wire.Key("unknown"), wire.Key("gone"), b.Key(), b.Key()},
		Salt: 7, Fingerprints: []uint32{shortenedOf(table, "m00001", 7), shortenedOf(table, "m00002", 7), 1},
	}
	got := table.AnswerSyncRequest(&request, 4000, nil)
	names := []string{}
	for _, e := range got {
		names = append(names, e.ID())
	}
	if fmt.Sprint(names) != "[gone m00001 m00002]" {
		t.Errorf("answer %v", names)
	}
	if got := table.AnswerSyncRequest(&request, b.sizeInDelta(), nil); len(got) != 1 {
		t.Errorf("%d records, want 1", len(got))
	}
	var all hearsayv1.SyncRequest
	for _, e := range table.live() {
		all.Keys = append(all.Keys, e.Key())
	}
	repeated := hearsayv1.SyncRequest{Keys: slices.Repeat(all.Keys, 8)}
	if got := table.AnswerSyncRequest(&repeated, 1<<20, nil); len(got) != len(all.Keys) {
		t.Errorf("%d records for %d keys, each requested 8 times", len(got), len(all.Keys))
	}
	size := 0
	for _, e := range table.AnswerSyncRequest(&all, 1000, nil) {
		size += e.sizeInDelta()
	}
	if size > 1000 || size < 900 {
		t.Errorf("%d bytes of records, want 900 to 1000", size)
	}
}

func TestLongSyncRequestDoesNotAllocate(t *testing.T) {
	_, table := diverged(t, 100, 0, 0, 0, 0, 0)
	var request hearsayv1.SyncRequest
	for len(request.Keys) < 8192 {
		for _, e := range table.live() {
			request.Keys = append(request.Keys, e.Key())
		}
	}
	answer := table.AnswerSyncRequest(&request, 1<<20, nil)
	found := len(answer)
	if allocs := testing.AllocsPerRun(10, func() { answer = table.AnswerSyncRequest(&request, 1<<20, answer[:0]) }); allocs != 0 {
		t.Errorf("%v allocations", allocs)
	}
	if len(answer) != found || found != table.LiveCount() {
		t.Errorf("%d records, then %d, of %d members", found, len(answer), table.LiveCount())
	}
	var set numberSet
	for range 2 {
		set.reset(200)
		for _, number := range []uint32{1, 63, 64, 65, 200} {
			if !set.add(number) || set.add(number) {
				t.Errorf("%d was not added exactly once", number)
			}
		}
	}
}

// An attacker can choose node IDs whose keys are in one bucket. Requests for its members stay
// cheap, and repeated ones still find each member.
func TestRequestExaminesAPartOfALargeBucket(t *testing.T) {
	const n, requests = 4 * maxExamined, 1000
	table := sampleTable(t, "a")
	for i := 0; table.LiveCount() < n; i++ {
		if id := fmt.Sprint(i); wire.Key(id)>>56 == 7 {
			mustMerge(t, table, 0, sampleRecord(id, 1))
		}
	}
	rng, found := rand.New(rand.NewPCG(testenv.Seed(9), 10)), 0
	for range requests {
		salt := rng.Uint64() | 1
		request := hearsayv1.SyncRequest{Salt: salt}
		for _, m := range table.digest.buckets[7].members[n/2 : n/2+1] {
			request.Fingerprints = append(request.Fingerprints, m.shortened(salt))
		}
		found += len(table.AnswerSyncRequest(&request, 1000, nil))
	}
	// The member is in 128 of 385 windows.
	if found < requests/4 || found > requests/2 {
		t.Errorf("%d of %d requests found the member, want a third", found, requests)
	}
}

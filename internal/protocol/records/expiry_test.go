package records

import (
	"fmt"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

const day = Instant(24 * time.Hour)

// recordWithVerdict returns a record of b in incarnation 3 with a verdict.
func recordWithVerdict(v hearsayv1.Verdict) hearsayv1.NodeRecord {
	return changed(sampleRecord("b", 2), func(r *hearsayv1.NodeRecord) { r.Incarnation, r.Verdict = 3, v })
}

func TestMembersWithAVerdictExpire(t *testing.T) {
	for _, test := range []struct {
		verdict hearsayv1.Verdict
		after   Instant
	}{
		{hearsayv1.VerdictDead, 7 * day},
		{hearsayv1.VerdictRemoved, Instant(time.Hour)},
		{9, 7 * day},
	} {
		table := sampleTable(t, "a")
		const from = 5
		mustMerge(t, table, 1, sampleRecord("b", 2))
		mustMerge(t, table, from, recordWithVerdict(test.verdict))
		if n := table.Expire(from + test.after - 1); n != 0 || len(table.Gone()) != 1 {
			t.Errorf("%v: forgotten too early", test.verdict)
		}
		n := table.Expire(from + test.after)
		if n != 1 || table.Len() != 0 || table.certificates.len() != 1 || table.ForgottenCount() != 1 {
			t.Errorf("%v: %d forgotten, %d certificates, want 1 and 1", test.verdict, n, table.certificates.len())
		}
		checkTable(t, table)
	}
}

func TestLiveMembersAndTheOwnRecordNeverExpire(t *testing.T) {
	table := sampleTable(t, "a")
	beginSample(t, table, 1)
	mustMerge(t, table, 0, sampleRecord("b", 2))
	mustMerge(t, table, 1, recordWithVerdict(hearsayv1.VerdictDead))
	mustMerge(t, table, 2, changed(recordWithVerdict(hearsayv1.VerdictNone), func(r *hearsayv1.NodeRecord) { r.Incarnation = 4 + deathMargin }))
	if err := table.RemoveSelf(3); err != nil {
		t.Fatal(err)
	}
	if n := table.Expire(1000 * day); n != 0 || table.LookupID("b") == nil || table.Self() == nil {
		t.Errorf("%d forgotten", n)
	}
}

// mergeGone merges n members with a verdict, one each second, and returns the time of the
// last.
func mergeGone(tb testing.TB, table *Table, n int, verdict hearsayv1.Verdict) Instant {
	var now Instant
	for i := range n {
		now = Instant(i) * Instant(time.Second)
		mustMerge(tb, table, now, changed(sampleRecord(fmt.Sprintf("gone-%04d", i), byte(i)), func(r *hearsayv1.NodeRecord) { r.Verdict = verdict }))
	}
	return now
}

func TestOldestGoneMembersAreForgottenFirst(t *testing.T) {
	for _, verdict := range []hearsayv1.Verdict{hearsayv1.VerdictDead, hearsayv1.VerdictRemoved} {
		table := sampleTable(t, "a")
		now := mergeGone(t, table, minGoneLimit+36, verdict)
		if n := table.Expire(now); n != 36 {
			t.Errorf("%v: %d of %d forgotten, want 36", verdict, n, minGoneLimit+36)
		}
		if table.LookupID("gone-0035") != nil || table.LookupID("gone-0036") == nil {
			t.Errorf("%v: the forgotten members are not the oldest", verdict)
		}
		checkTable(t, table)
	}
}

func TestLimitOfGoneMembersIsTwiceTheLiveOnes(t *testing.T) {
	table := sampleTable(t, "a")
	for i := range 80 {
		mustMerge(t, table, 0, sampleRecord(fmt.Sprintf("live-%02d", i), byte(i)))
	}
	now := mergeGone(t, table, 200, hearsayv1.VerdictDead)
	table.Expire(now)
	if n := len(table.Gone()); n != 160 {
		t.Errorf("%d dead members are kept, want 160", n)
	}
}

func TestBurstOfDeathsIsLimitedWithoutExpire(t *testing.T) {
	table := sampleTable(t, "a")
	for i := range 1000 {
		id := fmt.Sprintf("burst-%04d", i)
		mustMerge(t, table, 0, changed(sampleRecord(id, byte(i)), func(r *hearsayv1.NodeRecord) { r.Verdict = hearsayv1.VerdictDead }))
		if n := len(table.Gone()); n > 2*minGoneLimit {
			t.Fatalf("%d dead members are kept after %d deaths", n, i+1)
		}
		if table.LookupID(id) == nil {
			t.Fatal("the newest death is forgotten")
		}
	}
	checkTable(t, table)
}

func TestEntriesAreReused(t *testing.T) {
	table := sampleTable(t, "a")
	mustMerge(t, table, 0, recordWithVerdict(hearsayv1.VerdictDead))
	first := table.LookupID("b")
	table.Expire(7 * day)
	mustMerge(t, table, 7*day, sampleRecord("c", 3))
	c := table.LookupID("c")
	if c != first {
		t.Error("the entry of the forgotten member is not reused")
	}
	if want := sampleRecord("c", 3); !c.equals(&want) || c.Key() != wire.Key("c") || c.Accused() {
		t.Errorf("the reused entry is %+v", c)
	}
	checkTable(t, table)
}

// A caller can still have an entry that the table has forgotten.
func TestForgottenEntryReturnsZeroValues(t *testing.T) {
	table := sampleTable(t, "a")
	mustMerge(t, table, 0, recordWithVerdict(hearsayv1.VerdictDead))
	e := table.LookupID("b")
	if table.Expire(100*day) != 1 {
		t.Fatal("the member is not forgotten")
	}
	if e.ID() != "" || e.Generation() != 0 || e.HasNonce(1) || e.Endpoints() != nil || e.Owner() != nil || e.Zone() != "" {
		t.Errorf("the entry is %+v", e)
	}
}

func TestManyMembersExpireInBatches(t *testing.T) {
	table := sampleTable(t, "a")
	for i := range manyGone {
		mustMerge(t, table, 1, sampleRecord(fmt.Sprint("live-", i), 2))
	}
	mergeGone(t, table, 2*manyGone, hearsayv1.VerdictRemoved)
	batches := 0
	for second := range 600 {
		if table.Expire(Instant(time.Hour+time.Duration(second)*time.Second)) > 0 {
			batches++
		}
	}
	if forgotten := 2*manyGone - len(table.Gone()); batches != 10 || forgotten < 540 || forgotten > 600 {
		t.Errorf("%d members in %d batches", forgotten, batches)
	}
}

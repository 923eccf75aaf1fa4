package records

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/wire"
)

func TestVerifyDigestFindsEachWrongSum(t *testing.T) {
	table := sampleTable(t, "a")
	mustMerge(t, table, 0, sampleRecord("b", 2))
	if err := table.VerifyDigest(); err != nil {
		t.Fatal(err)
	}
	for name, sum := range map[string]*uint64{
		"digest": &table.digest.total, "view hash": &table.digest.view, "bucket": &table.digest.buckets[7].sum,
	} {
		*sum++
		if table.VerifyDigest() == nil {
			t.Errorf("a wrong %s is not found", name)
		}
		*sum--
	}
}

func TestDigestWithoutAMember(t *testing.T) {
	with, without := sampleTable(t, "a"), sampleTable(t, "z")
	beginSample(t, with, 1)
	mustMerge(t, with, 0, sampleRecord("b", 2))
	mustMerge(t, without, 0, sampleRecord("b", 2))
	if with.DigestWithout(wire.Key("a")) != without.Digest() {
		t.Error("the digest without a is not the digest of a table without a")
	}
	if with.DigestWithout(wire.Key("unknown")) != with.Digest() {
		t.Error("an unknown node changes the digest")
	}
	if with.Digest() == without.Digest() {
		t.Error("an additional member does not change the digest")
	}
}

func TestLargeBucketsAreSumsOfSmallOnes(t *testing.T) {
	_, table := diverged(t, 300, 0, 0, 0, 0, 0)
	for count := 1; count <= maxBuckets; count *= 2 {
		want := make([]uint64, count)
		for _, e := range table.live() {
			want[int(e.key>>56)*count/maxBuckets] += table.digest.fingerprint(e)
		}
		for i := range want {
			if got := table.digest.group(i, count).fingerprint(); got != want[i] {
				t.Fatalf("bucket %d of %d is %x, want %x", i, count, got, want[i])
			}
		}
	}
}

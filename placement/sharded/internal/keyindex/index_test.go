package keyindex

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestCopiesBecomeEqualInAnyOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(1), 0))
	var changes []Entry
	for i := range 1000 {
		changes = append(changes, Entry{Key: fmt.Sprint(random.IntN(50)), Version: Version{random.Uint64N(3), uint64(i + 1)}, Sum: random.Uint64N(3), Size: i})
	}
	var copies [2]Index
	for i := range copies {
		random.Shuffle(len(changes), func(a, b int) { changes[a], changes[b] = changes[b], changes[a] })
		for _, change := range changes {
			if e := &copies[i]; e.Get(change.Key).IsBefore(change.Version) {
				e.Set(change)
				if e.Compact(e.Changes); random.IntN(10) == 0 {
					e.Digest()
				}
			}
		}
		copies[i].Forget(900)
	}
	if a, b := copies[0], copies[1]; a.Digest() != b.Digest() || a.Bytes != b.Bytes || len(a.ByKey) != len(b.ByKey) || len(a.ByKey) == 50 {
		t.Errorf("the copies have %d and %d keys, with the digests %x and %x", len(a.ByKey), len(b.ByKey), a.Digest(), b.Digest())
	}
}

func TestLogKeepsUnconfirmedChangesOnly(t *testing.T) {
	var e Index
	for i := range uint64(10_000) {
		e.Set(Entry{Key: "busy", Version: Version{1, i + 1}, Sum: 2})
		e.Compact(max(e.Changes, 10) - 10)
	}
	if len(e.Log) > 200 || len(e.After(e.Changes-10)) != 10 {
		t.Errorf("the log has %d changes, and %d of the last 10", len(e.Log), len(e.After(e.Changes-10)))
	}
}

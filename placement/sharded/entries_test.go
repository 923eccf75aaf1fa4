package sharded

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestCopiesBecomeEqualInAnyOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(1), 0))
	var changes []entry
	for i := range 1000 {
		changes = append(changes, entry{key: fmt.Sprint(random.IntN(50)), version: version{random.Uint64N(3), uint64(i + 1)}, sum: random.Uint64N(3), size: i})
	}
	var copies [2]entries
	for i := range copies {
		random.Shuffle(len(changes), func(a, b int) { changes[a], changes[b] = changes[b], changes[a] })
		for _, change := range changes {
			if e := &copies[i]; e.get(change.key).isBefore(change.version) {
				e.set(change)
				if e.compact(e.changes); random.IntN(10) == 0 {
					e.digest()
				}
			}
		}
		copies[i].forget(900)
	}
	if a, b := copies[0], copies[1]; a.digest() != b.digest() || a.bytes != b.bytes || len(a.byKey) != len(b.byKey) || len(a.byKey) == 50 {
		t.Errorf("the copies have %d and %d keys, with the digests %x and %x", len(a.byKey), len(b.byKey), a.digest(), b.digest())
	}
}

func TestLogKeepsUnconfirmedChangesOnly(t *testing.T) {
	var e entries
	for i := range uint64(10_000) {
		e.set(entry{key: "busy", version: version{1, i + 1}, sum: 2})
		e.compact(max(e.changes, 10) - 10)
	}
	if len(e.log) > 200 || len(e.after(e.changes-10)) != 10 {
		t.Errorf("the log has %d changes, and %d of the last 10", len(e.log), len(e.after(e.changes-10)))
	}
}

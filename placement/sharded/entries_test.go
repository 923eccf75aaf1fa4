package sharded

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// take merges the entries of another copy, as Service.merge does.
func (e *entries) take(other *entries, after uint64, now time.Time) {
	for _, l := range other.after(after) {
		if from := other.byKey[l.key]; from.change == l.change && e.byKey[l.key].isBefore(from.version) {
			e.set(l.key, from.version, from.isDeleted, now)
		}
	}
}

func TestCopiesBecomeEqualInAnyOrder(t *testing.T) {
	for seed := range uint64(50) {
		random, now := rand.New(rand.NewPCG(testenv.Seed(seed), 0)), time.Unix(1e9, 0)
		copies := make([]entries, 3)
		for range 300 {
			now = now.Add(time.Duration(random.IntN(1000)) * time.Microsecond)
			at := &copies[random.IntN(3)]
			if random.IntN(3) > 0 {
				key := fmt.Sprint(random.IntN(20))
				at.set(key, at.next(key, uint64(random.IntN(5)), now), random.IntN(3) == 0, now)
			} else {
				at.take(&copies[random.IntN(3)], uint64(random.IntN(100)), now)
			}
		}
		for _, pair := range [][2]int{{0, 1}, {2, 1}, {1, 0}, {1, 2}, {1, 2}} {
			copies[pair[1]].take(&copies[pair[0]], 0, now)
		}
		versions := func(e *entries) map[string]version {
			all := map[string]version{}
			for key, entry := range e.byKey {
				all[key] = entry.version
			}
			return all
		}
		for i := range copies {
			if !maps.Equal(versions(&copies[i]), versions(&copies[0])) || copies[i].digest != copies[0].digest {
				t.Fatalf("seed %d: copy %d has %v, and copy 0 has %v", seed, i, versions(&copies[i]), versions(&copies[0]))
			}
		}
	}
}

func TestDeletedKeysNeedLimitedMemory(t *testing.T) {
	e, now := entries{}, time.Unix(1e9, 0)
	for i := range 50 * minDeleted {
		now = now.Add(time.Second)
		key := fmt.Sprint(i)
		e.set(key, e.next(key, 1, now), true, now)
	}
	if len(e.byKey) > 3*minDeleted || len(e.log) > 10*minDeleted || e.deleted != len(e.byKey) {
		t.Errorf("%d entries, %d of them deleted, and %d changes remain", len(e.byKey), e.deleted, len(e.log))
	}
	if _, ok := e.byKey[fmt.Sprint(50*minDeleted-1)]; !ok {
		t.Error("the latest one is missing")
	}
}

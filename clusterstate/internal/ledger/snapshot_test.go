package ledger

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// The keys grow to several levels of the tree, and shrink to none.
func TestSnapshotsKeepTheirEntriesAndShowTheirDifference(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(1), 1))
	l, model := New(random.Uint64, 1<<30), map[string]string{}
	snapshots, models := []*Snapshot{l.Snapshot()}, []map[string]string{{}}
	for round := range 120 {
		var ops []Op
		for range 1 + random.IntN(1<<random.IntN(11)) {
			op := Op{Field: values, Key: strconv.Itoa(random.IntN(1000)), Value: []byte(strconv.Itoa(round))}
			if model[op.Key] = string(op.Value); random.IntN(60) < round {
				op.Kind = Remove
				delete(model, op.Key)
			}
			ops = append(ops, op)
		}
		write(t, l, ops...)
		snapshots, models = append(snapshots, l.Snapshot()), append(models, maps.Clone(model))
	}
	for i, s := range snapshots {
		got := map[string]string{}
		for slots := range s.All(values) {
			got[slots[0].Key()] = s.Get(values, slots[0].Key())[0].Value()
		}
		if !maps.Equal(got, models[i]) || s.Len() != len(got) || s.Get(values, "x") != nil || len(s.Fields()) != min(len(got), 1) {
			t.Fatalf("snapshot %d has %d keys, want %d", i, len(got), len(models[i]))
		}
		var want []string
		k := max(0, i-1<<random.IntN(7))
		for key := range 1000 {
			if key := strconv.Itoa(key); models[i][key] != models[k][key] {
				want = append(want, key)
			}
		}
		if slices.Sort(want); !slices.Equal(s.ChangedKeys(values, snapshots[k]), want) {
			t.Fatalf("between snapshots %d and %d, the keys %v have changed, want %v", k, i, s.ChangedKeys(values, snapshots[k]), want)
		}
		select {
		case <-s.Outdated():
		default:
			if s != l.Snapshot() {
				t.Fatalf("snapshot %d is not outdated", i)
			}
		}
	}
}

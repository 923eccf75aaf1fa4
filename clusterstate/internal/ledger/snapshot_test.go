package ledger

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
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

// checkOrder returns the height of a subtree. Its nodes must be neither too wide nor, except for a root, too narrow.
func checkOrder(t *testing.T, o *order, isRoot bool) (height int) {
	if width := len(o.entries) + len(o.children); width > maxWidth || !isRoot && o.isNarrow() {
		t.Fatalf("a node has the width %d", width)
	}
	for i, child := range o.children {
		below := checkOrder(t, child, false)
		if i > 0 && below+1 != height {
			t.Fatalf("siblings have the heights %d and %d", below, height-1)
		}
		height = below + 1
	}
	return height
}

// The keys grow to three levels of the tree, and shrink to none. Those of the second writer have two entries.
func TestAscendingYieldsARangeInOrder(t *testing.T) {
	const keys = 6000
	random := rand.New(rand.NewPCG(testenv.Seed(1), 1))
	l, other := New(random.Uint64, 1<<30), New(random.Uint64, 1<<30)
	// writeRun writes neighbouring keys, and leaves some out.
	writeRun := func(l *Ledger, kind Kind, from, count, step int) {
		var ops []Op
		for i := from; i < min(from+count, keys); i += step {
			ops = append(ops, Op{Kind: kind, Field: values, Key: fmt.Sprintf("%04d", i)})
		}
		write(t, l, ops...)
	}
	check := func() {
		s := l.Snapshot()
		if root := s.tree(values).order; root != nil {
			checkOrder(t, root, true)
		}
		all := slices.SortedFunc(s.All(values), func(a, b []Slot) int { return strings.Compare(a[0].Key(), b[0].Key()) })
		if count, allHaveValues := s.Keys(values); count != len(all) || !allHaveValues {
			t.Fatalf("Keys returns %d and %t for %d values", count, allHaveValues, len(all))
		}
		key := fmt.Sprintf("%04d", random.IntN(keys))
		for _, r := range []Range{{}, {Prefix: key[:1+random.IntN(4)]}, {From: key}, {Prefix: key[:2], From: key}} {
			want := slices.DeleteFunc(slices.Clone(all), func(slots []Slot) bool { return !r.Contains(slots[0].Key()) })
			if got := slices.Collect(s.Ascending(values, r)); !slices.EqualFunc(got, want, slices.Equal) {
				t.Fatalf("%+v has %d keys, want %d in their order", r, len(got), len(want))
			}
		}
	}
	writeRun(l, Set, 0, keys, 1)
	writeRun(other, Set, 0, keys, 3)
	if err := l.Load(other.Everything()); err != nil {
		t.Fatal(err)
	}
	for round := range testenv.Size(20, 100) {
		check()
		kind := Remove
		if round%4 == 0 {
			kind = Set
		}
		writeRun(l, kind, random.IntN(keys), 1<<random.IntN(13), 1+random.IntN(2))
	}
	for from := 0; from < keys; from += keys / 10 {
		writeRun(l, Remove, from+1, keys/10-1, 1)
		check()
	}
	writeRun(l, Remove, 0, keys, 1)
	check()
}

package keyindex

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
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
	if a, b := copies[0], copies[1]; a.Digest() != b.Digest() || a.Bytes != b.Bytes || a.Len() != b.Len() || a.Len() == 50 {
		t.Errorf("the copies have %d and %d keys, with the digests %x and %x", a.Len(), b.Len(), a.Digest(), b.Digest())
	}
}

func TestLogKeepsUnconfirmedChangesOnly(t *testing.T) {
	var e Index
	for i := range uint64(10_000) {
		e.Set(Entry{Key: "busy", Version: Version{1, i + 1}, Sum: 2})
		e.Compact(max(e.Changes, 10) - 10)
	}
	if len(e.log.records) > 200 || len(slices.Collect(e.After(e.Changes-10))) != 10 {
		t.Errorf("the log has %d changes, and %d of the last 10", len(e.log.records), len(slices.Collect(e.After(e.Changes-10))))
	}
}

func TestIndexEqualsAPlainMap(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(1), 0))
	var index Index
	model := map[string]Entry{}
	for i := range uint64(30_000) {
		key := fmt.Sprint(random.IntN(700))[1:] // also the empty key
		switch random.IntN(20) {
		case 0, 1, 2:
			index.Remove(key)
			delete(model, key)
		case 3:
			index.Compact(index.Changes - min(index.Changes, 50))
		case 4:
			index.Forget(i / 10 * 9)
			index.Digest()
			maps.DeleteFunc(model, func(_ string, e Entry) bool { return e.IsDeleted() && e.Time <= i/10*9 })
		default:
			e := Entry{Key: key, Version: Version{1, i + 1}, Sum: random.Uint64N(4), Size: int(i), Expires: i, Commit: i/7 + 1, Saved: []byte(key)}
			e.Change = index.Set(e)
			model[key] = e
		}
		if i%100 == 0 {
			expectEntries(t, &index, model, key)
		}
	}
}

func expectEntries(t *testing.T, index *Index, model map[string]Entry, from string) {
	t.Helper()
	var fresh Index
	for key, want := range model {
		fresh.Set(want)
		if got := index.Get(key); !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v, want %+v", got, want)
		}
	}
	totals := func(e *Index) string {
		return fmt.Sprint(e.Len(), e.Bytes, e.Tombstones, e.Unreadable, e.Digest(), e.Buckets())
	}
	if got, want := totals(index), totals(&fresh); got != want {
		t.Fatalf("the totals are %s, want %s", got, want)
	}
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(model)), func(key string) bool { return key < from })
	if got, want := index.LeastKeys(from, 5), keys[:min(len(keys), 5)]; !slices.Equal(got, want) {
		t.Fatalf("the least keys from %q are %q, want %q", from, got, want)
	}
}

func TestOnlyRecentChangesKeepTheirDataAndCommit(t *testing.T) {
	var e Index
	for i, key := range []string{"a", "b", "c"} {
		e.Set(Entry{Key: key, Commit: uint64(10 + i), Saved: []byte(key)})
	}
	e.ReleaseSaved(0, 2)
	e.ReleaseCommits(10)
	got := ""
	for entry := range e.All() {
		got += fmt.Sprintf("%d%s ", entry.Commit, entry.Saved)
	}
	if want := "0 11 12c "; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOverwritingKeepsTheOrderAndTheArrays(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(1), 0))
	keys := make([]string, 500)
	for i := range keys {
		keys[i] = fmt.Sprintf("%03d%s", i, strings.Repeat("-", i%7))
	}
	var e Index
	overwrite := func() {
		for _, i := range random.Perm(len(keys)) {
			e.Compact(e.Set(Entry{Key: keys[i], Size: i}))
		}
	}
	overwrite()
	e.LeastKeys("", 1)
	overwrite()
	for range 10 {
		first := &e.log.records[0]
		overwrite()
		if first != &e.log.records[0] {
			t.Fatal("the log has moved to a new array")
		}
		if got := e.LeastKeys("", len(keys)+1); !slices.Equal(got, keys) {
			t.Fatalf("the keys are %q", got)
		}
		for i, key := range keys {
			if got := e.Get(key).Size; got != i {
				t.Fatalf("the key %q has the size %d", key, got)
			}
		}
	}
}

func TestKeyTakesLessThan100BytesUntilItIsForgotten(t *testing.T) {
	const keys = 50_000
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	var e Index
	before := heap()
	for i := range 3 * keys {
		e.Compact(e.Set(Entry{Key: fmt.Sprintf("%016d", i%keys), Version: Version{1, 2}}))
	}
	full := heap() - before
	e.Forget(2)
	if empty := heap() - before; full > 100*keys || empty > keys {
		t.Errorf("a key takes %d bytes, and %d when it is forgotten", full/keys, empty/keys)
	}
	runtime.KeepAlive(&e)
}

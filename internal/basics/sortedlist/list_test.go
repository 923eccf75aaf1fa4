package sortedlist

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

// item is an element. An item with the value 0 does not belong to a list.
type item struct {
	id    string
	value int
}

func (i item) ID() string           { return i.id }
func (i item) Equal(o item) bool    { return i == o }
func (i item) belongs() bool        { return i.value != 0 }
func itemOf(number, value int) item { return item{fmt.Sprintf("%05d", number), value} }

func TestListEqualsAMap(t *testing.T) {
	testenv.Slow(t)
	property.Check(t, func(t *rapid.T) {
		var l List[item]
		earlier := []List[item]{l}
		want := map[string]item{}
		for range rapid.IntRange(1, 12).Draw(t, "steps") {
			first, count := rapid.IntRange(0, 600).Draw(t, "first"), rapid.IntRange(1, 400).Draw(t, "count")
			value, stride := rapid.IntRange(0, 2).Draw(t, "value"), rapid.IntRange(1, 50).Draw(t, "stride")
			var changed []item
			for i := first; i < first+count; i += stride {
				e := itemOf(i, value)
				changed = append(changed, e)
				if want[e.id] = e; value == 0 {
					delete(want, e.id)
				}
			}
			before, copied := l, slices.Collect(l.All())
			l = l.With(changed, item.belongs)
			if !slices.Equal(slices.Collect(before.All()), copied) {
				t.Fatal("the previous list has changed")
			}
			checkList(t, &l, want)
			for _, other := range earlier {
				checkChanged(t, &l, &other)
				checkChanged(t, &other, &l)
			}
			earlier = append(earlier, l)
		}
	})
}

func checkList(t *rapid.T, l *List[item], want map[string]item) {
	elements := slices.Collect(l.All())
	ids := slices.Sorted(maps.Keys(want))
	if l.Len() != len(want) || !slices.EqualFunc(elements, ids, func(e item, id string) bool { return e == want[id] }) {
		t.Fatalf("the list of length %d is %v, want %v", l.Len(), elements, want)
	}
	for i := range 1000 {
		e := itemOf(i, 0)
		found, ok := l.Find(e.id)
		if expected, isKnown := want[e.id]; ok != isKnown || found != expected {
			t.Fatalf("%s: found %v, want %v", e.id, found, expected)
		}
	}
	for _, chunk := range l.chunks {
		if len(chunk) == 0 || len(chunk) > maxChunk {
			t.Fatalf("a chunk has %d elements", len(chunk))
		}
	}
	again := New(elements)
	if !again.Equal(l) || !l.Equal(&again) {
		t.Fatal("the list differs from a list with other chunks")
	}
}

// tenThousand returns a list of 10,000 elements.
func tenThousand() List[item] {
	var elements []item
	for i := range 10_000 {
		elements = append(elements, itemOf(i, 1))
	}
	return New(elements)
}

func TestListSharesUnchangedChunksWithThePreviousOne(t *testing.T) {
	before := tenThousand()
	after := before.With([]item{itemOf(5000, 2)}, item.belongs)
	shared := 0
	for i, chunk := range after.chunks {
		if &chunk[0] == &before.chunks[i][0] {
			shared++
		}
	}
	if n := len(before.chunks); n > 10_000/splitChunk+1 || shared != n-1 || len(after.chunks) != n {
		t.Errorf("%d of %d chunks are shared; the previous list has %d", shared, len(after.chunks), n)
	}
	if e, _ := after.Find("05000"); e.value != 2 || before.Equal(&after) {
		t.Errorf("the changed element is %v", e)
	}
}

func TestSmallChunksAreJoined(t *testing.T) {
	l := tenThousand()
	for i := range 10_000 {
		if i%100 != 0 {
			l = l.With([]item{itemOf(i, 0)}, item.belongs)
		}
	}
	if l.Len() != 100 || len(l.chunks) > 2*100/minChunk+1 {
		t.Errorf("%d elements in %d chunks", l.Len(), len(l.chunks))
	}
}

func checkChanged(t *rapid.T, l, other *List[item]) {
	differences := map[string]int{}
	for e := range l.All() {
		differences[e.id] += e.value
	}
	for e := range other.All() {
		differences[e.id] -= e.value
	}
	maps.DeleteFunc(differences, func(_ string, difference int) bool { return difference == 0 })
	if got, want := l.AppendChanged(nil, other), slices.Sorted(maps.Keys(differences)); !slices.Equal(got, want) {
		t.Fatalf("changed are %v, want %v", got, want)
	}
}

// counted is an element that counts how often it is compared.
type counted struct {
	item
	comparisons *int
}

func (c counted) Equal(o counted) bool { *c.comparisons++; return c == o }

func TestChangesAreFoundWithoutComparingSharedChunks(t *testing.T) {
	comparisons := 0
	var all []counted
	for i := range 10000 {
		all = append(all, counted{itemOf(2*i, 1), &comparisons})
	}
	before := New(all)
	for _, change := range []item{itemOf(0, 2), itemOf(9000, 0), itemOf(9001, 1), itemOf(30000, 1)} {
		after := before.With([]counted{{change, &comparisons}}, counted.belongs)
		comparisons = 0
		if ids := after.AppendChanged(nil, &before); !slices.Equal(ids, []string{change.id}) || comparisons > maxChunk {
			t.Errorf("%d comparisons find %v after the change %v", comparisons, ids, change)
		}
	}
}

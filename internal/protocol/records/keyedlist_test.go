package records

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

func TestKeyedListEqualsAMap(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		var list KeyedList[int]
		want := map[uint64]int{}
		for value := range rapid.IntRange(0, 200).Draw(t, "steps") {
			key := rapid.Uint64Range(1, 20).Draw(t, "key")
			if rapid.Bool().Draw(t, "remove") {
				list.Remove(key)
				delete(want, key)
			} else {
				*list.Put(key, 0) = value
				want[key] = value
			}
			if list.Len() != len(want) || len(list.places) != len(want) || len(list.keys) != len(want) {
				t.Fatalf("%d values, want %d", list.Len(), len(want))
			}
			for key, value := range want {
				if got := list.Find(key); got == nil || *got != value || list.At(list.places[key]) != got {
					t.Fatalf("key %d: %v, want %d", key, got, value)
				}
			}
			if got := list.Find(99); got != nil {
				t.Fatalf("unknown key: %d", *got)
			}
		}
	})
}

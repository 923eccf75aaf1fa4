package state

import (
	"math"
	"testing"
)

// A peer chooses the offset. With 32 bits, a large one is a negative int.
func TestOffsetBeyondTheValueStartsAtItsBeginning(t *testing.T) {
	for _, offset := range []uint32{5000, math.MaxInt32, math.MaxInt32 + 1, math.MaxUint32} {
		whole, partial := NewStore(Config{}), NewStore(Config{})
		whole.Apply(&Delta{To: 1, Changes: []Change{{Slot: Slot{Type: 1, Field: 1}, Version: 1, Value: make([]byte, 5000)}}}, nil)
		cursor := whole.Begin(Request{PartVersion: 1, PartOffset: offset})
		var d Delta
		if !whole.Fill(&cursor, 1000, 1000, &d) || len(d.Changes) != 1 || d.Changes[0].Offset != 0 {
			t.Fatalf("the answer to the offset %d is %+v", offset, d)
		}
		partial.Apply(&d, nil)
		if partial.Reached(Position{Version: 1, Offset: offset}) {
			t.Errorf("the first chunk has reached the offset %d", offset)
		}
	}
}

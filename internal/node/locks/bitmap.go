package locks

import (
	"iter"
	"math/bits"
	"slices"
)

// Bitmap is a set of slots. Slot i is bit i%8 of byte i/8, and missing bytes are 0.
type Bitmap []byte

// NewBitmap returns an empty set with room for some slots.
func NewBitmap(slots int) Bitmap { return make(Bitmap, (slots+7)/8) }

// Has reports whether a slot is in the set.
func (b Bitmap) Has(slot int) bool { return slot/8 < len(b) && b[slot/8]>>(slot%8)&1 != 0 }

// Add adds a slot for which there is room.
func (b Bitmap) Add(slot int) { b[slot/8] |= 1 << (slot % 8) }

// Remove removes a slot for which there is room.
func (b Bitmap) Remove(slot int) { b[slot/8] &^= 1 << (slot % 8) }

// Set adds a slot for which there is room if isIn is true, and otherwise removes it.
func (b Bitmap) Set(slot int, isIn bool) {
	if isIn {
		b.Add(slot)
	} else {
		b.Remove(slot)
	}
}

// Union adds the slots of another set, as far as there is room.
func (b Bitmap) Union(other Bitmap) {
	for at := range min(len(b), len(other)) {
		b[at] |= other[at]
	}
}

// Count returns the number of slots in the set.
func (b Bitmap) Count() (count int) {
	for _, part := range b {
		count += bits.OnesCount8(part)
	}
	return count
}

// IsEmpty reports whether the set has no slot.
func (b Bitmap) IsEmpty() bool {
	return !slices.ContainsFunc(b, func(part byte) bool { return part != 0 })
}

// All returns the slots in ascending order.
func (b Bitmap) All() iter.Seq[int] {
	return func(yield func(int) bool) {
		for at, rest := range b {
			for ; rest != 0; rest &= rest - 1 {
				if !yield(8*at + bits.TrailingZeros8(rest)) {
					return
				}
			}
		}
	}
}

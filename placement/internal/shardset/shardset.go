package shardset

import (
	"encoding/binary"
	"iter"
	"math/bits"
)

// Set is a set of shard numbers. Shard i is bit i%64 of word i/64. Callers combine sets word by word with the bit
// operators, and visit the result with InWord, so a pass over a million shards stays cheap.
type Set []uint64

// New returns an empty set for a placement with the given number of shards.
func New(shards int) Set { return make(Set, (shards+63)/64) }

// Has reports whether shard is in the set.
func (b Set) Has(shard int) bool { return b[shard/64]>>(shard%64)&1 == 1 }

// Add puts shard into the set.
func (b Set) Add(shard int) { b[shard/64] |= 1 << (shard % 64) }

// Remove takes shard out of the set.
func (b Set) Remove(shard int) { b[shard/64] &^= 1 << (shard % 64) }

// InWord iterates over the shards whose bits are set in word, which has the index at in a Set.
func InWord(at int, word uint64) iter.Seq[int] {
	return func(yield func(int) bool) {
		for ; word != 0; word &= word - 1 {
			if !yield(64*at + bits.TrailingZeros64(word)) {
				return
			}
		}
	}
}

// Encode returns the form that members publish, in which shard i is bit i%8 of byte i/8.
func (b Set) Encode(shards int) []byte {
	encoded := make([]byte, 0, 8*len(b))
	for _, word := range b {
		encoded = binary.LittleEndian.AppendUint64(encoded, word)
	}
	return encoded[:(shards+7)/8]
}

// Count returns the number of shards in the set.
func (b Set) Count() (count int) {
	for _, word := range b {
		count += bits.OnesCount64(word)
	}
	return count
}

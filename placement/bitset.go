package placement

import (
	"encoding/binary"
	"iter"
	"math/bits"
)

// bitset is a set of shards.
type bitset []uint64

func newBitset(shards int) bitset { return make(bitset, (shards+63)/64) }

func fullBitset(shards int) bitset {
	b := newBitset(shards)
	for shard := range shards {
		b.add(shard)
	}
	return b
}

func (b bitset) has(shard int) bool { return b[shard/64]>>(shard%64)&1 == 1 }

func (b bitset) add(shard int) { b[shard/64] |= 1 << (shard % 64) }

func (b bitset) remove(shard int) { b[shard/64] &^= 1 << (shard % 64) }

// shardsIn iterates over the shards of a word of a bitset.
func shardsIn(at int, word uint64) iter.Seq[int] {
	return func(yield func(int) bool) {
		for ; word != 0; word &= word - 1 {
			if !yield(64*at + bits.TrailingZeros64(word)) {
				return
			}
		}
	}
}

// encode returns the set in the form of a ReadySet.
func (b bitset) encode(shards int) []byte {
	encoded := make([]byte, 0, 8*len(b))
	for _, word := range b {
		encoded = binary.LittleEndian.AppendUint64(encoded, word)
	}
	return encoded[:readySize(shards)]
}

// wordOf returns a word of an encoded set, which may be too short for it.
func wordOf(encoded []byte, at int) uint64 {
	var word [8]byte
	copy(word[:], encoded[min(8*at, len(encoded)):])
	return binary.LittleEndian.Uint64(word[:])
}

// count returns the number of shards in the set.
func (b bitset) count() (count int) {
	for _, word := range b {
		count += bits.OnesCount64(word)
	}
	return count
}

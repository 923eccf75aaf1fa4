package placement

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/hearsay-gossip/hearsay/wire"
)

// This file has the hash functions of the placement algorithm: from a key to its shard, and from a member and a shard to
// a pseudorandom distance. assign.go gives each shard to the nearest members that have capacity.
// placement/testdata/README.md specifies both.

// ruleVersion is the version of the rule that computes the owners: this file and assign.go.
// It is part of the epoch. Any change of a result requires a new version.
const ruleVersion = 1

// mix is the finalizer of SplitMix64 (Steele, Lea, Flood, OOPSLA 2014).
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// ShardOf returns the shard of a key, from 0 to shards-1.
//
// The hash reads the key in words of 8 bytes, little endian. Zeros complete the last word.
func ShardOf(key []byte, shards int) int {
	hash := uint64(len(key))
	for ; len(key) >= 8; key = key[8:] {
		hash = mix(hash ^ binary.LittleEndian.Uint64(key))
	}
	var last uint64 // the remaining bytes in little-endian order. Loads that overlap are faster than a loop.
	if n := uint(len(key)); n >= 4 {
		last = uint64(binary.LittleEndian.Uint32(key)) | uint64(binary.LittleEndian.Uint32(key[n-4:]))<<(8*(n-4))
	} else if n > 0 {
		last = uint64(key[0]) | uint64(key[n/2])<<(8*(n/2)) | uint64(key[n-1])<<(8*(n-1))
	}
	return int(mix(hash^last) >> 32 * uint64(shards) >> 32)
}

// ranking is a pseudorandom permutation of all shards, which differs for each member. A shard's position in it is its
// rank.
//
// The shard with rank r of n has the distance -log2(1 - r/n)/weight from the member. Such distances are distributed as in
// weighted rendezvous hashing: a member is nearest to a shard with a probability in proportion to its weight. But each
// member has every rank exactly once, which evens out the load. A distance does not depend on the other members, so few
// shards move when members change.
type ranking struct {
	// key is the hash of the member's ID, and seeds the permutation.
	key uint64
	// scale is inversely proportional to the weight.
	scale uint64
	// rankBits is the number of bits of a rank. There can be more ranks than shards.
	rankBits uint
	// rounds are the steps of the permutation.
	rounds [3]round
}

// round is one invertible step of the permutation: an XOR, a multiplication and an xorshift.
type round struct {
	// key is the operand of the XOR.
	key uint64
	// factor is the multiplier. It is odd, and so has an inverse.
	factor uint64
	// inverse is the inverse of factor, modulo 2⁶⁴.
	inverse uint64
}

func newRanking(m Member, shards int) ranking {
	p := ranking{key: wire.Key(m.ID), scale: math.MaxUint32 / uint64(m.Weight), rankBits: uint(bits.Len(uint(shards - 1)))}
	for i := range p.rounds {
		key := mix(p.key + uint64(i))
		r := round{key, key>>32 | 1, 1}
		for r.factor*r.inverse != 1 { // Newton's method doubles the number of correct bits
			r.inverse *= 2 - r.factor*r.inverse
		}
		p.rounds[i] = r
	}
	return p
}

func (p *ranking) ranks() int { return 1 << p.rankBits }

// shard returns the shard that has rank. The number of ranks is a power of 2, so the caller must skip results beyond the
// last shard.
func (p *ranking) shard(rank int) int {
	x := uint64(rank)
	mask := uint64(1)<<p.rankBits - 1
	for i := range p.rounds {
		x = (x ^ p.rounds[i].key) * p.rounds[i].factor & mask
		x ^= x >> (p.rankBits/2 + 1)
	}
	return int(x)
}

// rank returns the rank of a shard. It is the reverse of shard.
func (p *ranking) rank(shard int) int {
	x := uint64(shard)
	mask := uint64(1)<<p.rankBits - 1
	for i := len(p.rounds) - 1; i >= 0; i-- {
		x ^= x >> (p.rankBits/2 + 1)
		x = (x*p.rounds[i].inverse ^ p.rounds[i].key) & mask
	}
	return int(x)
}

// logBits is the number of binary places of negativeLog.
const logBits = 26

// negativeLog returns -log2(x/2⁶⁴). Between powers of 2 it is a straight line (Mitchell
// 1962). Without floating point, all machines have equal results.
func negativeLog(x uint64) uint64 {
	zeros := bits.LeadingZeros64(x)
	fraction := x << (zeros + 1) >> (64 - logBits)
	return uint64(zeros+1)<<logBits - fraction
}

// distance returns the distance to the shard that has rank. The bits of the key fill the fraction below the rank, so
// equal ranks of different members rarely tie.
func (p *ranking) distance(rank int) uint64 {
	return negativeLog(^(uint64(rank)<<(64-p.rankBits) | p.key>>p.rankBits)) * p.scale
}

// capacity returns how many replicas the member may own, if members with the total weight groupWeight share copies
// replicas. That is 5% more than its share by weight, and at least 1.
//
// The share has 16 binary places, and is rounded up for some members and down for others, by the bits of their keys.
// Otherwise a single leave could change the capacity of all members at once, and move many shards.
func (p *ranking) capacity(copies, weight, groupWeight int) int {
	limit := int64(copies+copies/20) * int64(weight) << 16 / int64(groupWeight)
	return max(1, int((limit+int64(p.key&0xffff))>>16))
}

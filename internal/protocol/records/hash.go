package records

import "math/bits"

// The hash functions are part of the protocol. All nodes of a cluster must compute the same
// values, on every architecture and in every release.
//
// They belong to the multiply-and-fold family, like wyhash: they multiply 64-bit words and
// xor the halves of the 128-bit product. They protect against accidental collisions, not
// against attackers. Only authenticated members can write records.

// Constants from wyhash. Each has 32 bits set, and no two are similar.
const (
	hashK0 = 0xa0761d6478bd642f
	hashK1 = 0xe7037ed1a0b428db
	hashK2 = 0x8ebc6af09c88c6e3
	hashK3 = 0x589965cc75374cc3
)

func fold(a, b uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	return hi ^ lo
}

// hashWords mixes two numbers into h.
func hashWords(h, a, b uint64) uint64 {
	return fold(fold(a^hashK2, b^h)^hashK3, h^hashK0)
}

// hashBytes mixes bytes and their count into h. The count makes "a", "bc" different from
// "ab", "c".
func hashBytes[B ~string | ~[]byte](h uint64, b B) uint64 {
	size := uint64(len(b))
	h ^= hashK0
	for len(b) > 16 {
		h = fold(load64(b)^hashK1, load64(b[8:])^h)
		b = b[16:]
	}
	var first, second uint64
	if len(b) >= 8 {
		first, second = load64(b), loadShort(b[8:])
	} else {
		first = loadShort(b)
	}
	return fold(hashK1^size, fold(first^hashK1, second^h))
}

// load64 reads 8 bytes in little-endian order. The compiler turns it into one load.
func load64[B ~string | ~[]byte](b B) uint64 {
	_ = b[7]
	return uint64(b[0]) | uint64(b[1])<<8 | uint64(b[2])<<16 | uint64(b[3])<<24 |
		uint64(b[4])<<32 | uint64(b[5])<<40 | uint64(b[6])<<48 | uint64(b[7])<<56
}

// loadShort reads up to 8 bytes in little-endian order and fills the rest with zeros.
func loadShort[B ~string | ~[]byte](b B) uint64 {
	if len(b) == 8 {
		return load64(b)
	}
	var v uint64
	for i := 0; i < len(b); i++ {
		v |= uint64(b[i]) << (8 * i)
	}
	return v
}

// clusterSeed returns the seed of all hashes of a cluster. It depends on the cluster's name
// and not on a key, because keys rotate.
func clusterSeed(cluster string) uint64 { return hashBytes(hashK3, cluster) }

// viewHash returns the hash of the parts of a live member that views show.
func viewHash(seed uint64, id string, g Generation, owner []byte) uint64 {
	return hashBytes(hashWords(hashBytes(seed, id), uint64(g), 0), owner)
}

// recordFingerprint returns the hash of everything about a live member that must be equal
// in all tables: its view hash, incarnation and owner version, and the contiguous version and
// hash of its state.
//
// The last two are not part of the record. They are included so that two nodes differ if
// only one holds the member's complete state, or if the contents differ. The verdict is not
// included: that of a live member is always None.
func recordFingerprint(view uint64, i Incarnation, version uint32, contiguous, state uint64) uint64 {
	return hashWords(hashWords(view, uint64(i)<<32|uint64(version), contiguous), state, 0)
}

// RendezvousRank returns the rank of a node for a subject (rendezvous hashing). The members
// with the smallest ranks confirm a suspicion, and the accusers with the smallest ranks are
// stored. All nodes compute the same ranks without communication.
func RendezvousRank(node, subject uint64, g Generation) uint64 {
	return hashWords(hashWords(hashK1, node, subject), uint64(g), 0)
}

// RingPosition returns the position of a node's key on a ring. The first ring is that of the successors.
func RingPosition(ring int, key uint64) uint64 {
	if ring == 0 {
		return key
	}
	return RendezvousRank(key, uint64(ring), 0)
}

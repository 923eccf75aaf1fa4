package membership

import (
	"crypto/sha256"
	"encoding/binary"
	"math/rand/v2"
)

// randomness supplies a node's random numbers. All derive from Config.Seed, so that a run can be replayed. Each purpose has
// its own stream, so that an extra draw for one purpose does not change the others.
type randomness struct {
	probeOrder *rand.Rand
	// peers selects random members to send to.
	peers *rand.Rand
	// jitter spreads periodic work over time.
	jitter *rand.Rand
	// secretSource makes values that others must not guess: sequence numbers, nonces
	// and salts.
	secretSource *rand.Rand
	// index seeds the table's indexes.
	index uint64
	// secret is the key of the tokens by which senders prove their address (core_addressproof.go).
	secret [sha256.Size]byte
}

// newRandomness derives the streams from the seed and the node ID. Nodes with the same
// seed therefore still differ.
func newRandomness(seed [2]uint64, id string) randomness {
	derive := func(purpose string) [sha256.Size]byte {
		material := binary.LittleEndian.AppendUint64(nil, seed[0])
		material = binary.LittleEndian.AppendUint64(material, seed[1])
		material = append(material, purpose...)
		material = append(material, 0)
		return sha256.Sum256(append(material, id...))
	}
	stream := func(purpose string) *rand.Rand {
		key := derive(purpose)
		return rand.New(rand.NewPCG(binary.LittleEndian.Uint64(key[:]), binary.LittleEndian.Uint64(key[8:])))
	}
	index := derive("index")
	return randomness{
		index:        binary.LittleEndian.Uint64(index[:]),
		probeOrder:   stream("ring"),
		peers:        stream("peers"),
		jitter:       stream("jitter"),
		secretSource: rand.New(rand.NewChaCha8(derive("guard"))),
		secret:       derive("secret"),
	}
}

// sequence returns a number that is hard to guess and not 0.
func (r *randomness) sequence() uint32 {
	for {
		if n := r.secretSource.Uint32(); n != 0 {
			return n
		}
	}
}

// salt returns an odd number that is hard to guess.
func (r *randomness) salt() uint64 { return r.secretSource.Uint64() | 1 }

package state

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/hearsay-gossip/hearsay/wire"
)

// Hash returns the hash of all contents and tombstones with their versions. Equal stores
// have equal hashes. It is the sum, modulo 2⁶⁴, of a hash for each slot, so a change costs
// the same in a store of any size.
func (s *Store) Hash() uint64 { return s.hash }

// hash returns the first 8 bytes of a SHA-256 over all fields. With a weaker function, an
// attacker could choose another value with the same hash.
func (c *Change) hash() uint64 {
	value := sha256.Sum256(c.Value)
	var buffer [192]byte
	b := append(buffer[:0], value[:]...)
	b = binary.LittleEndian.AppendUint64(b, c.Version)
	for _, n := range [...]uint32{c.Type, c.Field, uint32(c.Priority), c.DropAfter} {
		b = binary.LittleEndian.AppendUint32(b, n)
	}
	b = wire.AppendBool(b, c.Deleted)
	sum := sha256.Sum256(append(b, c.Key...))
	return binary.LittleEndian.Uint64(sum[:])
}

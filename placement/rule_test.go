package placement

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestShardOfPadsKeysOfAllLengthsWithZeros(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(1), 0))
	for i := range 2500 {
		length := i % 25
		padded := make([]byte, length/8*8+8)
		key := padded[:length]
		for at := range key {
			key[at] = byte(random.Uint32())
		}
		hash := uint64(length)
		for rest := padded; len(rest) > 0; rest = rest[8:] {
			hash = mix(hash ^ binary.LittleEndian.Uint64(rest))
		}
		if shard, want := ShardOf(key, maxShards), int(hash>>32*maxShards>>32); shard != want {
			t.Fatalf("the key %x is in shard %d, want %d", key, shard, want)
		}
	}
}

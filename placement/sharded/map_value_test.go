package sharded

import (
	"testing"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

func TestExpiryOfValueAgreesWithDecoding(t *testing.T) {
	for _, size := range []int{0, 1, 200} {
		saved := encodeValue(shardedv1.MapValue{Message: make([]byte, size), Expires: 1 << 50})
		for end := range len(saved) + 1 {
			want, _ := decodeValue(saved[:end])
			if got := expiryOfValue(saved[:end]); got != want.Expires {
				t.Errorf("%x expires at %d, want %d", saved[:end], got, want.Expires)
			}
		}
	}
}

package wiretest

import (
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/hearsay-gossip/hearsay/wire"
)

// Source generates random messages for other tests.
type Source[T any, M Message[T]] struct {
	tb testing.TB
	// Rand is the random source of the messages. NewSource logs its seed.
	Rand *rand.Rand
}

// NewSource returns a source of random messages of type T.
func NewSource[T any, M Message[T]](tb testing.TB) *Source[T, M] {
	tb.Helper()
	return &Source[T, M]{tb: tb, Rand: newRand(tb)}
}

// Next returns a message with random fields. It has no unknown fields.
func (s *Source[T, M]) Next() *T {
	s.tb.Helper()
	d := Descriptor[T, M](s.tb)
	random := dynamicpb.NewMessage(d)
	fill(s.Rand, random, 2)
	clearUnknown(random)
	m := M(new(T))
	if err := m.UnmarshalLimits(encode(s.tb, random), wire.Unlimited); err != nil {
		s.tb.Fatalf("cannot decode a random message: %v", err)
	}
	return (*T)(m)
}

package decoding

import (
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay/wire"
)

const (
	// MaxMemory is the memory for a dense request or response, and for all dense values of a member in one type of state.
	MaxMemory = 32 << 20
	// MaxDepth is the largest number of nested messages, as in protobuf-go.
	MaxDepth = 10_000
)

// Message is a pointer to a message of an application.
type Message interface {
	// Unmarshal replaces the message.
	Unmarshal(b []byte) error
	// ProtoDescriptor returns the schema, and the full name of the message.
	ProtoDescriptor() (set, name string)
}

// generated is the decoder that only a message of hearsay's generator has.
type generated interface {
	MergeWithin(b []byte, budget *wire.Budget) error
}

// The errors name the limit. They match wire.ErrLimit.
var (
	errMemory = fmt.Errorf("%w: it needs more than %d MiB of memory; split it, or use fewer elements", wire.ErrLimit, MaxMemory>>20)
	errDepth  = fmt.Errorf("%w: it has more than %d nested messages; use a list", wire.ErrLimit, MaxDepth)
	errItems  = fmt.Errorf("%w: a field has more elements than its option max_items; use fewer, or raise the option", wire.ErrLimit)
)

// Unmarshal decodes b into an empty message. It begins with the message's own Unmarshal, which is the only decoder of one that
// was written by hand, and leaves a generated one empty after an error.
func Unmarshal(message Message, b []byte) error {
	err := message.Unmarshal(b)
	if errors.Is(err, wire.ErrLimit) {
		_, err = Merge(message, b)
	}
	return err
}

// Merge merges b into a generated message, and returns the memory that the decoder has charged. After an error the
// message is undefined. A message that is not generated has limits of its own, and the error is wire.ErrLimit.
func Merge(message any, b []byte) (memory int, err error) {
	m, ok := message.(generated)
	if !ok {
		return 0, wire.ErrLimit
	}
	budget := wire.Limits{Memory: MaxMemory, Depth: MaxDepth}.Budget(len(b))
	if !budget.Exceeded() {
		err = m.MergeWithin(b, &budget)
	}
	switch {
	case budget.Memory() < 0:
		return 0, errMemory
	case budget.Exceeded():
		return 0, errDepth
	case err == wire.ErrLimit:
		return 0, errItems
	}
	return MaxMemory - budget.Memory(), err
}

package decoding

import (
	"github.com/hearsay-gossip/hearsay/wire"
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

// Merge merges b into a generated message under the default limits, and returns the memory that the decoder has charged. After an
// error the message is undefined. A message that is not generated has limits of its own, and the error is wire.ErrLimit.
func Merge(message any, b []byte) (memory int, err error) {
	m, ok := message.(generated)
	if !ok {
		return 0, wire.ErrLimit
	}
	return within(m.MergeWithin, b, new(wire.Budget))
}

// within runs a decoder under the default limits. It overwrites budget.
func within(decode func([]byte, *wire.Budget) error, b []byte, budget *wire.Budget) (memory int, err error) {
	limits := wire.DefaultLimits(len(b))
	*budget = limits.Budget(len(b))
	if err := decode(b, budget); err != nil {
		return 0, limits.Explain(err, len(b), budget)
	}
	return limits.Memory - budget.Memory(), nil
}

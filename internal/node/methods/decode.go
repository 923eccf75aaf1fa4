package methods

import (
	"context"
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/data/decoding"
	"github.com/hearsay-gossip/hearsay/wire"
)

// smallRequestBytes is the size up to which a request that is not dense needs no budget. The number of handlers limits those.
const smallRequestBytes = 1 << 10

// Generated is a message of hearsay's generator. It keeps no bytes that it has decoded.
type Generated interface {
	// Size returns the length of the encoding.
	Size() int
	// MergeWithin decodes, and charges a budget.
	MergeWithin(b []byte, budget *wire.Budget) error
}

// Undecodable returns the error of a handler for that of a decoder, which may be nil.
func Undecodable(err error) error {
	if err != nil {
		return fmt.Errorf("the member cannot decode the request: %w", err)
	}
	return nil
}

// DecodeRequest decodes the request of the handler that has a context, when its node has the memory. It reserves the most that the
// decoder can take, and then keeps what that has taken. empty returns an empty message, and drops the one before it.
func DecodeRequest(ctx context.Context, encoded []byte, empty func() Generated) error {
	h := handlingOf(ctx)
	limits := wire.TightLimits(len(encoded))
	isLarge := len(encoded) > smallRequestBytes
	if isLarge {
		if err := h.reserve(ctx, limits.Memory); err != nil {
			return err
		}
	}
	left := limits.Budget(len(encoded))
	if err := empty().MergeWithin(encoded, &left); !errors.Is(err, wire.ErrLimit) {
		if isLarge {
			h.keep(limits.Memory - left.Memory())
		}
		return Undecodable(err)
	}
	dense := empty()
	h.keep(0)
	if err := h.reserve(ctx, wire.DefaultLimits(len(encoded)).Memory); err != nil {
		return err
	}
	memory, err := decoding.Merge(dense, encoded)
	h.keep(memory)
	return Undecodable(err)
}

// reserve and keep do nothing for a handler that a mock runs.
func (h *handling) reserve(ctx context.Context, bytes int) error {
	if h == nil {
		return nil
	}
	return h.pipeline.budget.reserve(ctx, h, bytes)
}

func (h *handling) keep(bytes int) {
	if h != nil {
		h.pipeline.budget.resize(h, bytes+bytes/4) // the decoder does not charge the spare capacity of lists
	}
}

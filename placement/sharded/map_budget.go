package sharded

import (
	"context"
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/node/methods"
)

// During a failover, all writes of a Map wait, and each keeps its encoded value. This file bounds that memory. A large write takes
// its size from budgets.writing before it is encoded, so one that waits for the budget has only the caller's own message.

// writingBytes is the capacity of budgets.writing.
const writingBytes = 32 << 20

// callWithinBudget is Map.call for a request of about a size, which encode returns. The wait for the budget counts towards
// Config.Timeout.
func (m *Map[T]) callWithinBudget(ctx context.Context, method, key string, size int, encode func() ([]byte, error)) ([]byte, error) {
	// A small write costs less than its goroutine, and should not wait behind large ones. One that is too large fails in encode.
	if size >= keyWeight && size <= maxMapValueBytes {
		var cancel context.CancelFunc
		ctx, cancel = m.s.node.WithTimeout(ctx, m.s.config.Timeout)
		defer cancel()
		if err := m.awaitBudget(ctx, method, size); err != nil {
			return nil, err
		}
		defer m.s.budgets.writing.Release(size)
	}
	request, err := encode()
	if err != nil {
		return nil, invalidInput(method, err)
	}
	return m.call(ctx, method, key, request)
}

// awaitBudget leaves a write half of its time. One that begins later would probably end with an unknown outcome.
func (m *Map[T]) awaitBudget(ctx context.Context, method string, size int) error {
	s := m.s
	limited, cancel := s.node.WithTimeout(ctx, s.timeLeft(ctx)/2)
	defer cancel()
	began := s.node.Now()
	err := s.budgets.writing.Acquire(limited, s.node, size)
	if err == nil {
		return nil
	}
	s.mapMeter.add(method, s.node.Now().Sub(began), err)
	return methods.NotCalled(method, fmt.Errorf("%d MiB of earlier writes are waiting on %s: write fewer at once, or try again: %w",
		writingBytes>>20, s.node.ID(), err))
}

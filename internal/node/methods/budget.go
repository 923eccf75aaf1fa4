package methods

import (
	"context"
	"fmt"
	"slices"
	"sync"
)

// maxDecodedBytes is the memory of decoded requests at which further ones wait.
const maxDecodedBytes = 64 << 20

// budget limits the memory of a node's decoded requests. Each method may always have one, so that one whose handlers hang blocks
// no other. Calls of the node itself and of hearsay's libraries count, but never wait.
type budget struct {
	mu       sync.Mutex
	used     int
	byMethod map[string]int
	// waiting has the oldest first. None of them has room.
	waiting []*claim
}

type claim struct {
	handling *handling
	bytes    int
	granted  chan struct{}
}

func (b *budget) hasRoom(h *handling) bool {
	return b.used < maxDecodedBytes || b.byMethod[h.Method] == 0 || h.isPrivate() || h.caller == h.pipeline.id
}

func (b *budget) set(h *handling, bytes int) {
	if b.byMethod == nil {
		b.byMethod = make(map[string]int)
	}
	b.used += bytes - h.memory
	b.byMethod[h.Method] += bytes - h.memory
	h.memory = bytes
}

// reserve waits for room, and gives memory to a handler that has none.
func (b *budget) reserve(ctx context.Context, h *handling, bytes int) error {
	b.mu.Lock()
	if b.hasRoom(h) {
		b.set(h, bytes)
		b.mu.Unlock()
		return nil
	}
	own := &claim{h, bytes, make(chan struct{})}
	b.waiting = append(b.waiting, own)
	b.mu.Unlock()
	defer b.withdraw(own)
	if err := h.pipeline.host.WaitSignal(ctx, own.granted); err != nil || ctx.Err() != nil {
		return fmt.Errorf("the handler has not begun, because other requests take the member's %d MiB for decoding", maxDecodedBytes>>20)
	}
	return nil
}

func (b *budget) withdraw(own *claim) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting = slices.DeleteFunc(b.waiting, func(c *claim) bool { return c == own })
}

// resize changes the memory of a handler that does not wait.
func (b *budget) resize(h *handling, bytes int) {
	if h.memory == bytes {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.set(h, bytes)
	b.waiting = slices.DeleteFunc(b.waiting, func(c *claim) bool {
		if !b.hasRoom(c.handling) {
			return false
		}
		b.set(c.handling, c.bytes)
		close(c.granted)
		return true
	})
}

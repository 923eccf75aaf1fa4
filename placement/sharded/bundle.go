package sharded

import (
	"context"
	"runtime"
	"sync"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// bundler lets the small messages of many shards share one call to a member with a BatchStore. They would wait for the same commit
// there anyway. A message is delayed only while others are in flight.
type bundler struct {
	mu sync.Mutex
	// open takes the next messages. It may be nil.
	open     *bundle
	inFlight int
}

type bundle struct {
	parts []shardedv1.Part
	// isDue is closed when it takes no more messages, and done when answer and err are set.
	isDue, done chan struct{}
	answer      *shardedv1.Piece
	err         error
}

const (
	// maxPartBytes and maxParts keep a bundle and its answer within one call.
	maxPartBytes = 4 << 10
	maxParts     = 48
	// With bundlesInFlight, the next bundle waits for an answer, but no longer than bundleDelay. So distance costs no round trip.
	bundlesInFlight = 2
	bundleDelay     = 2 * time.Millisecond
)

// fitsBundle reports whether a message only carries a few changes.
func fitsBundle(m *shardedv1.Sync) bool {
	return len(m.Entries) > 0 && m.Pull == 0 && m.Epoch == nil && m.Size() <= maxPartBytes
}

// sendInBundle sends a message, and returns the reply.
func (c *calls) sendInBundle(ctx context.Context, to *member, message []byte) ([]byte, error) {
	b, index := to.process.bundler.add(message)
	if index == 0 {
		c.s.node.Go(func() { c.sendBundle(to, b) })
	}
	if err := c.s.node.WaitSignal(ctx, b.done); err != nil {
		return nil, err
	}
	if b.err != nil {
		return nil, b.err
	}
	if index >= len(b.answer.Parts) || len(b.answer.Parts[index].Data) == 0 { // alone, it may wait, or gets its error
		return c.sendInPieces(ctx, to, message)
	}
	return b.answer.Parts[index].Data, nil
}

func (u *bundler) add(message []byte) (b *bundle, index int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.open == nil {
		u.open = &bundle{isDue: make(chan struct{}), done: make(chan struct{})}
	}
	b = u.open
	b.parts = append(b.parts, shardedv1.Part{Data: message})
	if len(b.parts) == maxParts {
		u.release()
	}
	return b, len(b.parts) - 1
}

// release makes the open bundle due. The caller holds mu.
func (u *bundler) release() {
	close(u.open.isDue)
	u.open = nil
	u.inFlight++
}

func (c *calls) sendBundle(to *member, b *bundle) {
	s, u := c.s, &to.process.bundler
	runtime.Gosched() // so that the shards that are ready to send can join
	u.mu.Lock()
	u.releaseIfRoom()
	if u.open == b {
		u.mu.Unlock()
		_ = s.pause(s.ctx, bundleDelay, b.isDue) // then the call fails, too
		u.mu.Lock()
	}
	if u.open == b {
		u.release()
	}
	u.mu.Unlock()

	b.answer, b.err = c.sendPiece(s.ctx, to, shardedv1.Piece{Parts: b.parts})
	close(b.done)
	u.mu.Lock()
	defer u.mu.Unlock()
	u.inFlight--
	u.releaseIfRoom()
}

// releaseIfRoom releases the open bundle, unless enough others are in flight. The caller holds mu.
func (u *bundler) releaseIfRoom() {
	if u.open != nil && u.inFlight < bundlesInFlight {
		u.release()
	}
}

// receiveBundle leaves the reply to a message empty if its shard is busy, or anything else is unusual.
func (c *calls) receiveBundle(ctx context.Context, parts []shardedv1.Part) ([]byte, error) {
	impatient, cancel := context.WithCancel(ctx)
	cancel()
	answer := shardedv1.Piece{Parts: make([]shardedv1.Part, min(len(parts), maxParts))}
	for i := range answer.Parts {
		if reply, err := c.s.apply(impatient, parts[i].Data); err == nil && len(reply) <= maxPartBytes {
			answer.Parts[i].Data = reply
		}
	}
	if err := c.s.disk.flush(ctx); err != nil {
		return nil, err
	}
	return answer.AppendTo(make([]byte, 0, answer.Size())), nil
}

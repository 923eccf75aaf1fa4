package sharded

import (
	"context"
	"runtime"
	"sync"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// bundler lets the small replication messages of many shards share one call, which costs more than such a message. A message
// is delayed only while other bundles are in flight. calls.sendSync uses one bundler for each receiving process.
type bundler struct {
	mu sync.Mutex
	// open takes the next messages. It is nil if no message waits.
	open *bundle
	// inFlight counts the bundles that are released, and have no response yet.
	inFlight int
}

// bundle is the messages of one call. It travels as a shardedv1.Piece, the envelope of all replication calls.
type bundle struct {
	parts []shardedv1.Part
	// isDue is closed when the bundle is released: it takes no more messages, and is to be sent.
	isDue chan struct{}
	// done is closed when the call has ended, and the fields below are set.
	done chan struct{}
	// response has the replies in the order of parts.
	response *shardedv1.Piece
	err      error
}

const (
	// maxPartBytes and maxParts keep a bundle and its response within one call.
	maxPartBytes = 4 << 10
	maxParts     = 48
	// bundlesInFlight is the number of bundles in flight from which the next one waits, and collects more messages.
	bundlesInFlight = 2
	// bundleDelay limits that wait, so that a distant member costs no extra round trip.
	bundleDelay = 2 * time.Millisecond
)

// takesBundles reports whether Store.Load changes only memory. The messages of a bundle are applied one after the other, so
// with any other Store a slow one could delay the rest.
func (s *Service) takesBundles() bool {
	_, isInMemory := s.store.(*memoryStore)
	return isInMemory || s.disk.isBatched()
}

// fitsBundle reports whether a message only carries a few changes.
func fitsBundle(m *shardedv1.Sync) bool {
	hasOnlyChanges := len(m.Entries) > 0 && m.Pull == 0 && m.Epoch == nil && !m.Prunes
	return hasOnlyChanges && m.Size() <= maxPartBytes
}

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
	if index >= len(b.response.Parts) || len(b.response.Parts[index].Data) == 0 {
		// The receiver has skipped the message. In a call of its own, it can wait for its shard, or get its error.
		return c.sendInFragments(ctx, to, message)
	}
	return b.response.Parts[index].Data, nil
}

// add puts a message into the open bundle. The caller that gets the index 0 must start sendBundle.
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

// sendBundle waits until a bundle is released or bundleDelay has passed, and sends it.
func (c *calls) sendBundle(to *member, b *bundle) {
	s, u := c.s, &to.process.bundler
	runtime.Gosched() // so that the shards that are ready to send can join
	u.mu.Lock()
	u.releaseIfRoom()
	if u.open == b {
		u.mu.Unlock()
		_ = s.pause(s.ctx, bundleDelay, b.isDue) // if the service has stopped, the call below reports that
		u.mu.Lock()
	}
	if u.open == b {
		u.release()
	}
	u.mu.Unlock()

	b.response, b.err = c.sendFragment(s.ctx, to, shardedv1.Piece{Parts: b.parts})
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

// receiveBundle applies the messages of a bundle, and waits for the disk once. It leaves a reply empty if the shard is
// busy, the message fails or the reply is large, so that no message delays the others.
func (c *calls) receiveBundle(ctx context.Context, parts []shardedv1.Part) ([]byte, error) {
	impatient, cancel := context.WithCancel(ctx) // cancelled at once, so that apply never waits for a shard
	cancel()
	response := shardedv1.Piece{Parts: make([]shardedv1.Part, min(len(parts), maxParts))}
	for i := range response.Parts {
		m := &shardedv1.Sync{}
		if err := m.UnmarshalLimits(parts[i].Data, messageLimits); err != nil {
			continue
		}
		if reply, err := c.s.apply(impatient, m); err == nil && len(reply) <= maxPartBytes {
			response.Parts[i].Data = reply
		}
	}
	if err := c.s.disk.flush(ctx); err != nil {
		return nil, err
	}
	return response.AppendTo(make([]byte, 0, response.Size())), nil
}

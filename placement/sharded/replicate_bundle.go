package sharded

import (
	"context"
	"errors"

	"github.com/hearsay-gossip/hearsay/internal/basics/buffers"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// This file lets the fresh changes of many shards share one call to a member: a bundle. Followers with such changes wait in the
// lane of their process, and one goroutine collects, sends and acknowledges the messages of all. A message that is large, needs
// the Store, or that the receiver has skipped, is left to follower.send. So nothing in a bundle waits for anything but the disk.

const (
	// maxPartBytes is the size of the largest message in a bundle.
	maxPartBytes = 32 << 10
	// maxPartReplyBytes and maxParts keep the response to a bundle within one call.
	maxPartReplyBytes = 512
	maxParts          = 256
)

// part is one message of a bundle.
type part struct {
	follower *follower
	batch    *batch
}

// takesBundles reports whether Store.Load changes only memory. The messages of a bundle are applied one after the other, so
// with any other Store a slow one could delay the rest.
func (s *Service) takesBundles() bool {
	_, isInMemory := s.store.(*memoryStore)
	return isInMemory || s.disk.isBatched()
}

// joinsBundle reports whether some work for the follower may fit a bundle. The caller holds shard.mu.
func (f *follower) joinsBundle(todo work) bool {
	advert := f.member.advert
	return todo == work{fresh: true} && f.isAwaited() && advert.TakesBundles && advert.TakesBatches
}

// sendBundle sends the fresh changes of some followers, which are all of one process.
func (s *Service) sendBundle(followers []*follower, release func()) {
	defer release()
	var to *member
	parts, size := make([]part, 0, min(len(followers), maxParts)), 0
	for i, f := range followers {
		if size > batchBytes || len(parts) == maxParts {
			s.node.Go(func() { s.sendBundle(followers[i:], release) })
			break
		}
		b, receiver, bytes := f.nextPart()
		if b == nil {
			s.node.Go(f.send)
			continue
		}
		parts, to, size = append(parts, part{f, b}), receiver, size+bytes
	}
	if len(parts) == 0 {
		return
	}
	encoded := buffers.Get(size)
	response, err := s.calls.sendFragment(s.ctx, to, encodeBundle(encoded, parts))
	buffers.Put(encoded)
	for i, p := range parts {
		var reply []byte
		if err == nil && i < len(response.Parts) {
			reply = response.Parts[i].Data
		}
		if p.acknowledge(reply) != nil {
			s.node.Go(p.follower.send) // in a call of its own, the message can wait for its shard, or get its error
		}
		p.batch.recycle()
	}
}

// nextPart returns the next message for the follower with its receiver and size, or nil if it does not fit a bundle.
func (f *follower) nextPart() (b *batch, to *member, size int) {
	b, isStuck := f.collectBatch(false, withoutStoreAccess)
	f.shard.mu.Lock()
	defer f.shard.mu.Unlock()
	hasOnlyChanges := !isStuck && b.Session != 0 && b.Epoch == nil && b.size <= maxPartBytes
	if !hasOnlyChanges || !f.joinsBundle(f.tenure.work(f, f.s.topology.Load())) {
		return nil, nil, 0
	}
	f.address(&b.Sync)
	f.s.completeSync(&b.Sync)
	size = b.Size()
	if size > maxPartBytes {
		return nil, nil, 0
	}
	return b, f.member, size
}

// encodeBundle encodes messages into a buffer that has room for them.
func encodeBundle(encoded []byte, parts []part) shardedv1.Piece {
	bundle := shardedv1.Piece{Parts: make([]shardedv1.Part, len(parts))}
	for i, p := range parts {
		begin := len(encoded)
		encoded = p.batch.AppendTo(encoded)
		bundle.Parts[i].Data = encoded[begin:]
	}
	return bundle
}

var errSkipped = errors.New("the message has no reply")

// acknowledge notes the reply to a part, which ends the follower's turn. After an error, nothing has changed.
func (p part) acknowledge(encoded []byte) error {
	if len(encoded) == 0 {
		return errSkipped
	}
	var reply shardedv1.SyncReply
	if err := reply.UnmarshalLimits(encoded, messageLimits); err != nil {
		return err
	}
	f := p.follower
	f.shard.mu.Lock()
	defer f.shard.mu.Unlock()
	if f.acceptsReply(&p.batch.Sync, &reply) {
		f.noteReply(p.batch, &reply)
	}
	f.finishSending()
	return nil
}

// receiveBundle applies the messages of a bundle, and waits for the disk once. It leaves a reply empty if the shard is
// busy, the message fails or the reply is large, so that no message delays the others.
func (c *calls) receiveBundle(ctx context.Context, parts []shardedv1.Part) ([]byte, error) {
	impatient, cancel := context.WithCancel(ctx) // cancelled at once, so that apply never waits for a shard
	cancel()
	response := shardedv1.Piece{Parts: make([]shardedv1.Part, min(len(parts), maxParts))}
	var last *shardedv1.Part
	for i := range response.Parts {
		m := &shardedv1.Sync{}
		if err := m.UnmarshalLimits(parts[i].Data, messageLimits); err != nil {
			continue
		}
		if reply, err := c.s.apply(impatient, m); err == nil && len(reply) <= maxPartReplyBytes {
			last = &response.Parts[i]
			last.Data = reply
		}
	}
	if err := c.s.disk.flush(ctx); err != nil {
		return nil, err
	}
	if last != nil {
		last.Data = c.s.withHeadroom(last.Data)
	}
	return response.AppendTo(make([]byte, 0, response.Size())), nil
}

package sharded

import (
	"context"
	"fmt"
	"iter"
	"strconv"

	"github.com/hearsay-gossip/hearsay/internal/node/mapcalls"
	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/mapfeed"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// Change is the latest state of a key, as [Map.Changes] yields it.
type Change[T any] struct {
	Item[T]
	// Removed is true if the key was deleted or has expired. The item then has only its key.
	Removed bool
	// Complete is true for the notice that the loop has got all present keys. It has no item.
	Complete bool
}

// Changes follows the keys that begin with a prefix, until ctx or the node ends. It yields the present keys, then Complete, and
// then each key that is written, deleted or expires. Call it on any member. It continues through handovers and failovers without a
// gap: once the writes stop, the loop has the content of the map.
//
// Each value is confirmed, and a key never goes back to an earlier one. But values in between can be skipped, the same value can come
// twice, and there is no order between keys. A slow loop delays no writer. It needs memory for each key, but not for the values.
//
// An error says that a shard was unavailable for Config.Timeout, or that a value cannot be decoded. The loop may go on. It then
// still gets the changes that can be read, and Complete once all shards are back.
//
// A leaseholder serves up to 256 loops of a map at a time. For more readers, run one loop on each member, and hand its changes on.
func (m *Map[T]) Changes(ctx context.Context, prefix string) iter.Seq2[Change[T], error] {
	return func(yield func(Change[T], error) bool) {
		for next, err := range mapfeed.Follow(ctx, m.s.node, leaseholders[T]{m, m.call}, prefix) {
			change := Change[T]{Complete: next.IsComplete}
			switch {
			case err != nil || next.IsComplete:
			case next.Version == 0:
				change.Key, change.Removed = string(next.Key), true
			default:
				change.Item, err = m.itemOf(&shardedv1.MapRecord{Key: next.Key, Message: next.Message, Expires: next.Expires, Version: next.Version})
			}
			if err != nil {
				err = fmt.Errorf("sharded: follow the changes: %w", err)
			}
			if !yield(change, err) {
				return
			}
		}
	}
}

// leaseholders is the mapfeed.Map of a member that runs the map.
type leaseholders[T any] struct {
	m    *Map[T]
	send mapSender
}

// Shards implements mapfeed.Map.
func (l leaseholders[T]) Shards() int { return len(l.m.s.all) }

// ShardOf implements mapfeed.Map.
func (l leaseholders[T]) ShardOf(key []byte) int { return l.m.s.shardOf(string(key)).number }

// Poll implements mapfeed.Map.
func (l leaseholders[T]) Poll(ctx context.Context, poll *mapsv1.Poll) (changes *mapsv1.Changes, err error) {
	defer l.m.s.recoverInterceptor(&err)
	if len(poll.Positions) == 0 {
		return nil, errNoPositions
	}
	ctx, remove := l.m.s.polls.add(ctx)
	defer remove()
	encoded, err := l.send(ctx, changesMethod, strconv.Itoa(int(poll.Positions[0].Shard)), poll.AppendTo(nil))
	if err != nil {
		return nil, err
	}
	changes = &mapsv1.Changes{}
	return changes, changes.MergeWithin(encoded, new(mapcalls.Limits.Budget(len(encoded))))
}

// List implements mapfeed.Map.
func (l leaseholders[T]) List(ctx context.Context, prefix string, shards []uint32) iter.Seq2[mapsv1.Record, error] {
	return func(yield func(mapsv1.Record, error) bool) {
		for record, err := range l.m.records(ctx, listing{span: Keys{Prefix: prefix}.span(), shards: shards, send: l.send}) {
			if !yield(publicRecord(record), err) {
				return
			}
		}
	}
}

// publicRecord converts a record, which may be nil, for the readers outside this package.
func publicRecord(r *shardedv1.MapRecord) mapsv1.Record {
	return mapsv1.Record{Key: r.GetKey(), Message: r.GetMessage(), Expires: r.GetExpires(), Version: r.GetVersion()}
}

// recoverInterceptor is deferred in a goroutine of the map's own, where the panic of an interceptor would end the process.
func (s *Service) recoverInterceptor(err *error) {
	if s.runtime.Simulated() {
		return
	}
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("an interceptor has panicked: %v", cause)
	}
}

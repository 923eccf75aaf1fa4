package placement

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/hearsay-gossip/hearsay"
)

// Change is a change of the owners of one shard.
type Change struct {
	// Shard is the number of the shard.
	Shard int
	// From has the IDs of the previous owners, starting with the first owner. Do not modify it.
	From []string
	// To has the IDs of the current owners, starting with the first owner. Do not modify it.
	To []string
	// Missing is the number of replicas that are unassigned because there are too few members.
	Missing int
	// Epoch is the epoch of To.
	Epoch uint64
}

// Changes returns an iterator over ownership changes. It first yields the current owners of every shard, with an
// empty From. It stops when ctx is done, or after the final changes when the placement is closed.
//
// A slow consumer does not block the placement. Changes to a shard are coalesced while it is busy, and dropped if
// they cancel out.
func (s *Shards) Changes(ctx context.Context) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		f := s.newChangeCursor()
		for ctx.Err() == nil {
			if change, ok := f.next(); ok {
				if !yield(change) {
					return
				}
				continue
			}
			if !s.awaitNext(ctx, f.compared) {
				return
			}
		}
	}
}

// Tables returns an iterator that yields the current table, and then the latest one after each change. It stops
// under the same conditions as Changes.
func (s *Shards) Tables(ctx context.Context) iter.Seq[*Table] {
	return func(yield func(*Table) bool) {
		for ctx.Err() == nil {
			current := s.current.Load()
			if !yield(current.Table) || !s.awaitNext(ctx, current) {
				return
			}
		}
	}
}

// awaitNext waits until a snapshot is replaced, and reports whether there is a newer one.
func (s *Shards) awaitNext(ctx context.Context, current *snapshot) bool {
	// The last snapshot is stored by Close, and is never replaced.
	if current.isLast {
		return false
	}
	err := s.node.WaitSignal(ctx, current.replaced)
	if errors.Is(err, hearsay.ErrClosed) && ctx.Err() == nil {
		s.Close() // so the loop gets the last table, which has no owners
		return true
	}
	return err == nil
}

// newChangeCursor returns a cursor that has delivered nothing yet.
func (s *Shards) newChangeCursor() *changeCursor {
	return &changeCursor{shards: s, delivered: make([][]string, s.config.Shards)}
}

// changeCursor produces the changes for one consumer. It has no queue: it compares the owners that it has delivered with
// the current table, so a slow consumer needs no more memory than a fast one.
type changeCursor struct {
	shards *Shards
	// delivered has the owners of each shard as the consumer knows them.
	delivered [][]string
	// compared is the snapshot with which delivered is being compared.
	compared *snapshot
	// at is the next shard to compare. It wraps around, and a new snapshot does not reset it, so every shard gets its
	// turn.
	at int
	// left is the number of shards that remain to be compared with this snapshot.
	left int
}

// next returns the next change, or false if the consumer is up to date.
func (f *changeCursor) next() (Change, bool) {
	if current := f.shards.current.Load(); current != f.compared {
		f.compared = current
		f.left = len(f.delivered)
	}
	for f.left > 0 {
		shard := f.at
		to := f.compared.OwnersOf(f.at)
		from := f.delivered[shard]
		f.delivered[shard] = to // also if equal, so that old tables are not kept in memory
		f.at = (f.at + 1) % len(f.delivered)
		f.left = f.left - 1
		if !slices.Equal(from, to) {
			missing := f.compared.copies - len(f.compared.assigned[shard])
			return Change{shard, from, to, missing, f.compared.Epoch()}, true
		}
	}
	return Change{}, false
}

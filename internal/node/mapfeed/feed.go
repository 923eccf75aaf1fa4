package mapfeed

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/mapcalls"
	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
)

// retryPause is the time between a failure and the next poll of its shards.
const retryPause = time.Second

// Change is the state of a key, whose version is 0 if it was removed. With IsComplete, it is only the notice that the reader has all keys.
type Change struct {
	mapsv1.Record
	IsComplete bool
}

// Follow yields the keys of a map that begin with a prefix, then IsComplete, and then their changes, until ctx or the node ends.
//
// An error says that some changes cannot be read at present. If the loop goes on, IsComplete follows once it has caught up.
func Follow(ctx context.Context, node hearsay.AnyNode, m Map, prefix string) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		f := &feed{replica: replica{ctx: ctx, node: node, m: m, prefix: prefix}}
		f.yield = func(c Change, err error) {
			if ctx.Err() == nil && !yield(c, err) {
				cancel()
			}
		}
		f.emit = func(record mapsv1.Record, _ bool) error {
			f.yield(Change{Record: record}, nil)
			return ctx.Err()
		}
		f.run()
	}
}

// feed is one loop.
type feed struct {
	replica
	yield func(Change, error)
	// isComplete and hasFailed tell the last notice that the loop has got.
	isComplete, hasFailed bool
	// polls has one poll for each shard, which waits or has arrived.
	polls    []*poll
	arrivals arrivals
}

func (f *feed) run() {
	for _, shards := range f.begin() {
		f.start(shards, "", 0)
	}
	for f.ctx.Err() == nil {
		p, err := f.arrivals.next(f.ctx, f.node)
		if err != nil {
			f.yield(Change{}, err)
			return
		}
		if f.end(p) {
			f.use(p)
		}
	}
}

// start polls for some shards after a delay. They join another poll of their holder, if that has room.
func (f *feed) start(shards []uint32, holder string, delay time.Duration) {
	if other := roomFor(shards, holder, f.polls); other != nil {
		shards = slices.Concat(other.shards, shards)
		f.end(other)
	}
	request := f.pollFor(shards)
	request.Waits = !slices.ContainsFunc(shards, func(number uint32) bool { return !f.shards[number].isCurrent })
	p := &poll{of: &f.replica, shards: shards, holder: holder}
	f.polls = append(f.polls, p)
	f.arrivals.send(f.ctx, p, request, delay)
}

// roomFor returns a poll of a holder that can take some more shards, or nil.
func roomFor(shards []uint32, holder string, polls []*poll) *poll {
	for _, p := range polls {
		if holder != "" && p.holder == holder && len(p.shards)+len(shards) <= mapcalls.MaxPositions {
			return p
		}
	}
	return nil
}

// end cancels a poll, and reports whether its result still counts.
func (f *feed) end(p *poll) (wasOpen bool) {
	p.cancel()
	count := len(f.polls)
	f.polls = slices.DeleteFunc(f.polls, func(other *poll) bool { return other == p })
	return len(f.polls) < count
}

// use passes on the result of a poll, and starts the next ones. So a slow reader simply asks later.
func (f *feed) use(p *poll) {
	var covered, others []uint32
	err := p.err
	if err == nil {
		covered, others, err = f.apply(p.shards, p.changes)
	}
	if err != nil {
		f.fail(p.shards, err)
		return
	}
	f.start(covered, p.changes.Holder, 0)
	if len(others) > 0 {
		f.start(others, "", 0)
	}
	if f.behind == 0 && !f.isComplete {
		f.isComplete, f.hasFailed = true, false
		f.yield(Change{IsComplete: true}, nil)
	}
}

// fail tries some shards again. The first has chosen the leaseholder, so it must not hold up the others any longer.
func (f *feed) fail(shards []uint32, err error) {
	for _, number := range shards {
		f.setCurrent(number, false)
	}
	f.start(shards[:1], "", retryPause)
	if len(shards) > 1 {
		f.start(shards[1:], "", retryPause)
	}
	if !f.hasFailed {
		f.isComplete, f.hasFailed = false, true
		f.yield(Change{}, fmt.Errorf("shard %d: %w", shards[0], err))
	}
}

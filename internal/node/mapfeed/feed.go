package mapfeed

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/mapcalls"
	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
)

// retryPause is the time between a failure and the next poll of its shards.
const retryPause = time.Second

// Map reaches the leaseholders of a map. It is safe for concurrent use.
type Map interface {
	// Shards returns the number of shards, which never changes.
	Shards() int
	// ShardOf returns the shard of a key.
	ShardOf(key []byte) int
	// Poll asks the leaseholder of the first position.
	Poll(ctx context.Context, poll *mapsv1.Poll) (*mapsv1.Changes, error)
	// List yields the keys of some shards that begin with a prefix. An error ends it.
	List(ctx context.Context, prefix string, shards []uint32) iter.Seq2[mapsv1.Record, error]
}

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
		f := &feed{ctx: ctx, node: node, m: m, prefix: prefix, shards: make([]shard, m.Shards()), behind: m.Shards()}
		f.yield = func(c Change, err error) bool {
			if ctx.Err() == nil && !yield(c, err) {
				cancel()
			}
			return ctx.Err() == nil
		}
		f.run()
	}
}

// feed is one loop. Its polls run in goroutines of their own, and use only arrivals.
type feed struct {
	ctx    context.Context
	node   hearsay.AnyNode
	m      Map
	prefix string
	// yield reports whether the loop goes on.
	yield  func(Change, error) bool
	shards []shard
	// behind counts the shards that are not current.
	behind int
	// isComplete and hasFailed tell the last notice that the loop has got.
	isComplete, hasFailed bool
	// polls has one poll for each shard, which waits or has arrived.
	polls    []*poll
	arrivals arrivals
}

// shard is what the reader has of a shard.
type shard struct {
	position mapsv1.Position
	// versions has the keys that exist.
	versions map[string]uint64
	// isCurrent is true if the shard has been read to its end since the start, or since its last failure.
	isCurrent bool
}

// poll is a request to one leaseholder.
type poll struct {
	shards []uint32
	// holder is the member that has last answered for them, or is empty.
	holder string
	cancel context.CancelFunc
	// changes or err is set when the poll arrives.
	changes *mapsv1.Changes
	err     error
}

func (f *feed) run() {
	all := make([]uint32, len(f.shards))
	for i := range all {
		all[i], f.shards[i].position.Shard = uint32(i), uint32(i)
	}
	for part := range slices.Chunk(all, mapcalls.MaxPositions) {
		f.start(part, "", 0)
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
	hasRoom := func(p *poll) bool { return p.holder == holder && len(p.shards)+len(shards) <= mapcalls.MaxPositions }
	if i := slices.IndexFunc(f.polls, hasRoom); i >= 0 && holder != "" {
		shards = slices.Concat(f.polls[i].shards, shards)
		f.end(f.polls[i])
	}
	request := &mapsv1.Poll{Shards: uint32(len(f.shards)), Prefix: []byte(f.prefix), Waits: true}
	for _, number := range shards {
		request.Positions = append(request.Positions, f.shards[number].position)
		request.Waits = request.Waits && f.shards[number].isCurrent
	}
	ctx, cancel := context.WithCancel(f.ctx)
	p := &poll{shards: shards, holder: holder, cancel: cancel}
	f.polls = append(f.polls, p)
	f.node.Go(func() {
		if delay > 0 {
			pause, cancel := f.node.WithTimeout(ctx, delay)
			_ = f.node.WaitSignal(pause, nil) // Poll looks at ctx
			cancel()
		}
		p.changes, p.err = f.m.Poll(ctx, request)
		f.arrivals.add(p)
	})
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
	var covered []uint32
	err := p.err
	if err == nil {
		covered, err = f.apply(p)
	}
	if err != nil {
		f.fail(p.shards, err)
		return
	}
	f.start(covered, p.changes.Holder, 0)
	if others := slices.DeleteFunc(slices.Clone(p.shards), func(s uint32) bool { return slices.Contains(covered, s) }); len(others) > 0 {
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

func (f *feed) setCurrent(number uint32, isCurrent bool) {
	switch s := &f.shards[number]; {
	case isCurrent && !s.isCurrent:
		s.isCurrent, f.behind = true, f.behind-1
	case !isCurrent && s.isCurrent:
		s.isCurrent, f.behind = false, f.behind+1
	}
}

var errWrongShards = errors.New("the leaseholder has answered for other shards: report this as a bug")

// apply yields the changes of a poll, and returns the shards that it covers.
func (f *feed) apply(p *poll) (covered []uint32, err error) {
	var reset []uint32
	for _, position := range p.changes.Positions {
		if !slices.Contains(p.shards, position.Shard) || slices.Contains(covered, position.Shard) {
			return nil, errWrongShards
		}
		covered = append(covered, position.Shard)
		if position.IsReset {
			reset = append(reset, position.Shard)
		}
	}
	if len(covered) == 0 {
		return nil, errWrongShards
	}
	for _, record := range p.changes.Records {
		f.note(record)
	}
	if len(reset) > 0 {
		if err := f.list(reset); err != nil {
			return nil, err
		}
	}
	for _, position := range p.changes.Positions {
		if position.IsReset || !p.changes.HasMore {
			f.setCurrent(position.Shard, true)
		}
		position.IsReset = false
		f.shards[position.Shard].position = position
	}
	return covered, nil
}

// list reads some shards from their start.
func (f *feed) list(shards []uint32) error {
	missing := map[string]uint64{}
	for _, number := range shards {
		maps.Copy(missing, f.shards[number].versions)
	}
	for record, err := range f.m.List(f.ctx, f.prefix, shards) {
		switch {
		case err != nil:
			return err
		case record.Version == 0:
			return mapcalls.ErrTooOld
		}
		delete(missing, string(record.Key))
		f.note(record)
	}
	for _, key := range slices.Sorted(maps.Keys(missing)) {
		f.note(mapsv1.Record{Key: []byte(key)})
	}
	return nil
}

// note yields the state of a key, unless the reader has it.
func (f *feed) note(record mapsv1.Record) {
	s := &f.shards[f.m.ShardOf(record.Key)]
	switch key := string(record.Key); {
	case s.versions[key] == record.Version:
		return
	case record.Version == 0:
		delete(s.versions, key)
	case s.versions == nil:
		s.versions = map[string]uint64{key: record.Version}
	default:
		s.versions[key] = record.Version
	}
	f.yield(Change{Record: record}, nil)
}

// arrivals is a queue of finished polls. The zero value is empty.
type arrivals struct {
	mu    sync.Mutex
	polls []*poll
	// added is closed by the next add. It is nil while nobody waits.
	added chan struct{}
}

func (a *arrivals) add(p *poll) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.polls = append(a.polls, p)
	if a.added != nil {
		close(a.added)
		a.added = nil
	}
}

// next waits for a poll. The error is that of WaitSignal.
func (a *arrivals) next(ctx context.Context, node hearsay.AnyNode) (*poll, error) {
	a.mu.Lock()
	if len(a.polls) == 0 {
		added := make(chan struct{})
		a.added = added
		a.mu.Unlock()
		if err := node.WaitSignal(ctx, added); err != nil {
			return nil, err
		}
		a.mu.Lock()
	}
	defer a.mu.Unlock()
	first := a.polls[0]
	a.polls = slices.Delete(a.polls, 0, 1)
	return first, node.Err()
}

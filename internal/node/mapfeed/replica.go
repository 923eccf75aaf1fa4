package mapfeed

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/mapcalls"
	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
)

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

// After one answer, a reader lists listedShards at a time, for about listingTime. It then polls again, because the positions of
// its other shards would otherwise become too old while it lists a large map.
const (
	listedShards = 32
	listingTime  = time.Second
)

// replica is what a reader has of a map: the versions of its keys, but not their values.
type replica struct {
	ctx    context.Context
	node   hearsay.AnyNode
	m      Map
	prefix string
	// emit gets each record that differs from what the reader has. existed is true if the key had a value before.
	emit   func(record mapsv1.Record, existed bool) error
	shards []shard
	// behind counts the shards that are not current.
	behind int
}

// shard is what the reader has of a shard.
type shard struct {
	position mapsv1.Position
	// versions has the keys that exist.
	versions map[string]uint64
	// isCurrent is true if the shard has been read to its end since the start, or since its last failure.
	isCurrent bool
}

// begin prepares the shards, and returns them in groups for the first polls.
func (r *replica) begin() [][]uint32 {
	r.shards, r.behind = make([]shard, r.m.Shards()), r.m.Shards()
	all := make([]uint32, len(r.shards))
	for i := range all {
		all[i], r.shards[i].position.Shard = uint32(i), uint32(i)
	}
	return slices.Collect(slices.Chunk(all, mapcalls.MaxPositions))
}

// pollFor returns a poll that does not wait.
func (r *replica) pollFor(shards []uint32) *mapsv1.Poll {
	poll := &mapsv1.Poll{Shards: uint32(len(r.shards)), Prefix: []byte(r.prefix)}
	for _, number := range shards {
		poll.Positions = append(poll.Positions, r.shards[number].position)
	}
	return poll
}

func (r *replica) setCurrent(number uint32, isCurrent bool) {
	switch s := &r.shards[number]; {
	case isCurrent && !s.isCurrent:
		s.isCurrent, r.behind = true, r.behind-1
	case !isCurrent && s.isCurrent:
		s.isCurrent, r.behind = false, r.behind+1
	}
}

var errWrongShards = errors.New("the leaseholder has answered for other shards: report this as a bug")

// apply emits the changes of the answer to a poll for some shards. It divides these into the ones that it covers, and the others.
func (r *replica) apply(asked []uint32, changes *mapsv1.Changes) (covered, others []uint32, err error) {
	others = slices.Clone(asked)
	var reset []mapsv1.Position
	for _, position := range changes.Positions {
		at := slices.Index(others, position.Shard)
		if at < 0 {
			return nil, nil, errWrongShards
		}
		covered, others = append(covered, position.Shard), slices.Delete(others, at, at+1)
	}
	if len(covered) == 0 {
		return nil, nil, errWrongShards
	}
	for _, record := range changes.Records {
		if err := r.note(record); err != nil {
			return nil, nil, err
		}
	}
	for _, position := range changes.Positions {
		if position.IsReset {
			reset = append(reset, position)
			r.setCurrent(position.Shard, false)
			continue
		}
		r.shards[position.Shard].position = position
		if !changes.HasMore {
			r.setCurrent(position.Shard, true)
		}
	}
	return covered, others, r.listSome(reset)
}

// listSome lists shards whose positions were reset. The next poll resets the remaining ones again.
func (r *replica) listSome(reset []mapsv1.Position) error {
	began := r.node.Now()
	for part := range slices.Chunk(reset, listedShards) {
		var shards []uint32
		for _, position := range part {
			shards = append(shards, position.Shard)
			r.shards[position.Shard].position.Tenure = 0 // the listing may fail halfway
		}
		if err := r.list(shards); err != nil {
			return err
		}
		for _, position := range part {
			position.IsReset = false
			r.shards[position.Shard].position = position
			r.setCurrent(position.Shard, true)
		}
		if r.node.Now().Sub(began).Abs() > listingTime {
			break
		}
	}
	return nil
}

// list reads some shards from their start.
func (r *replica) list(shards []uint32) error {
	missing := map[string]uint64{}
	for _, number := range shards {
		maps.Copy(missing, r.shards[number].versions)
	}
	for record, err := range r.m.List(r.ctx, r.prefix, shards) {
		switch {
		case err != nil:
			return err
		case record.Version == 0:
			return mapcalls.ErrTooOld
		}
		delete(missing, string(record.Key))
		if err := r.note(record); err != nil {
			return err
		}
	}
	for _, key := range slices.Sorted(maps.Keys(missing)) {
		if err := r.note(mapsv1.Record{Key: []byte(key)}); err != nil {
			return err
		}
	}
	return nil
}

// note emits the state of a key, unless the reader has it.
func (r *replica) note(record mapsv1.Record) error {
	s, key := &r.shards[r.m.ShardOf(record.Key)], string(record.Key)
	known := s.versions[key]
	switch {
	case known == record.Version:
		return nil
	case record.Version == 0:
		delete(s.versions, key)
	case s.versions == nil:
		s.versions = map[string]uint64{key: record.Version}
	default:
		s.versions[key] = record.Version
	}
	return r.emit(record, known != 0)
}

package typedmaps

import (
	"context"
	"errors"
	"iter"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay/internal/node/mapcalls"
	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/mapfeed"
	"github.com/hearsay-gossip/hearsay/placement"
)

// Changes returns the lines of a map's change feed, which have the guarantees of sharded.Map.Changes. They end with ctx or the node.
func (s *Service) Changes(ctx context.Context, request ChangesRequest) (iter.Seq[Change], error) {
	m, err := s.relayed(ctx, request.Target)
	if err != nil {
		return nil, err
	}
	return func(yield func(Change) bool) {
		for next, err := range mapfeed.Follow(ctx, s.node, m, request.Prefix) {
			change := Change{Complete: next.IsComplete}
			switch {
			case err != nil:
				change.Failure = err.Error()
			case next.IsComplete:
			case next.Version == 0:
				change.Key, change.Removed = KeyOf(string(next.Key)), true
			default:
				change.Entry = m.codec.Load().withValue(EncodedEntry(next.Record))
			}
			if !yield(change) {
				return
			}
		}
	}, nil
}

// relayedMap is a mapfeed.Map that goes through any member that runs the map.
type relayedMap struct {
	s      *Service
	target Target
	shards uint32
	// codec is that of the last relay.
	codec atomic.Pointer[Codec]
}

func (s *Service) relayed(ctx context.Context, t Target) (*relayedMap, error) {
	m := &relayedMap{s: s, target: t}
	err := m.through(ctx, func(r relay) error {
		m.shards = r.info.Shards
		return nil
	})
	if err == nil && (m.shards == 0 || m.shards > mapcalls.MaxShards) {
		err = errors.New("the map has an impossible number of shards: report this as a bug")
	}
	return m, err
}

func (m *relayedMap) through(ctx context.Context, operate func(relay) error) error {
	return m.s.through(ctx, m.target, func(r relay) error {
		m.codec.Store(r.codec)
		return operate(r)
	})
}

// Shards implements mapfeed.Map.
func (m *relayedMap) Shards() int { return int(m.shards) }

// ShardOf implements mapfeed.Map.
func (m *relayedMap) ShardOf(key []byte) int { return placement.ShardOf(key, m.Shards()) }

// Poll implements mapfeed.Map.
func (m *relayedMap) Poll(ctx context.Context, poll *mapsv1.Poll) (*mapsv1.Changes, error) {
	var response mapsv1.Response
	err := m.through(ctx, func(r relay) (err error) {
		response, err = r.call(ctx, mapcalls.Poll, mapsv1.Request{Poll: poll})
		return err
	})
	if err == nil && response.Changes == nil && poll.Hold != mapsv1.HoldEnd {
		err = errors.New("a member has not answered a poll: report this as a bug")
	}
	return response.Changes, err
}

// List implements mapfeed.Map.
func (m *relayedMap) List(ctx context.Context, prefix string, shards []uint32) iter.Seq2[mapsv1.Record, error] {
	return func(yield func(mapsv1.Record, error) bool) {
		for request := (mapsv1.Request{Prefix: []byte(prefix), Shards: shards, Limit: pageEntries}); ; {
			var response mapsv1.Response
			err := m.through(ctx, func(r relay) (err error) {
				response, err = r.list(ctx, mapcalls.Range, request)
				return err
			})
			if err != nil {
				yield(mapsv1.Record{}, err)
				return
			}
			for _, record := range response.Records {
				if !yield(record, nil) {
					return
				}
			}
			request.Key = response.Next
			if len(request.Key) == 0 {
				return
			}
		}
	}
}

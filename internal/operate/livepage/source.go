package livepage

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
	"github.com/hearsay-gossip/hearsay/placement"
)

// Source returns the present state of the node that a page shows. Beside an error, a sample can still have its processes.
type Source func(ctx context.Context) (frame.Sample, error)

// NodeSource returns the source for one node in this process.
func NodeSource(node *hearsay.Node) Source {
	var shards ShardSource
	quorum := quorumOf(node)
	metadata := func(context.Context) (map[string]*hearsay.Metadata, error) {
		byID := maps.Collect(node.Metadata().Gone())
		maps.Insert(byID, node.Metadata().All())
		return byID, nil
	}
	return func(context.Context) (sample frame.Sample, err error) {
		stats := node.Stats()
		sample = frame.Sample{
			At: time.Now(), Cluster: node.Cluster(), Views: []*hearsay.View{node.View()}, Traffic: trafficOf(stats), Metadata: metadata,
			ClusterState: stats.Libraries["clusterstate"].Gauges, Quorum: quorum.Read(),
		}
		if stats.Membership.OpenCalls+stats.Membership.RunningHandlers > 0 {
			sample.Calls, _ = node.OpenCalls() // the next question fails too if the node has ended
		}
		if sample.Agreement, err = node.Agreement(); err != nil {
			return sample, err
		}
		if sample.Findings, err = node.Findings(); err != nil {
			return sample, err
		}
		sample.Placements, err = shards.Read(func() ([]frame.Placement, error) { return placementsOf(node) })
		return sample, err
	}
}

func trafficOf(stats hearsay.Stats) frame.Traffic {
	m := stats.Membership
	return frame.Traffic{
		SentBytes: stats.Transport.SentBytes, ReceivedBytes: stats.Transport.ReceivedBytes, RoundTrip: m.RoundTrip.Seconds() * 1000,
		CallsStarted: m.CallsStarted, CallsFailed: m.CallsFailed, CallsHandled: m.CallsHandled,
	}
}

// placementsOf returns the owners of all shards in the cluster of a node.
func placementsOf(node *hearsay.Node) ([]frame.Placement, error) {
	tables, err := placement.Inspect(node)
	var all []frame.Placement
	for _, name := range slices.Sorted(maps.Keys(tables)) {
		p := frame.Placement{Name: name, Owners: make([]string, tables[name].Shards())}
		for shard := range p.Owners {
			if owners := tables[name].OwnersOf(shard); len(owners) > 0 {
				p.Owners[shard] = owners[0]
			}
		}
		all = append(all, p)
	}
	return all, err
}

// shardInterval is the time between two looks at the owners of shards. These take more work
// than the views.
const shardInterval = time.Second

// ShardSource keeps the owners of the shards for all viewers of a page. The zero value is ready
// to use.
type ShardSource struct {
	mu     sync.Mutex
	readAt time.Time
	last   []frame.Placement
}

// Read returns the result of read, or that of the last call if it is recent.
func (s *ShardSource) Read(read func() ([]frame.Placement, error)) ([]frame.Placement, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.readAt) < shardInterval {
		return s.last, nil
	}
	placements, err := read()
	if err != nil {
		return nil, err
	}
	s.readAt, s.last = time.Now(), placements
	return placements, nil
}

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

// Source returns the present state of the nodes that a page shows.
type Source func(ctx context.Context) (frame.Sample, error)

// NodeSource returns the source for one node in this process.
func NodeSource(node *hearsay.Node) Source {
	var shards ShardSource
	quorum := quorumOf(node)
	return func(context.Context) (sample frame.Sample, err error) {
		sample = SampleOf(node)
		sample.ClusterState = node.Stats().Libraries["clusterstate"].Gauges
		sample.Quorum = quorum.Read()
		if sample.Agreement, err = node.Agreement(); err != nil {
			return sample, err
		}
		if sample.Findings, err = node.Findings(); err != nil {
			return sample, err
		}
		sample.Placements, err = shards.Read(func() ([]frame.Placement, error) { return PlacementsOf(node) })
		return sample, err
	}
}

// SampleOf returns the present state of nodes in this process, without placements.
func SampleOf(nodes ...*hearsay.Node) frame.Sample {
	s := frame.Sample{At: time.Now()}
	for _, node := range nodes {
		stats := node.Stats()
		s.Cluster = node.Cluster()
		s.Views = append(s.Views, node.View())
		s.Traffic.SentBytes += stats.Transport.SentBytes
		s.Traffic.ReceivedBytes += stats.Transport.ReceivedBytes
		s.Traffic.RoundTrip += stats.Membership.RoundTrip.Seconds() * 1000 / float64(len(nodes))
		s.Traffic.CallsStarted += stats.Membership.CallsStarted
		s.Traffic.CallsFailed += stats.Membership.CallsFailed
		s.Traffic.CallsHandled += stats.Membership.CallsHandled
		if stats.Membership.OpenCalls+stats.Membership.RunningHandlers > 0 {
			s.Calls = append(s.Calls, callsOf(node, nodes)...)
		}
	}
	if len(nodes) > 0 {
		s.Metadata = func(context.Context) (map[string]*hearsay.Metadata, error) {
			byID := maps.Collect(nodes[0].Metadata().Gone())
			maps.Insert(byID, nodes[0].Metadata().All())
			return byID, nil
		}
	}
	return s
}

// callsOf returns the open calls of a node, without those that another observed node has made: it shows them itself.
func callsOf(node *hearsay.Node, observed []*hearsay.Node) []hearsay.OpenCall {
	open, _ := node.OpenCalls() // a node that has ended has none
	return slices.DeleteFunc(open, func(c hearsay.OpenCall) bool {
		return slices.ContainsFunc(observed, func(other *hearsay.Node) bool { return other != node && other.ID() == c.Caller })
	})
}

// PlacementsOf returns the owners of all shards in the cluster of a node.
func PlacementsOf(node *hearsay.Node) ([]frame.Placement, error) {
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

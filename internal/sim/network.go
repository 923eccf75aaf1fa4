package sim

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// Network is the network between the nodes. It adds splits between nodes and the
// replay of datagrams to the faults of memory.Network, which concern addresses.
type Network struct {
	*memory.Network
	cluster *Cluster
	// nodes are the running nodes by address.
	nodes map[netip.AddrPort]*Node
	// lastAt has the node that has or last had each address, running or not.
	lastAt map[netip.AddrPort]*Node
	// zoneLinks are those of SetZoneLink. hasZones reports whether a node has been in a zone.
	zoneLinks map[zonePair]memory.Link
	hasZones  bool
	// splits are the present split and those that ended less than splitGrace ago,
	// the latest last.
	splits   []split
	recorder *recorder
	hosts    *hosts
}

// splitGrace is the time after a split during which nodes may still report deaths
// that the split caused.
const splitGrace = 30 * time.Second

// split divides the nodes into sides.
type split struct {
	// sides has the side of each node, by index. Later nodes are on side 0.
	sides []int
	// endedAt is Never while the split lasts.
	endedAt membership.Instant
}

func (s *split) side(n *Node) int {
	if n.index < len(s.sides) {
		return s.sides[n.index]
	}
	return 0
}

func (s *split) separates(a, b *Node) bool { return s.side(a) != s.side(b) }

// Split divides the network into sides that cannot reach each other. Nodes that are
// on none of the given sides form one more side. It replaces an earlier split.
func (nw *Network) Split(sides ...[]*Node) {
	nw.endSplit()
	s := split{sides: make([]int, len(nw.cluster.nodes)), endedAt: membership.Never}
	for i, side := range sides {
		for _, n := range side {
			s.sides[n.index] = i + 1
		}
	}
	nw.splits = append(nw.splits, s)
	nw.partition()
}

// Heal ends the split and every cut.
func (nw *Network) Heal() {
	nw.Network.Heal()
	nw.endSplit()
}

// RecentlySplit reports whether a split separates two nodes, or did so in the last
// 30 seconds.
func (nw *Network) RecentlySplit(a, b *Node) bool {
	return slices.ContainsFunc(nw.splits, func(s split) bool {
		return s.separates(a, b) && nw.cluster.now.Sub(s.endedAt) <= splitGrace
	})
}

// current returns the present split, or nil.
func (nw *Network) current() *split {
	if last := len(nw.splits) - 1; last >= 0 && nw.splits[last].endedAt == membership.Never {
		return &nw.splits[last]
	}
	return nil
}

// endSplit ends the present split and removes those that ended long ago.
func (nw *Network) endSplit() {
	now := nw.cluster.now
	if s := nw.current(); s != nil {
		s.endedAt = now
	}
	nw.splits = slices.DeleteFunc(nw.splits, func(s split) bool { return now.Sub(s.endedAt) > splitGrace })
}

// partition applies the present split to the addresses of the nodes. It is called
// again whenever a node gets another address.
func (nw *Network) partition() {
	s := nw.current()
	if s == nil {
		return
	}
	var groups [][]netip.AddrPort
	for _, n := range nw.cluster.nodes {
		side := s.side(n)
		if side == 0 {
			continue
		}
		for len(groups) < side {
			groups = append(groups, nil)
		}
		groups[side-1] = append(groups[side-1], n.address)
	}
	nw.Partition(groups...)
}

// maxRecorded is the maximum number of datagrams that are kept for Replay.
const maxRecorded = 4096

// recorder keeps a uniform sample of the datagrams that were sent since it started
// (reservoir sampling, Vitter's algorithm R).
type recorder struct {
	rng  *rand.Rand
	seen int
	kept []recorded
}

type recorded struct {
	from, to netip.AddrPort
	version  uint8
	payload  []byte
}

// Record starts to keep datagrams for Replay.
func (nw *Network) Record() {
	if nw.recorder == nil {
		nw.recorder = &recorder{rng: nw.cluster.Stream("replay")}
	}
}

func (r *recorder) record(from netip.AddrPort, out transport.Outbound, payload []byte) {
	place := r.seen
	r.seen++
	if place >= maxRecorded {
		place = r.rng.IntN(r.seen)
		if place >= maxRecorded {
			return
		}
	} else {
		r.kept = append(r.kept, recorded{})
	}
	version := max(out.Version, transport.MinWireVersion)
	r.kept[place] = recorded{from, out.Target, version, append(r.kept[place].payload[:0], payload...)}
}

// Replay sends recorded datagrams again, each from its old source to its old
// target.
func (nw *Network) Replay(count int) {
	if nw.recorder == nil || len(nw.recorder.kept) == 0 {
		return
	}
	for range count {
		p := nw.recorder.kept[nw.recorder.rng.IntN(len(nw.recorder.kept))]
		nw.Inject(p.from, p.to, ClusterName, p.version, p.payload, nw.cluster.options.Link.Latency)
	}
}

package placementtest

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

// OneHolder is an invariant for sim.Cluster.Always: each shard has at most one leaseholder at any instant, and each
// new leaseholder has a higher fencing token. The zero value is ready to use. Use one per cluster.
type OneHolder struct {
	// holders has the latest placement of each node.
	holders []holder
	// byShard has the node that holds each shard, during Check.
	byShard []*sim.Node
	// last has the latest hold of each shard.
	last []hold
}

// hold is one lease on a shard: who held it, and under which fencing token.
type hold struct {
	holder
	fence uint64
}

// holder is a process that may hold leases. A restart keeps node, and replaces shards.
type holder struct {
	node   *sim.Node
	shards *placement.Shards
}

// Add registers a node's placement, which needs a quorum. Call it every time a node starts one, including after a restart.
func (o *OneHolder) Add(n *sim.Node, s *placement.Shards) {
	for i := range o.holders {
		if o.holders[i].node == n {
			o.holders[i].shards = s
			return
		}
	}
	o.holders = append(o.holders, holder{n, s})
}

// Check returns an error if two nodes hold a shard's lease or a token fails to increase. It ignores stopped and
// paused processes, which cannot check their leases.
func (o *OneHolder) Check() error {
	clear(o.byShard)
	for _, h := range o.holders {
		if !h.node.Running() || h.node.Paused() {
			continue
		}
		shards := h.shards.Table().Shards()
		if len(o.byShard) < shards {
			o.byShard = append(o.byShard, make([]*sim.Node, shards-len(o.byShard))...)
			o.last = append(o.last, make([]hold, shards-len(o.last))...)
		}
		for shard := range shards {
			now := hold{h, h.shards.Fence(shard)}
			last := o.last[shard]
			if now.fence == 0 {
				continue
			}
			if other := o.byShard[shard]; other != nil {
				return fmt.Errorf("%v and %v hold shard %d", other, h.node, shard)
			}
			if now != last && now.fence <= last.fence {
				return fmt.Errorf("%v holds shard %d with the token %d, after %v with %d", h.node, shard, now.fence, last.node, last.fence)
			}
			o.byShard[shard] = h.node
			o.last[shard] = now
		}
	}
	return nil
}

package placementtest

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

// OneHolder is a rule for sim.Cluster.Always: at most one member holds each shard at any instant, and
// each new holder has a greater fencing token. A service relies on it when it acts only while
// placement.Shards.Holds is true. The zero value is ready to use. Use one for each cluster.
type OneHolder struct {
	holders []holder
	// byShard has the node that holds each shard, during Check.
	byShard []*sim.Node
	// last has the latest hold of each shard.
	last []hold
}

type hold struct {
	holder
	fence uint64
}

type holder struct {
	node   *sim.Node
	shards *placement.Shards
}

// Add adds the placement of a node. Call it whenever a node opens one, also after a restart.
func (o *OneHolder) Add(n *sim.Node, s *placement.Shards) {
	for i := range o.holders {
		if o.holders[i].node == n {
			o.holders[i].shards = s
			return
		}
	}
	o.holders = append(o.holders, holder{n, s})
}

// Check returns an error if two nodes hold a shard, or a token does not rise. A process that has ended or
// stands still holds nothing, because it cannot ask.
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
			now, last := hold{h, h.shards.Fence(shard)}, o.last[shard]
			if now.fence == 0 {
				continue
			}
			if other := o.byShard[shard]; other != nil {
				return fmt.Errorf("%v and %v hold shard %d", other, h.node, shard)
			}
			if now != last && now.fence <= last.fence {
				return fmt.Errorf("%v holds shard %d with the token %d, after %v with %d", h.node, shard, now.fence, last.node, last.fence)
			}
			o.byShard[shard], o.last[shard] = h.node, now
		}
	}
	return nil
}

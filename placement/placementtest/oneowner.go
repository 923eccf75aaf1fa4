package placementtest

import (
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay/placement"
)

// OneOwner is a rule for sim.Cluster.Always: no shard has different owners in one epoch, on
// any node at any time. A service relies on it when it compares epochs. The zero value is
// ready to use. Use one for each cluster.
type OneOwner struct {
	// placements has all placements that were added.
	placements []watched
	// first has the first table that was seen with each epoch.
	first map[uint64]table
}

// watched is a placement with its latest table that was checked.
type watched struct {
	*placement.Shards
	checked *placement.Table
}

// table is the part of placement.Table that the rule reads.
type table interface {
	Shards() int
	OwnersOf(shard int) []string
}

// Add registers a node's placement. Call it every time a node starts one, including after a restart.
func (o *OneOwner) Add(s *placement.Shards) { o.placements = append(o.placements, watched{Shards: s}) }

// Check returns an error if the owners of a shard differ from the owners that another node,
// or the same node at another time, had in the same epoch.
func (o *OneOwner) Check() error {
	for i := range o.placements {
		p := &o.placements[i]
		if t := p.Table(); t != p.checked {
			if err := o.check(t.Epoch(), t); err != nil {
				return err
			}
			p.checked = t
		}
	}
	return nil
}

// check compares t with the first table of its epoch, or records t as that table.
func (o *OneOwner) check(epoch uint64, t table) error {
	first, isKnown := o.first[epoch]
	if !isKnown {
		if o.first == nil {
			o.first = map[uint64]table{}
		}
		o.first[epoch] = t
		return nil
	}
	if t.Shards() != first.Shards() {
		return fmt.Errorf("epoch %x has %d and %d shards", epoch, first.Shards(), t.Shards())
	}
	for shard := range t.Shards() {
		if a, b := first.OwnersOf(shard), t.OwnersOf(shard); !slices.Equal(a, b) {
			return fmt.Errorf("shard %d has the owners %q and %q in epoch %x", shard, a, b, epoch)
		}
	}
	return nil
}

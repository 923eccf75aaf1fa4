//lint:file-ignore SA1019 the file is deprecated itself

package placementtest

import (
	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

// Open opens a placement on the running process of a simulated node. It calls onChange, unless that is nil, for each
// change of the owners.
//
// Deprecated: Use placement.Start, and range over Shards.Changes in a function of sim.Node.Go.
func Open(n *sim.Node, replica *placement.Replica, config placement.Config, onChange func(placement.Change)) (*placement.Shards, error) {
	shards, err := placement.New(n, replica, config)
	if err != nil {
		return nil, err
	}
	next := shards.Follow()
	isWaiting := false
	update := func() {
		isWaiting = false
		shards.Update()
		for change, ok := next(); ok; change, ok = next() {
			if onChange != nil {
				onChange(change)
			}
		}
	}
	updateSoon := func() { // once for all changes of an instant
		if !isWaiting {
			isWaiting = true
			n.After(0, update)
		}
	}
	n.OnEvent(func(hearsay.Event) { updateSoon() }) // the first event comes at once
	sim.OnChange(n, replica.Replica, func(hearsayv1.PlacementStateChange) { updateSoon() })
	if config.Filter.Accept != nil {
		sim.OnChange(n, n.Metadata().Replica, func(hearsayv1.MetadataChange) { updateSoon() })
	}
	return shards, nil
}

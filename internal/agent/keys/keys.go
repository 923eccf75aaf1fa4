package keys

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
)

// Open opens placements, and returns them by name. The node begins to take its shards, without a request of its service.
func Open(node hearsay.AnyNode, configs []placement.Config) (map[string]*placement.Shards, error) {
	opened := map[string]*placement.Shards{}
	for _, config := range configs {
		shards, err := placement.Start(node, config)
		if err != nil {
			return nil, fmt.Errorf("opening the placement %q: %w", config.Name, err)
		}
		shards.HoldsShard(0)
		opened[config.Name] = shards
	}
	return opened, nil
}

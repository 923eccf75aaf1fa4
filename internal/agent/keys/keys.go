package keys

import (
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
)

// StartDelay returns for how long an agent with placements waits before it starts its node. Members of release 0.3 that
// see the new process take the shards of the earlier one at once, although its answers may not have run out.
func StartDelay(probeInterval time.Duration) time.Duration { return probeInterval * 5 / 8 }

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

package agent

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/agent/keys"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/placement"
)

// placementsPart makes the agent take part in placements.
type placementsPart struct {
	configs []placement.Config
	lease   settings.ShardLease
}

func (p *placementsPart) prepare(c *agentConfig) error {
	p.lease = settings.LeaseGossip
	if c.agent.Quorum.IsOn() {
		p.lease = c.agent.Quorum.Shards
	}
	for _, s := range c.agent.Placements.All {
		config := placement.Config{Name: s.Name, Shards: s.Shards, Copies: s.Copies, Weight: s.Weight}
		if s.Role != "" {
			config.Filter = placement.Role(s.Role)
		}
		p.configs = append(p.configs, config)
	}
	return nil
}

// beforeStart lets the answers of an earlier process run out. That process has ended, because this one has its admin address.
func (p *placementsPart) beforeStart(ctx context.Context, c *agentConfig) error {
	if len(p.configs) == 0 || c.node.Observer {
		return nil
	}
	select {
	case <-time.After(keys.StartDelay(cmp.Or(c.node.ProbeInterval, membership.DefaultProbeInterval))):
		return nil
	case <-ctx.Done():
		return fmt.Errorf("stopped before the node started: %w", context.Cause(ctx))
	}
}

func (p *placementsPart) start(_ context.Context, r *runningAgent) (err error) {
	if p.lease != settings.LeaseGossip {
		for i := range p.configs {
			p.configs[i].Quorum, p.configs[i].KeepGossipLease = r.group, p.lease == settings.LeaseBoth
		}
	}
	r.admin.Placements = new(admin.OwnPlacements)
	r.admin.Placements.ByName, err = keys.Open(r.node, p.configs)
	return err
}

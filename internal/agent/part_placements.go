package agent

import (
	"context"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/agent/keys"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/placement"
)

// placementsPart makes the agent take part in placements.
type placementsPart struct {
	configs []placement.Config
	lease   settings.ShardLease
}

func (p *placementsPart) Prepare(c *daemon.Config) error {
	p.lease = settings.LeaseGossip
	if c.Agent.Quorum.IsOn() {
		p.lease = c.Agent.Quorum.Shards
	}
	for _, s := range c.Agent.Placements.All {
		config := placement.Config{Name: s.Name, Shards: s.Shards, Copies: s.Copies, Weight: s.Weight}
		if s.Role != "" {
			config.Filter = placement.Role(s.Role)
		}
		p.configs = append(p.configs, config)
	}
	return nil
}

func (p *placementsPart) Start(_ context.Context, r *daemon.Running) (err error) {
	if p.lease != settings.LeaseGossip {
		for i := range p.configs {
			p.configs[i].Quorum, p.configs[i].KeepGossipLease = r.Quorum, p.lease == settings.LeaseBoth
		}
	}
	r.Admin.Placements, err = keys.Open(r.Node, p.configs)
	return err
}

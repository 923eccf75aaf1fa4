package agent

import (
	"context"
	"fmt"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/placement"
)

// placementsPart lets the agent own shards and hold leases on behalf of its service. The admin API passes the leases on with
// placement.Shards.Promise.
type placementsPart struct {
	placements []settings.Placement
	// findings has one for each placement that should have leases, on an agent without a quorum. A request for the owners of a
	// key does not show whether the service also waits for its lease, so the settings must say that.
	findings []hearsay.Finding
}

func (p *placementsPart) Prepare(c *daemon.Config) error {
	p.placements, p.findings = c.Agent.Placements.All, nil
	if c.Agent.Quorum.IsOn() || c.Node.Observer {
		return nil
	}
	for _, s := range p.placements {
		if s.OwnersOnly {
			continue
		}
		f := hearsay.Finding{
			Kind:    "lease_without_quorum",
			Problem: fmt.Sprintf("never holds a shard of placement %q, because the agent takes no part in a quorum", s.Name),
			Remedy: "set agent.quorum.expect or agent.quorum.client on all agents of the placement; " +
				"or, if the service only asks for owners, add owners_only=true to the placement",
		}
		c.Log.Warn(f.Problem+"; "+f.Remedy, "finding", f.Kind)
		p.findings = append(p.findings, f)
	}
	return nil
}

func (p *placementsPart) Start(_ context.Context, r *daemon.Running) error {
	r.Admin.Placements = map[string]*placement.Shards{}
	for _, s := range p.placements {
		config := placement.Config{Name: s.Name, Shards: s.Shards, Copies: s.Copies, Weight: s.Weight}
		if s.Role != "" {
			config.Filter = placement.Role(s.Role)
		}
		if r.Quorum != nil && !s.OwnersOnly {
			config.Quorum = r.Quorum
		}
		shards, err := placement.Start(r.Node, config)
		if err != nil {
			return fmt.Errorf("opening the placement %q: %w", s.Name, err)
		}
		r.Admin.Placements[s.Name] = shards
	}
	r.Node.Report("placements", hearsay.Report{Findings: p.findings})
	return nil
}

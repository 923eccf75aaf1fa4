package agent

import (
	"context"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/internal/operate/topics"
)

// publisherPart announces at the start that the agent publishes to topics. Otherwise its first message does that, and by then the
// agent may be cut off.
type publisherPart struct{ isOn bool }

func (p *publisherPart) Prepare(c *daemon.Config) error {
	p.isOn = c.Agent.IsPublisher
	if p.isOn && c.Node.Observer {
		return setting.Errorf("{agent.publisher}: an observer is not a member and cannot publish: remove this setting, or the setting observer")
	}
	return nil
}

func (p *publisherPart) Start(_ context.Context, r *daemon.Running) error {
	if !p.isOn {
		return nil
	}
	return topics.Advertise(r.Node)
}

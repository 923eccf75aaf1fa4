package agent

import (
	"context"
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/agent/handlers"
	"github.com/hearsay-gossip/hearsay/internal/agent/messages"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/agent/subscribers"
)

const subscribersKey = "agent.on_message"

// subscribersPart is the part of the agent for the programs that get the messages of topics.
type subscribersPart struct {
	// schema and refusal come from the configuration that the node has started with, because a reload changes neither
	// the schema nor the transports. refusal is the reason why the node may have no handlers.
	schema  messages.Schema
	refusal error

	configured []subscribers.Subscriber
	runner     *program.Runner
	set        *subscribers.Set
}

func (p *subscribersPart) prepare(c *agentConfig) (err error) {
	p.schema, p.refusal = c.schema, handlers.CheckNode(c.node)
	p.configured, err = p.read(c)
	return err
}

func (p *subscribersPart) read(c *agentConfig) (all []subscribers.Subscriber, _ error) {
	if len(c.agent.Subscribers) > 0 && p.refusal != nil {
		return nil, fmt.Errorf("%s: %w", subscribersKey, p.refusal)
	}
	for i, entry := range c.agent.Subscribers {
		origin := c.originOf(subscribersKey)(i)
		subscriber, err := subscribers.New(entry, p.schema.Topic(entry.Topic), origin.Directory)
		if err == nil {
			err = c.programProblems(subscriber.Check())
		}
		if err != nil {
			return nil, fmt.Errorf("%s: entry %d: %w", origin.Label, i+1, err)
		}
		all = append(all, subscriber)
	}
	return all, nil
}

func (p *subscribersPart) start(_ context.Context, r *runningAgent) error {
	p.runner = program.NewRunner(r.programs(subscribers.MaxRunning))
	p.set = subscribers.NewSet(r.node, p.runner.Run)
	p.set.Replace(p.configured)
	r.node.OnDrain(func(ctx context.Context) error {
		p.set.Stop(ctx) // before the leave, so that a program can still publish and call members
		return nil
	})
	return nil
}

func (*subscribersPart) reloads(key string) bool { return key == subscribersKey }

func (p *subscribersPart) reload(c *agentConfig) (apply func(), err error) {
	all, err := p.read(c)
	return func() { p.set.Replace(all) }, err
}

func (p *subscribersPart) close(ctx context.Context) {
	p.set.Stop(ctx)
	p.runner.Close()
	p.set.Stop(context.Background()) // the loops log the last runs
}

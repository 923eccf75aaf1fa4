package agent

import (
	"context"
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/agent/handlers"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/agent/subscribers"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
)

const subscribersKey = "agent.on_message"

// subscribersPart is the part of the agent for the programs that get the messages of topics.
type subscribersPart struct {
	// handlers has the schema, which no reload changes.
	handlers *handlersPart
	// refusal is the reason why the node may have no handlers. It depends on the transports, which no reload changes either.
	refusal error

	configured []subscribers.Subscriber
	runner     *program.Runner
	set        *subscribers.Set
}

func (p *subscribersPart) Prepare(c *daemon.Config) (err error) {
	p.refusal = handlers.CheckNode(c.Node)
	p.configured, err = p.read(c)
	return err
}

func (p *subscribersPart) read(c *daemon.Config) (all []subscribers.Subscriber, _ error) {
	if len(c.Agent.Subscribers) > 0 && p.refusal != nil {
		return nil, setting.Wrap(subscribersKey, p.refusal)
	}
	for i, entry := range c.Agent.Subscribers {
		origin := c.OriginOf(subscribersKey)(i)
		subscriber, err := subscribers.New(entry, p.handlers.schema.Topic(entry.Topic), origin.Directory)
		if err == nil {
			err = programProblems(c, subscribersKey, subscriber.Check())
		}
		if err != nil {
			return nil, setting.Wrap(origin.Label, fmt.Errorf("entry %d: %w", i+1, err))
		}
		all = append(all, subscriber)
	}
	return all, nil
}

func (p *subscribersPart) Start(_ context.Context, r *daemon.Running) error {
	p.runner = program.NewRunner(runnerConfig(r, subscribers.MaxRunning))
	p.set = subscribers.NewSet(r.Node, p.runner.Run)
	p.set.Replace(p.configured)
	r.Node.OnDrain(func(ctx context.Context) error {
		p.set.Stop(ctx) // before the leave, so that a program can still publish and call members
		return nil
	})
	return nil
}

func (*subscribersPart) reloads(key string) bool { return key == subscribersKey }

func (p *subscribersPart) reload(c *daemon.Config) (apply func(), err error) {
	all, err := p.read(c)
	return func() { p.set.Replace(all) }, err
}

func (p *subscribersPart) Close(ctx context.Context) {
	p.set.Stop(ctx)
	p.runner.Close()
	p.set.Stop(context.Background()) // the loops log the last runs
}

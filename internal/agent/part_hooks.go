package agent

import (
	"context"
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/agent/hooks"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
)

const hooksKey = "agent.on_event"

// hooksPart is the part of the agent for the programs that react to changes.
type hooksPart struct {
	configured []hooks.Hook
	runner     *program.Runner
	set        *hooks.Set
}

func (p *hooksPart) prepare(c *agentConfig) (err error) {
	p.configured, err = configuredHooks(c)
	return err
}

func configuredHooks(c *agentConfig) (all []hooks.Hook, _ error) {
	for i, entry := range c.agent.Hooks.OnEvent {
		hook, err := hooks.New(entry, c.directoryOf(hooksKey))
		if err == nil {
			err = hook.Check()
		}
		if err != nil {
			return nil, fmt.Errorf("%s: entry %d: %w", hooksKey, i+1, err)
		}
		all = append(all, hook)
	}
	return all, nil
}

func (p *hooksPart) start(ctx context.Context, r *runningAgent) error {
	p.runner = program.NewRunner(program.Config{Limit: hooks.MaxRunning, Node: r.node.ID(), Admin: r.adminAddress})
	p.set = hooks.NewSet(context.WithoutCancel(ctx), r.node, p.runner.Run) // Stop ends the programs
	p.set.Replace(p.configured)
	r.node.OnDrain(func(ctx context.Context) error {
		p.set.Stop(ctx) // before the leave, so that a program can still call members and write cluster state
		return nil
	})
	return nil
}

func (*hooksPart) reloads(key string) bool { return key == hooksKey }

func (p *hooksPart) reload(c *agentConfig) (apply func(), err error) {
	all, err := configuredHooks(c)
	return func() { p.set.Replace(all) }, err
}

func (p *hooksPart) quiesce() { p.set.Replace(nil) }

func (p *hooksPart) close(ctx context.Context) {
	p.set.Stop(ctx)
	p.runner.Close()
}

package agent

import (
	"context"
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/agent/hooks"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
)

const hooksKey = "agent.on_event"

// hooksPart is the part of the agent for the programs that react to changes of members.
type hooksPart struct {
	runningHooks
	service *servicePart
}

func (p *hooksPart) prepare(c *agentConfig) (err error) {
	p.configured, err = readHooks(c, hooksKey, c.agent.Hooks.OnEvent, hooks.New)
	return err
}

func (p *hooksPart) start(ctx context.Context, r *runningAgent) error {
	p.begin(r, func(run hooks.Run) *hooks.Set {
		set := hooks.NewSet(context.WithoutCancel(ctx), r.node, run)
		set.DelayStart(func(ctx context.Context) { p.service.awaitFirstResults(ctx, r.node) })
		return set
	})
	return nil
}

func (*hooksPart) reloads(key string) bool { return key == hooksKey }

func (p *hooksPart) reload(c *agentConfig) (apply func(), err error) {
	all, err := readHooks(c, hooksKey, c.agent.Hooks.OnEvent, hooks.New)
	return func() { p.set.Replace(all) }, err
}

// readHooks returns the hooks of a setting, and checks their programs.
func readHooks[E any](c *agentConfig, key string, entries []E, newHook func(E, string) (hooks.Hook, error)) (all []hooks.Hook, _ error) {
	for i, entry := range entries {
		origin := c.originOf(key)(i)
		hook, err := newHook(entry, origin.Directory)
		if err == nil {
			err = c.programProblems(hook.Check())
		}
		if err != nil {
			return nil, fmt.Errorf("%s: entry %d: %w", origin.Label, i+1, err)
		}
		all = append(all, hook)
	}
	return all, nil
}

// runningHooks is what the parts for event handlers and key handlers share.
type runningHooks struct {
	configured []hooks.Hook
	runner     *program.Runner
	set        *hooks.Set
}

func (h *runningHooks) begin(r *runningAgent, newSet func(hooks.Run) *hooks.Set) {
	h.runner = program.NewRunner(r.programs(hooks.MaxRunning))
	h.set = newSet(h.runner.Run)
	h.set.Replace(h.configured)
	r.node.OnDrain(func(ctx context.Context) error {
		h.set.Stop(ctx) // before the leave, so that a program can still call members and write cluster state
		return nil
	})
}

func (h *runningHooks) quiesce() { h.set.Replace(nil) }

func (h *runningHooks) close(ctx context.Context) {
	h.set.Stop(ctx)
	h.runner.Close()
	h.set.Stop(context.Background()) // the loops log the last runs
}

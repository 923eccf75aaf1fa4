package agent

import (
	"context"
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/agent/hooks"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
)

const hooksKey = "agent.on_event"

// hooksPart is the part of the agent for the programs that react to changes of members.
type hooksPart struct {
	runningHooks
	service *servicePart
}

func (p *hooksPart) Prepare(c *daemon.Config) (err error) {
	p.configured, err = readHooks(c, hooksKey, c.Agent.Hooks.OnEvent, hooks.New)
	return err
}

func (p *hooksPart) Start(ctx context.Context, r *daemon.Running) error {
	p.begin(r, func(run hooks.Run) *hooks.Set {
		set := hooks.NewSet(context.WithoutCancel(ctx), r.Node, run)
		set.DelayStart(func(ctx context.Context) { p.service.awaitFirstResults(ctx, r.Node) })
		return set
	})
	return nil
}

func (*hooksPart) reloads(key string) bool { return key == hooksKey }

func (p *hooksPart) reload(c *daemon.Config) (apply func(), err error) {
	all, err := readHooks(c, hooksKey, c.Agent.Hooks.OnEvent, hooks.New)
	return func() { p.set.Replace(all) }, err
}

// readHooks returns the hooks of a setting, and checks their programs.
func readHooks[E any](c *daemon.Config, key string, entries []E, newHook func(E, string) (hooks.Hook, error)) (all []hooks.Hook, _ error) {
	for i, entry := range entries {
		origin := c.OriginOf(key)(i)
		hook, err := newHook(entry, origin.Directory)
		if err == nil {
			err = programProblems(c, key, hook.Check())
		}
		if err != nil {
			return nil, setting.Wrap(origin.Label, fmt.Errorf("entry %d: %w", i+1, err))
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

func (h *runningHooks) begin(r *daemon.Running, newSet func(hooks.Run) *hooks.Set) {
	h.runner = program.NewRunner(runnerConfig(r, hooks.MaxRunning))
	h.set = newSet(h.runner.Run)
	h.set.Replace(h.configured)
	r.Node.OnDrain(func(ctx context.Context) error {
		h.set.Stop(ctx) // before the leave, so that a program can still call members and write cluster state
		return nil
	})
}

func (h *runningHooks) Quiesce() { h.set.Replace(nil) }

func (h *runningHooks) Close(ctx context.Context) {
	h.set.Stop(ctx)
	h.runner.Close()
	h.set.Stop(context.Background()) // the loops log the last runs
}

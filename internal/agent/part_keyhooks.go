package agent

import (
	"context"
	"errors"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/agent/handlers"
	"github.com/hearsay-gossip/hearsay/internal/agent/hooks"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
)

const keyHooksKey = "agent.on_key"

// keyHooksPart is the part of the agent for the programs that follow keys.
type keyHooksPart struct {
	runningHooks
	// refusal is the reason why the node may have no key handlers. A reload does not change it.
	refusal error
}

func (p *keyHooksPart) Prepare(c *daemon.Config) (err error) {
	p.refusal = handlers.CheckNode(c.Node)
	if !c.Agent.Store.IsOn {
		p.refusal = errors.New("the agent has no keys to follow: start it with -kv")
	}
	p.configured, err = p.read(c)
	return err
}

func (p *keyHooksPart) read(c *daemon.Config) ([]hooks.Hook, error) {
	if len(c.Agent.Hooks.OnKey) > 0 && p.refusal != nil {
		return nil, setting.Wrap(keyHooksKey, p.refusal)
	}
	return readHooks(c, keyHooksKey, c.Agent.Hooks.OnKey, hooks.NewForKeys)
}

func (p *keyHooksPart) Start(ctx context.Context, r *daemon.Running) error {
	p.begin(r, func(run hooks.Run) *hooks.Set {
		return hooks.NewKeySet(context.WithoutCancel(ctx), r.Node, r.Admin.ClusterState, run)
	})
	return nil
}

func (*keyHooksPart) reloads(key string) bool { return key == keyHooksKey }

func (p *keyHooksPart) reload(c *daemon.Config) (apply func(), err error) {
	all, err := p.read(c)
	return func() { p.set.Replace(all) }, err
}

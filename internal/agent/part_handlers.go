package agent

import (
	"context"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/agent/handlers"
	"github.com/hearsay-gossip/hearsay/internal/agent/messages"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
)

// handlersPart is the part of the agent for the handlers of calls.
type handlersPart struct {
	schema  messages.Schema
	set     *handlers.Set
	dataDir string
}

func (p *handlersPart) Prepare(c *daemon.Config) (err error) {
	s := c.Agent.Handlers
	if len(s.List) > 0 {
		if err := handlers.CheckNode(c.Node); err != nil {
			return setting.Errorf("{agent.handlers}: %w", err)
		}
	}
	if s.Schema != "" {
		if p.schema, err = messages.Load(s.Schema); err != nil {
			return setting.Errorf("{agent.schema}: %w", err)
		}
	}
	p.dataDir = c.Files.DataDir
	p.set, err = handlers.New(s.List, c.OriginOf("agent.handlers"), p.schema)
	return programProblems(c, "agent.handlers", err)
}

func (p *handlersPart) Start(_ context.Context, r *daemon.Running) error {
	r.Admin.Converter = p.schema
	programs := func(limit int) program.Config { return runnerConfig(r, limit) }
	return p.set.Start(handlers.Agent{Node: r.Node, Programs: programs, DataDir: p.dataDir, Dial: r.Dial})
}

func (p *handlersPart) Close(ctx context.Context) { p.set.Close(ctx) }

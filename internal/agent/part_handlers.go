package agent

import (
	"context"
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/agent/handlers"
	"github.com/hearsay-gossip/hearsay/internal/agent/messages"
)

// handlersPart is the part of the agent for the handlers of calls.
type handlersPart struct {
	schema  messages.Schema
	set     *handlers.Set
	dataDir string
}

func (p *handlersPart) prepare(c *agentConfig) (err error) {
	s := c.agent.Handlers
	if len(s.List) > 0 {
		if err := handlers.CheckNode(c.node); err != nil {
			return fmt.Errorf("agent.handlers: %w", err)
		}
	}
	if s.Schema != "" {
		if p.schema, err = messages.Load(s.Schema); err != nil {
			return fmt.Errorf("agent.schema: %w", err)
		}
	}
	c.schema = p.schema
	p.dataDir = c.files.dataDir
	p.set, err = handlers.New(s.List, c.originOf("agent.handlers"), p.schema)
	return c.programProblems(err)
}

func (p *handlersPart) start(_ context.Context, r *runningAgent) error {
	r.admin.Converter = p.schema
	return p.set.Start(handlers.Agent{Node: r.node, Programs: r.programs, DataDir: p.dataDir, Dial: r.dial})
}

func (p *handlersPart) close(ctx context.Context) { p.set.Close(ctx) }

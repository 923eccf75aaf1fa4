package handlers

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
)

// command is a program that runs once for each call. It has a runner of its own, so the calls of one handler delay
// neither other handlers, nor checks and hooks.
type command struct {
	name    string
	program program.Program
	limit   int
	runner  *program.Runner
	// noteStuck gets the runs that cannot be killed.
	noteStuck func(*program.Run, error)
}

func newCommand(h settings.Handler, dir string, noteStuck func(*program.Run, error)) (*command, error) {
	p, err := program.Parse(h.Program, dir)
	if err != nil {
		return nil, err
	}
	return &command{name: h.Name, program: p, limit: h.Limit, noteStuck: noteStuck}, nil
}

func (p *command) open(agent Agent) {
	cfg := agent.Programs(p.limit)
	if agent.DataDir != "" {
		hash := sha256.Sum256([]byte(p.name)) // a name can be too long for a file, and have any character
		cfg.Locks = filepath.Join(agent.DataDir, "handler-locks", fmt.Sprintf("%x", hash[:8]))
	}
	p.runner = program.NewRunner(cfg)
}

func (p *command) attribute() slog.Attr { return slog.String("program", p.program.String()) }

func (p *command) start(queued context.Context, c *call, onQueued func()) error {
	run, err := p.runner.Start(queued, p.program, program.Job{
		Input: c.request, MaxOutput: c.maxResponse, OnQueued: onQueued,
		Variables: map[program.Variable]string{"METHOD": c.method, "CALLER": c.caller},
	})
	c.run.Store(run)
	return err
}

func (p *command) answer(ctx context.Context, c *call) (program.Result, error) {
	run := c.run.Load()
	defer context.AfterFunc(ctx, func() { run.Stop(context.Cause(ctx)) })()
	<-run.Settled()
	result, err := run.Result()
	if err != nil && !run.IsOver() {
		p.noteStuck(run, fmt.Errorf("the handler of %q: %w", c.method, err))
	}
	return result, err
}

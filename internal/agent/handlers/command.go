package handlers

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/hearsay-gossip/hearsay/internal/agent/program"
)

// command is a program that runs once for each call. It has a runner of its own, so the calls of one handler delay
// neither other handlers, nor checks and hooks.
type command struct {
	program program.Program
	limit   int
	runner  *program.Runner
	// noteStuck gets the runs that cannot be killed.
	noteStuck func(*program.Run, error)
}

func newCommand(text, dir string, limit int, noteStuck func(*program.Run, error)) (*command, error) {
	p, err := program.Parse(text, dir)
	if err != nil {
		return nil, err
	}
	return &command{program: p, limit: limit, noteStuck: noteStuck}, p.Check()
}

func (p *command) open(agent Agent) {
	p.runner = program.NewRunner(agent.Programs(p.limit))
}

func (p *command) attribute() slog.Attr { return slog.String("program", p.program.String()) }

func (p *command) answer(ctx context.Context, c *call) (program.Result, error) {
	queued, cancel := withEndOf(c.awaited, ctx)
	defer cancel()
	run, err := p.runner.Start(queued, p.program, program.Job{
		Input: c.request, MaxOutput: c.maxResponse,
		Variables: map[program.Variable]string{"METHOD": c.method, "CALLER": c.caller},
	})
	if err != nil {
		return program.Result{}, err
	}
	c.run.Store(run)
	defer context.AfterFunc(ctx, func() { run.Stop(context.Cause(ctx)) })()
	<-run.Settled()
	result, err := run.Result()
	if err != nil && !run.IsOver() {
		p.noteStuck(run, fmt.Errorf("the handler of %q: %w", c.method, err))
	}
	return result, err
}

package handlers

import (
	"context"

	"github.com/hearsay-gossip/hearsay/internal/agent/program"
)

// command is a program that runs once for each call. It has a runner of its own, so the calls of one handler delay
// neither other handlers, nor checks and hooks.
type command struct {
	program program.Program
	limit   int
	runner  *program.Runner
}

func newCommand(text, dir string, limit int) (*command, error) {
	p, err := program.Parse(text, dir)
	if err != nil {
		return nil, err
	}
	return &command{program: p, limit: limit}, p.Check()
}

func (p *command) open(agent Agent) {
	p.runner = program.NewRunner(program.Config{Limit: p.limit, Node: agent.ID, Admin: agent.Admin})
}

func (p *command) answer(ctx context.Context, c call) ([]byte, error) {
	result, err := p.runner.Run(ctx, p.program, program.Job{
		Input: c.request, MaxOutput: c.maxResponse,
		Variables: map[program.Variable]string{"METHOD": c.method, "CALLER": c.caller},
	})
	return result.Output, err
}

func (p *command) close() { p.runner.Close() }

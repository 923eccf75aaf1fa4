package agent

import (
	"errors"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
)

// runnerConfig configures a runner for a number of programs at a time.
func runnerConfig(r *daemon.Running, limit int) program.Config {
	return program.Config{Limit: limit, Node: r.Node.ID(), Admin: r.AdminAddress, Grace: r.ProgramGrace}
}

// programProblems takes the joined errors of the programs of a setting, and passes those that depend on this host through
// daemon.HostProblem.
func programProblems(c *daemon.Config, key string, err error) (remaining error) {
	if _, dependsOnHost := errors.AsType[program.HostError](err); !dependsOnHost {
		return err
	}
	joined, isJoined := err.(interface{ Unwrap() []error })
	if !isJoined {
		return c.HostProblem(err, key)
	}
	for _, problem := range joined.Unwrap() {
		remaining = errors.Join(remaining, programProblems(c, key, problem))
	}
	return remaining
}

package agent

import (
	"errors"

	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/basics/strict"
)

// hostProblem takes an error, or nil, that depends on the addresses, permissions or data of this host. Pipelines check the
// configurations of other hosts, so a plain -check logs it and returns nil. A start, a reload and -this-host return it.
func (c *agentConfig) hostProblem(err error) error {
	if err == nil || !c.mayRunElsewhere {
		return err
	}
	c.log.Warn("the agent could not start on this host as this user; add -this-host to fail the check for that", "error", c.options.Names.Reword(err))
	return nil
}

// warnAboutHost logs a warning that depends on this host. It fails -strict only together with -this-host.
func (c *agentConfig) warnAboutHost(message string, args ...any) {
	if c.mayRunElsewhere {
		c.log.Warn(message, args...)
		return
	}
	strict.Warn(c.log, message, args...)
}

// programProblems takes the joined errors of programs, and passes those that depend on this host through hostProblem.
func (c *agentConfig) programProblems(err error) (remaining error) {
	if _, dependsOnHost := errors.AsType[program.HostError](err); !dependsOnHost {
		return err
	}
	joined, isJoined := err.(interface{ Unwrap() []error })
	if !isJoined {
		return c.hostProblem(err)
	}
	for _, problem := range joined.Unwrap() {
		remaining = errors.Join(remaining, c.programProblems(problem))
	}
	return remaining
}

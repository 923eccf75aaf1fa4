package agent

import (
	"context"
	"log/slog"
)

// agentPart connects one capability to the agent. Without its settings, a part does nothing. A part can also have
// the methods of the other interfaces in this file.
type agentPart interface {
	// prepare checks the part's settings and files, before the node starts or for -check. It binds and starts nothing.
	prepare(c *agentConfig) error
	// start starts the part, after the node and before the admin API. ctx ends when the node has ended. A part with work
	// to finish before the leave registers that with the node.
	start(ctx context.Context, r *runningAgent) error
}

// checkingPart can fail in start for a reason that prepare leaves open.
type checkingPart interface {
	// check looks for such a reason, for -check. It changes nothing.
	check(c *agentConfig) error
}

// earlyPart has work between the binding of the admin API and the start of the node.
type earlyPart interface {
	beforeStart(ctx context.Context, c *agentConfig) error
}

// announcingPart has an address to log after the line "agent started".
type announcingPart interface {
	announce(log *slog.Logger)
}

// reloadingPart follows a reload of the configuration.
type reloadingPart interface {
	// reloads reports whether the part applies a new value of a setting, such as "agent.checks".
	reloads(key string) bool
	// reload checks a new configuration, and changes nothing. The agent calls apply if all parts have accepted it.
	reload(c *agentConfig) (apply func(), err error)
}

// quiescingPart begins work when members change, and must not do so for the agent's own stop.
type quiescingPart interface {
	// quiesce is called before the drain, maybe more than once. It does not wait.
	quiesce()
}

// closingPart works until the node has ended.
type closingPart interface {
	// close is called last, if start has succeeded. ctx limits the time.
	close(ctx context.Context)
}

// parts returns the parts in the order in which they start. Handlers come first, because callers wait for a missing one
// only in the node's first second. The store follows, because other members wait for its file only when they know of it.
func (a *agent) parts() []agentPart {
	return []agentPart{&a.handlers, &a.memory, &a.kv, &a.service, &a.quorum, &a.placements, &a.hooks, &a.keyHooks, &a.subscribers, straysPart{}, &a.access, &a.dns, &a.metrics, &a.web}
}

package daemon

import (
	"context"
	"log/slog"
)

// Part connects one capability to a daemon. Without its settings, a part does nothing. A part can also have
// the methods of the other interfaces in this file.
type Part interface {
	// Prepare checks the part's settings and files, before the node starts or for -check. It binds and starts nothing.
	Prepare(c *Config) error
	// Start starts the part, after the node and before the admin API. ctx ends when the node has ended. A part with work
	// to finish before the leave registers that with the node.
	Start(ctx context.Context, r *Running) error
}

// checkingPart can fail in Start for a reason that Prepare leaves open.
type checkingPart interface {
	// Check looks for such a reason, for -check. It changes nothing.
	Check(c *Config) error
}

// announcingPart has an address to log after the line "agent started".
type announcingPart interface {
	Announce(log *slog.Logger)
}

// quiescingPart begins work when members change, and must not do so for the agent's own stop.
type quiescingPart interface {
	// Quiesce is called before the drain, maybe more than once. It does not wait.
	Quiesce()
}

// closingPart works until the node has ended.
type closingPart interface {
	// Close is called last, if start has succeeded. ctx limits the time.
	Close(ctx context.Context)
}

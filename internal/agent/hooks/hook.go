package hooks

import (
	"context"

	"github.com/hearsay-gossip/hearsay/internal/agent/program"
)

// Hook is a handler. Create it with [New] or [NewForKeys].
type Hook struct {
	program program.Program
	subject subject
	// series is program.Job.Series. A reload that changes only the timeout or the input keeps it.
	series string
}

// Check returns an error if the program cannot run.
func (h Hook) Check() error { return h.program.Check() }

// subject is what a hook follows. It is a plain value, which a reload compares.
type subject interface {
	// follow waits until the node knows the subject. The source ends with ctx or the node.
	follow(ctx context.Context, set *Set) (source, error)
}

// source has the changes since the last run that has succeeded. Only its loop uses it.
type source interface {
	// ready returns a channel that has a value when something may have changed.
	ready() <-chan struct{}
	// collect follows a value in ready, and reports whether there may be a reason for a run.
	collect(standing) bool
	// next returns the job for the latest state, or nil if the program shall not run now. A job with an error fails unstarted.
	next(standing) (*program.Job, error)
	// finish follows each job.
	finish(hasSucceeded bool)
}

// standing is what the earlier runs of a hook have achieved.
type standing int

const (
	// starting: no run has succeeded.
	starting standing = iota
	// upToDate: the last run has succeeded.
	upToDate
	// retrying: a run has succeeded, but the last one has failed.
	retrying
)

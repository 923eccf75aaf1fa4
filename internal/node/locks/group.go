package locks

import (
	"context"
	"errors"
	"time"
)

// Group is a quorum.Group for the admin API, which finds it through the node.
type Group interface {
	Provider
	// Hold is quorum.Group.LeadWith.
	Hold(ctx context.Context, name string, options Options, run func(term Term, token uint64) error) error
	// Resign is the first step of a drain: it ends all terms, and waits for their functions.
	Resign(ctx context.Context) error
	// Remove is that of quorum.Group.
	Remove(ctx context.Context, member string) error
	// Recover is that of quorum.Group.
	Recover(ctx context.Context) error
	// StatusJSON returns a quorum.Status as a JSON object.
	StatusJSON(ctx context.Context) ([]byte, error)
	// IsOriginOf reports whether another member belongs to a cluster that grows out of this one: this member has founded its
	// group alone, the other has started a quorum, and no member has another group.
	IsOriginOf(member string) bool
	// Period returns the probe interval from which the group derives its leases. It need not be that of this member.
	Period() time.Duration
}

// Options is quorum.LeadOptions.
type Options struct {
	TTL time.Duration
	Try bool
}

// MaxTTL is the longest lease of a lock.
const MaxTTL = time.Hour

// ErrHeld is quorum.ErrHeld.
var ErrHeld = errors.New("quorum: the lock is held")

// Term is the context of a lock's holder.
type Term interface {
	context.Context
	// Remaining returns for how much longer nobody else gets the lock, even if this process crashes. A drain does not end that.
	Remaining() time.Duration
	// StopBy returns until when a drain waits for the holder, or zero without a drain.
	StopBy() time.Time
	// Read returns what the last holder has left with the lock, or nothing. Like Write, it keeps trying until ctx ends.
	Read(ctx context.Context) ([]byte, error)
	// Write leaves a value with the lock, for later holders.
	Write(ctx context.Context, value []byte) error
}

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
	Hold(ctx context.Context, name string, options Options, run func(tenure Tenure, token uint64) error) error
	// Dismiss is the first step of a stop. It ends all terms, and waits for the functions of the lent ones (see Lend) until ctx ends.
	// Drain and Leave wait for none of these functions any more, but Leave reports one that still runs.
	Dismiss(ctx context.Context)
	// AwaitHolders waits until no function of a tenure runs, or ctx ends.
	AwaitHolders(ctx context.Context)
	// Remove is that of quorum.Group.
	Remove(ctx context.Context, member string) error
	// Recover is that of quorum.Group.
	Recover(ctx context.Context) error
	// Free frees the lock with a token before its lease ends, and returns its name. The holder must have stopped. It fails while the
	// holder renews the lock, or a running voter is too old.
	Free(ctx context.Context, token uint64) (name string, err error)
	// StatusJSON returns a quorum.Status as a JSON object. Each lock also has the fields of Expiry.
	StatusJSON(ctx context.Context) ([]byte, error)
	// IsOriginOf reports whether another member belongs to a cluster that grows out of this one: this member has founded its
	// group alone, the other has started a quorum, and no member has another group.
	IsOriginOf(member string) bool
	// Period returns the probe interval from which the group derives its leases. It need not be that of this member.
	Period() time.Duration
}

// Expiry says when a held lock passes on.
type Expiry struct {
	// SecondsLeft is the time until then, unless the holder renews the lock. It is 0 if the Raft leader is too old to tell.
	SecondsLeft float64 `json:"seconds_left,omitempty"`
	// IsStranded is true if the holder no longer renews the lock.
	IsStranded bool `json:"stranded,omitempty"`
}

// lentKey is the key of the mark that Lend sets.
type lentKey struct{}

// Lend marks the context for a Hold on behalf of another process, which a stop gives extra time.
func Lend(ctx context.Context) context.Context { return context.WithValue(ctx, lentKey{}, true) }

// IsLent reports whether a tenure has the mark of Lend.
func IsLent(tenure context.Context) bool { return tenure.Value(lentKey{}) != nil }

// Options is quorum.LeadOptions.
type Options struct {
	TTL time.Duration
	Try bool
}

// MaxTTL is the longest lease of a lock.
const MaxTTL = time.Hour

// ErrHeld is quorum.ErrHeld.
var ErrHeld = errors.New("quorum: the lock is held")

// ErrDraining is quorum.ErrDraining.
var ErrDraining = errors.New("quorum: the node is draining")

// Tenure is the context of a lock's holder.
type Tenure interface {
	context.Context
	// Remaining returns for how much longer nobody else gets the lock, even if this process crashes. A drain does not end that.
	Remaining() time.Duration
	// StopBy returns until when a drain waits for the holder, or zero without a drain.
	StopBy() time.Time
	// Read returns what the last holder has left with the lock, or nothing. Like Write, it keeps trying until ctx ends.
	Read(ctx context.Context) ([]byte, error)
	// Write leaves a value with the lock, for later holders.
	Write(ctx context.Context, value []byte) error
	// Abandon tells the group that the process to which the lock is lent has gone, and for how long the lock is still kept. If an
	// operator frees the lock meanwhile, release is called, perhaps repeatedly. Without a TTL, Abandon does nothing.
	Abandon(keptFor time.Duration, release func())
	// Resume undoes Abandon.
	Resume()
}

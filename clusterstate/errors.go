package clusterstate

import (
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
)

// Errors returned by writes. A failed write changes nothing. Test for them with errors.Is.
var (
	// ErrNotLoaded means that the member has not received the cluster's state yet. See [Store.WaitLoaded].
	ErrNotLoaded = errors.New("the cluster state is not loaded yet")
	// ErrTooLarge means that a key exceeds 256 bytes, an entry reaches 64 KiB, an update exceeds 1 MiB, or a counter
	// would overflow. An entry consists of its key, its value and about 30 bytes of overhead.
	ErrTooLarge = ledger.ErrTooLarge
	// ErrFull means that the write would exceed Config.Memory. Deletes still succeed.
	ErrFull = ledger.ErrFull
)

// Errors returned by [Store.Wait], [Store.Close] and the node's Leave. None of them rolls back a write.
var (
	// ErrTooFew means that Wait was asked for more members than there are live participants.
	ErrTooFew = errors.New("too few members keep cluster state")
	// ErrUnconfirmed means that too few members acknowledged the writes in time. If the context is done, the error also
	// matches its cause.
	ErrUnconfirmed = errors.New("the writes are not confirmed")
	// ErrFile means that this member cannot write its file. It retries every second.
	ErrFile = errors.New("cannot write the file of the cluster state")
)

// Errors returned by [Open], which leaves the file untouched.
var (
	// ErrDamaged means that the file is corrupt or is not a cluster state file. Open returns it only for a Config.File that does
	// not even begin like one.
	ErrDamaged = logfile.ErrDamaged
	// ErrOtherCluster means that the file was written under a different cluster name.
	ErrOtherCluster = logfile.ErrOtherCluster
	// ErrInUse means that another store has the file open.
	ErrInUse = logfile.ErrInUse
)

var errViewNotCurrent = errors.New("the node's view is not current, so it may miss members (hearsay doctor says why)")

// errClosed is the error of operations on a closed store.
var errClosed error = closedError{}

// closedError matches hearsay.ErrClosed in errors.Is, but has its own text, because the node may still be running.
type closedError struct{}

func (closedError) Error() string { return "the store is closed" }
func (closedError) Unwrap() error { return hearsay.ErrClosed }

// wrap gives err the package's prefix, for returning it to the user. It returns nil for nil.
func wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("clusterstate: %w", errortext.Cause(err))
}

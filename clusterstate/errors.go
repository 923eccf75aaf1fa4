package clusterstate

import (
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/logfile"
)

// Errors of writes. After each of them, nothing has changed. Test for them with errors.Is.
var (
	// ErrNotLoaded: the member does not have the state of the cluster yet. See [Store.WaitLoaded].
	ErrNotLoaded = errors.New("the cluster state is not loaded yet")
	// ErrTooLarge: a key has more than 256 bytes, an entry 64 KiB or more, or the entries of an update more than 1 MiB. An
	// entry is its key, its value and about 30 more bytes.
	ErrTooLarge = ledger.ErrTooLarge
	// ErrFull: the write would raise the memory above Config.Memory. Removals still work.
	ErrFull = ledger.ErrFull
)

// Errors of [Store.Wait], [Store.Close] and the node's Leave. None of them undoes a write.
var (
	// ErrTooFew: fewer live members keep cluster state than Wait was asked for.
	ErrTooFew = errors.New("too few members keep cluster state")
	// ErrUnconfirmed: too few members had the writes in time. If the context has ended, the error also matches its cause.
	ErrUnconfirmed = errors.New("the writes are not confirmed")
	// ErrFile: this member cannot write its file. It tries again each second.
	ErrFile = errors.New("cannot write the file of the cluster state")
)

// Errors of [Open]. The file stays as it is.
var (
	// ErrDamaged: the file is damaged, or has no cluster state.
	ErrDamaged = logfile.ErrDamaged
	// ErrOtherCluster: a member of a cluster with another name has written the file.
	ErrOtherCluster = logfile.ErrOtherCluster
	// ErrInUse: another store has opened the file.
	ErrInUse = logfile.ErrInUse
)

var errViewNotCurrent = errors.New("the node's view is not current, so it may miss members (hearsay doctor says why)")

var errClosed error = closedError{}

// closedError matches hearsay.ErrClosed, whose text is about the node.
type closedError struct{}

func (closedError) Error() string { return "the store is closed" }
func (closedError) Unwrap() error { return hearsay.ErrClosed }

// wrap names the package in an error, unless it is nil.
func wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("clusterstate: %w", err)
}

//go:build !windows && (!unix || aix || (solaris && !illumos))

package safefile

import (
	"errors"
	"os"
)

var errNoLocks = errors.New("hearsay cannot lock a file on this system: keep cluster state without a file")

func openLocked(string, int) (*os.File, error) { return nil, errNoLocks }
func closeLocked(file *os.File) error          { return file.Close() }
func renameOpen(_, _ string) error             { return errNoLocks }

// Without flock, an open file cannot be locked afterwards. Claim and TryLock then succeed without a lock.
func lockExclusive(*os.File) error { return errors.ErrUnsupported }
func lockShared(*os.File) error    { return errors.ErrUnsupported }

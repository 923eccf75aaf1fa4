//go:build !windows && (!unix || aix || (solaris && !illumos))

package logfile

import (
	"errors"
	"os"
)

var errNoLocks = errors.New("hearsay cannot lock a file on this system: keep cluster state without a file")

func openLocked(string, bool) (*os.File, error) { return nil, errNoLocks }
func closeLocked(*os.File) error                { return errNoLocks }
func rename(_, _ string) error                  { return errNoLocks }

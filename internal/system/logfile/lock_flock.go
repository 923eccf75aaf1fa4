//go:build unix && !aix && (!solaris || illumos)

package logfile

import (
	"io/fs"
	"os"
	"syscall"
)

// openLocked opens or creates a file, and locks it. With isNew, it must not exist. The lock belongs to this opening, so
// it also keeps out the own process.
func openLocked(name string, isNew bool) (*os.File, error) {
	flags := os.O_RDWR | os.O_CREATE
	if isNew {
		flags |= os.O_EXCL
	}
	file, err := os.OpenFile(name, flags, 0o600)
	if err != nil {
		return nil, err
	}
	if err = flock(file, syscall.LOCK_EX|syscall.LOCK_NB); err == nil {
		return file, nil
	}
	_ = file.Close()
	if err == syscall.EWOULDBLOCK {
		return nil, ErrInUse
	}
	return nil, &fs.PathError{Op: "lock", Path: name, Err: err}
}

// closeLocked unlocks first, because a child process shares the lock between its fork and its exec.
func closeLocked(file *os.File) error {
	_ = flock(file, syscall.LOCK_UN)
	return file.Close()
}

func flock(file *os.File, how int) error {
	for {
		if err := syscall.Flock(int(file.Fd()), how); err != syscall.EINTR {
			return err
		}
	}
}

func rename(from, to string) error { return os.Rename(from, to) }

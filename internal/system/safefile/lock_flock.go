//go:build unix && !aix && (!solaris || illumos)

package safefile

import (
	"io/fs"
	"os"
	"syscall"
)

// openLocked opens or creates a file, and locks it. extraFlags is 0, or os.O_EXCL if the file must not exist. The lock belongs
// to the returned file, so it also excludes a second call in the same process.
func openLocked(name string, extraFlags int) (*os.File, error) {
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|extraFlags, privateMode)
	if err != nil {
		return nil, err
	}
	err = lockExclusive(file)
	if err == nil {
		return file, nil
	}
	_ = file.Close()
	if err == ErrInUse {
		return nil, err
	}
	return nil, &fs.PathError{Op: "lock", Path: name, Err: err}
}

// closeLocked unlocks first, because a child process shares the lock between its fork and its exec.
func closeLocked(file *os.File) error {
	_ = flock(file, syscall.LOCK_UN)
	return file.Close()
}

func lockExclusive(file *os.File) error { return flock(file, syscall.LOCK_EX) }
func lockShared(file *os.File) error    { return flock(file, syscall.LOCK_SH) }

// flock changes the lock of a file without waiting. It returns ErrInUse if another lock is in the way.
func flock(file *os.File, how int) error {
	for {
		err := syscall.Flock(int(file.Fd()), how|syscall.LOCK_NB)
		if err == syscall.EWOULDBLOCK {
			return ErrInUse
		}
		if err != syscall.EINTR {
			return err
		}
	}
}

// renameOpen renames a file within its folder, while the file and the one that it replaces may be open.
func renameOpen(from, to string) error { return os.Rename(from, to) }

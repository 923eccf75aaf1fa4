//go:build unix && !aix && (!solaris || illumos)

package smallfile

import (
	"os"
	"syscall"
)

func lockExclusive(file *os.File) error { return flock(file, syscall.LOCK_EX) }
func lockShared(file *os.File) error    { return flock(file, syscall.LOCK_SH) }
func unlock(file *os.File) error        { return flock(file, syscall.LOCK_UN) }

func flock(file *os.File, how int) error {
	err := syscall.Flock(int(file.Fd()), how|syscall.LOCK_NB)
	if err == syscall.EWOULDBLOCK {
		return errLocked
	}
	return err
}

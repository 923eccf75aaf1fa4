package hearsay

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"syscall"
)

// mkdirAll is replaced by a test that needs a full disk.
var mkdirAll = os.MkdirAll

// checkDataDir returns an error if Config.DataDir is neither a directory nor missing.
func checkDataDir(dir string) error {
	if dir == "" {
		return nil
	}
	switch found, err := os.Stat(dir); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return dataDirError(err)
	case !found.IsDir():
		return dataDirError(fmt.Errorf("%s is not a directory", dir))
	}
	return nil
}

// makeDataDir creates Config.DataDir, if it is set and missing.
func makeDataDir(dir string) error {
	if dir == "" {
		return nil
	}
	return mkdirAll(dir, 0o700)
}

func dataDirError(cause error) error {
	return fmt.Errorf("hearsay: DataDir: %w: give a directory that this user can create or write to", cause)
}

// isDiskFull reports whether an error ends when somebody frees space.
func isDiskFull(err error) bool {
	if runtime.GOOS == "windows" {
		const errorDiskFull = syscall.Errno(112)
		return errors.Is(err, errorDiskFull)
	}
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

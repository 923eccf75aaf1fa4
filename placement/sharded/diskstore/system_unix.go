//go:build linux || darwin || freebsd

package diskstore

import (
	"math"
	"os"
	"syscall"
)

// unlockMapped releases bbolt's lock, which would otherwise last as long as the file is mapped.
func unlockMapped(file *os.File) { _ = syscall.Flock(int(file.Fd()), syscall.LOCK_UN) }

// freeDiskBytes returns the free space on the disk of a file, or a huge number if that is unknown.
func freeDiskBytes(name string) int64 {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(name, &disk); err != nil || disk.Blocks == 0 {
		return math.MaxInt64
	}
	return int64(disk.Bavail) * blockBytes(&disk)
}

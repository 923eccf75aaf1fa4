//go:build linux || darwin || freebsd

package diskstore

import (
	"os"
	"syscall"
)

// unlockMapped releases bbolt's lock, which would otherwise last as long as the file is mapped.
func unlockMapped(file *os.File) { _ = syscall.Flock(int(file.Fd()), syscall.LOCK_UN) }

// measureDisk returns the size and the free space of the disk of a file, or zeros if they are unknown.
func measureDisk(name string) (total, free int64) {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(name, &disk); err != nil || disk.Blocks == 0 {
		return 0, 0
	}
	return int64(disk.Blocks) * blockBytes(&disk), int64(disk.Bavail) * blockBytes(&disk)
}

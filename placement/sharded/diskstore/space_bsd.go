//go:build darwin || freebsd

package diskstore

import "syscall"

// blockBytes returns the unit in which a file system counts its blocks.
func blockBytes(disk *syscall.Statfs_t) int64 { return int64(disk.Bsize) }

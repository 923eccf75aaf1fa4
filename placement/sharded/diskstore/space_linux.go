package diskstore

import "syscall"

// blockBytes returns the unit in which a file system counts its blocks. Bsize is only the best size for a transfer.
func blockBytes(disk *syscall.Statfs_t) int64 { return int64(disk.Frsize) }

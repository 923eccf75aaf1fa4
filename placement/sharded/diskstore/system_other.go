//go:build !linux && !darwin && !freebsd

package diskstore

import "os"

// unlockMapped leaves it to the closing of the file to release bbolt's lock.
func unlockMapped(*os.File) {}

// measureDisk knows nothing, so only a failed write reveals a full disk.
func measureDisk(string) (total, free int64) { return 0, 0 }

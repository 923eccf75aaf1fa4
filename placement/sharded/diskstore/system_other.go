//go:build !linux && !darwin && !freebsd

package diskstore

import (
	"math"
	"os"
)

// unlockMapped leaves it to the closing of the file to release bbolt's lock.
func unlockMapped(*os.File) {}

// freeDiskBytes returns a huge number, so only a failed write reveals a full disk.
func freeDiskBytes(string) int64 { return math.MaxInt64 }

//go:build unix

package tcp

import (
	"math"
	"syscall"
)

const errClosedPort, errNoFiles = syscall.ECONNREFUSED, syscall.EMFILE

// fileLimit returns the number of files that this process may open.
func fileLimit() uint64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return math.MaxUint64
	}
	return uint64(limit.Cur)
}

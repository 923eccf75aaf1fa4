//go:build !unix

package tcp

import (
	"math"
	"syscall"
)

// These are WSAECONNREFUSED and WSAEMFILE of Windows, which package syscall lacks.
const errClosedPort, errNoFiles = syscall.Errno(10061), syscall.Errno(10024)

func fileLimit() uint64 { return math.MaxUint64 }

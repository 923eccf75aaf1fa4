//go:build !unix

package tcp

import (
	"math"
	"net"
	"syscall"
)

// These are WSAECONNREFUSED and WSAEMFILE of Windows, which package syscall lacks.
const errClosedPort, errNoFiles = syscall.Errno(10061), syscall.Errno(10024)

func fileLimit() uint64 { return math.MaxUint64 }

func directWriter(net.Conn) func([]byte) int { return nil }

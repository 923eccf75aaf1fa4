//go:build unix

package tcp

import (
	"math"
	"net"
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

// directWriter returns rawConn.tryWrite. It leaves errors to the write that follows, and does not allocate.
func directWriter(conn net.Conn) func([]byte) int {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	var data []byte
	var written int
	write := func(fd uintptr) { written, _ = syscall.Write(int(fd), data) }
	return func(p []byte) int {
		data, written = p, 0
		_ = raw.Control(write)
		data = nil
		return max(written, 0)
	}
}

//go:build !unix

package sockio

import (
	"io"
	"net"
)

// Wrap returns conn itself. This system has no write that never waits.
func (*Window) Wrap(conn net.Conn) (source io.Reader, tryWrite func([]byte) int) { return conn, nil }

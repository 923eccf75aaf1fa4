//go:build unix

package sockio

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
)

// Wrap returns a reader of conn, and a function that writes what the kernel takes at once and returns its length.
// tryWrite leaves errors to the next write of conn, and is nil unless conn is a socket of the system.
// Each of the two is for one goroutine at a time, and neither allocates.
func (w *Window) Wrap(conn net.Conn) (source io.Reader, tryWrite func([]byte) int) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return conn, nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return conn, nil
	}
	r := &reader{window: w, conn: conn, raw: raw}
	r.attempt = r.readFrom
	return r, w.writer(raw)
}

func (w *Window) writer(raw syscall.RawConn) func([]byte) int {
	var data []byte
	var written int
	write := func(fd uintptr) { written, _ = w.write(fd, data) }
	return func(p []byte) int {
		data, written = p, 0
		_ = raw.Control(write)
		data = nil
		return max(written, 0)
	}
}

// reader reads as its conn does, and observes its deadline.
type reader struct {
	window *Window
	conn   net.Conn
	raw    syscall.RawConn

	// attempt is readFrom. The fields below are its argument and its results.
	attempt func(fd uintptr) bool
	buffer  []byte
	count   int
	err     error
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	r.buffer = p
	err := r.raw.Read(r.attempt)
	r.buffer = nil
	switch {
	case err != nil:
		if failed, ok := errors.AsType[*net.OpError](err); ok {
			failed.Op = "read" // instead of "raw-read"
		}
		return 0, err
	case r.err != nil:
		return 0, &net.OpError{Op: "read", Net: "tcp", Source: r.conn.LocalAddr(), Addr: r.conn.RemoteAddr(), Err: os.NewSyscallError("read", r.err)}
	case r.count == 0 && len(p) > 0:
		return 0, io.EOF
	}
	return r.count, nil
}

// readFrom reports false if it must wait for bytes.
func (r *reader) readFrom(fd uintptr) bool {
	for {
		if r.count, r.err = r.window.read(fd, r.buffer); r.err != syscall.EINTR {
			return r.err != syscall.EAGAIN
		}
	}
}

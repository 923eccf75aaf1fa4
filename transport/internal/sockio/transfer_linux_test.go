//go:build !386 && !race && !msan && !asan

package sockio

import (
	"net"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestSocketInBlockingModeDoesNotBlock(t *testing.T) {
	testenv.Kernel(t)
	withEachWindow(t, func(t *testing.T, w *Window, near, _ *net.TCPConn) {
		file, err := near.File()
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		fd, buffer := file.Fd(), make([]byte, 64<<10)
		for err = syscall.SetNonblock(int(fd), false); err == nil; {
			_, err = w.write(fd, buffer)
		}
		if _, empty := w.read(fd, buffer); err != syscall.EAGAIN || empty != syscall.EAGAIN {
			t.Errorf("a full socket: %v, an empty one: %v, want EAGAIN twice", err, empty)
		}
	})
}

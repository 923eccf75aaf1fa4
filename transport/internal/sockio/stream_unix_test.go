//go:build unix

package sockio

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// withEachWindow runs a test with both ends of a connection, once with a closed window and once with one that stays open.
func withEachWindow(t *testing.T, test func(t *testing.T, w *Window, near, far *net.TCPConn)) {
	for name, isOpen := range map[string]bool{"ordinary": false, "raw": true} {
		t.Run(name, func(t *testing.T) {
			listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
			if err != nil {
				t.Fatal(err)
			}
			defer listener.Close()
			near, err := net.DialTCP("tcp", nil, listener.Addr().(*net.TCPAddr))
			if err != nil {
				t.Fatal(err)
			}
			defer near.Close()
			far, err := listener.AcceptTCP()
			if err != nil {
				t.Fatal(err)
			}
			defer far.Close()
			var w Window
			w.isOpen.Store(isOpen)
			test(t, &w, near, far)
		})
	}
}

func TestWriteStopsAtFullSocketAndAllTakenBytesArrive(t *testing.T) {
	testenv.Kernel(t)
	withEachWindow(t, func(t *testing.T, w *Window, near, far *net.TCPConn) {
		_, tryWrite := w.Wrap(near)
		var sent []byte
		for chunk, count := make([]byte, 10_000), 1; count > 0; {
			_, _ = rand.Read(chunk)
			count = tryWrite(chunk)
			sent = append(sent, chunk[:count]...)
		}
		near.Close()
		if count := tryWrite([]byte("late")); count != 0 {
			t.Errorf("a closed socket takes %d bytes", count)
		}
		source, _ := w.Wrap(far)
		if got, err := io.ReadAll(source); err != nil || len(sent) == 0 || !bytes.Equal(got, sent) {
			t.Errorf("read %d bytes with error %v, want the %d that were written", len(got), err, len(sent))
		}
	})
}

func TestReadFailsAsThatOfPackageNet(t *testing.T) {
	testenv.Kernel(t)
	withEachWindow(t, func(t *testing.T, w *Window, near, far *net.TCPConn) {
		source, _ := w.Wrap(near)
		for _, step := range []struct {
			cause func() error
			want  error
		}{
			{func() error { return near.SetReadDeadline(time.Unix(1, 0)) }, os.ErrDeadlineExceeded},
			{func() error {
				return errors.Join(near.SetReadDeadline(testenv.Deadline()), far.SetLinger(0), far.Close())
			}, syscall.ECONNRESET},
			{near.Close, net.ErrClosed},
		} {
			if err := step.cause(); err != nil {
				t.Fatal(err)
			}
			if count, err := source.Read(make([]byte, 1)); count != 0 || !errors.Is(err, step.want) || !strings.HasPrefix(err.Error(), "read tcp ") {
				t.Errorf("read %d bytes with error %v, want %v", count, err, step.want)
			}
		}
	})
}

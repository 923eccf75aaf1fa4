package admin

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// shortFolder returns an empty folder whose path leaves room for the name of a socket.
func shortFolder(t *testing.T) string {
	folder, err := os.MkdirTemp("", "admin")
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(folder) })
	return folder
}

// systemd-tmpfiles deletes an old socket, unless its path is in /proc/net/unix.
func TestKernelListsTheSocketUnderItsPath(t *testing.T) {
	testenv.Kernel(t)
	folder := shortFolder(t)
	t.Chdir(folder)
	for _, name := range []string{filepath.Join(folder, "absolute"), "relative", "@file"} {
		listener, err := Listen(t.Context(), "unix://"+name)
		must(t, err)
		defer listener.Close()
		path := filepath.Join(folder, filepath.Base(name))
		listed, err := os.ReadFile("/proc/net/unix")
		must(t, err)
		if !strings.Contains(string(listed), " "+path+"\n") {
			t.Errorf("the kernel does not list %s", path)
		}
		if found, err := os.Lstat(path); err != nil || found.Mode() != fs.ModeSocket|0o600 {
			t.Errorf("%s: %v, %v", name, found, err)
		}
	}
}

func TestSocketNeverHasAWiderMode(t *testing.T) {
	testenv.Kernel(t)
	path := filepath.Join(shortFolder(t), "s")
	defer syscall.Umask(syscall.Umask(0))
	var isDone atomic.Bool
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for !isDone.Load() {
			if found, err := os.Lstat(path); err == nil && found.Mode().Perm() != 0o600 {
				t.Errorf("the socket has the mode %v", found.Mode())
				return
			}
		}
	})
	defer watcher.Wait()
	defer isDone.Store(true)
	for range 500 {
		listener, err := Listen(t.Context(), "unix://"+path)
		must(t, err)
		must(t, listener.Close())
	}
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("after Close: %v", err)
	}
}

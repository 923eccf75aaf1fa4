//go:build unix

package admin

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestSocketOfAGroup(t *testing.T) {
	testenv.Kernel(t)
	folder, err := os.MkdirTemp("", "admin") // short enough for a socket
	must(t, err)
	defer os.RemoveAll(folder)
	const foreign = 54321
	path, group := filepath.Join(folder, "s"), foreign
	if os.Geteuid() != 0 {
		_, err := ListenForGroup(t.Context(), "unix://"+path, foreign)
		if left, _ := os.ReadDir(folder); !errors.Is(err, os.ErrPermission) || len(left) > 0 {
			t.Errorf("with a group of other users: %v, %v", err, left)
		}
		group = os.Getegid()
	}
	listener, err := ListenForGroup(t.Context(), "unix://"+path, group)
	must(t, err)
	defer listener.Close()
	found, err := os.Lstat(path)
	must(t, err)
	if got := found.Sys().(*syscall.Stat_t).Gid; found.Mode().Perm() != 0o660 || int(got) != group {
		t.Errorf("the socket has %v and the group %d", found.Mode(), got)
	}
	if _, err := ListenForGroup(t.Context(), "tcp://127.0.0.1:0", group); !errors.Is(err, ErrAddress) {
		t.Errorf("a port for a group: %v", err)
	}
}

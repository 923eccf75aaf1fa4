package admin

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/system/oserror"
)

// maxSocketPath is the longest path of a socket that all supported systems
// accept.
const maxSocketPath = 103

// dialTimeout is how long Listen waits for a process that may serve the socket.
const dialTimeout = time.Second

// Listen opens a listener for Serve. The address is a Unix socket,
// "unix:///run/hearsay/n1.sock", or a loopback port, "tcp://127.0.0.1:9746".
// With port 0 the system chooses the port. For an address that other hosts can
// reach, Listen returns ErrNotLoopback.
//
// Only the owner of a socket file can use it (mode 0600). The file never has
// another mode. Closing the listener removes the file. Listen replaces a socket
// that a dead process has left behind. If another process serves the socket, or
// the file is not a socket, Listen returns ErrInUse.
//
// Use a port on Windows. There the file mode does not restrict access, and
// Listen cannot detect a socket that was left behind.
func Listen(ctx context.Context, address string) (net.Listener, error) {
	return ListenForGroup(ctx, address, -1)
}

// ListenForGroup is like Listen, but also gives a group access to the socket (mode 0660). The file is never visible
// with another group or mode. The process must belong to the group or run as root. The group needs search permission on
// the socket's parent directories, which ListenForGroup does not change. A negative gid means no group. Combining a
// group with a TCP address returns ErrAddress.
func ListenForGroup(ctx context.Context, address string, gid int) (net.Listener, error) {
	network, target, err := parseAddress(address)
	if err != nil {
		return nil, err
	}
	if network == "unix" {
		return listenUnix(ctx, target, gid)
	}
	if gid >= 0 {
		return nil, fmt.Errorf("%w: every user can connect to %s: for a group, give unix:///path/of/a/socket", ErrAddress, address)
	}
	listener, err := new(net.ListenConfig).Listen(ctx, network, target)
	if oserror.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("%w: another process listens on %s: stop it, or choose another port", ErrInUse, target)
	}
	return listener, err
}

// CheckAddress returns the error of Listen for an address that is invalid, without listening.
func CheckAddress(address string) error {
	network, target, err := parseAddress(address)
	if err != nil || network != "unix" {
		return err
	}
	if _, err := os.Stat(filepath.Dir(target)); err != nil {
		return fmt.Errorf("admin: the directory of the socket must exist and be writable: %w", err)
	}
	if found, err := os.Lstat(target); err == nil && (found.Mode().IsRegular() || found.IsDir()) {
		return fmt.Errorf("%w: %s exists and is not a socket: choose another path", ErrAddress, target)
	}
	return checkLength(target, len(target))
}

func checkLength(path string, length int) error {
	if length > maxSocketPath {
		return fmt.Errorf("%w: the path %s is %d bytes too long for a socket: choose a shorter one", ErrAddress, path, length-maxSocketPath)
	}
	return nil
}

// listenUnix binds the socket in a directory that only its owner can enter. It
// then sets the group and the mode of the socket and moves it to path.
func listenUnix(ctx context.Context, path string, gid int) (net.Listener, error) {
	if err := checkVacant(ctx, path); err != nil {
		return nil, err
	}
	directory, err := os.MkdirTemp(filepath.Dir(path), ".admin")
	if err != nil {
		return nil, fmt.Errorf("admin: the directory of the socket must exist and be writable: %w", err)
	}
	defer os.RemoveAll(directory)
	bound := filepath.Join(directory, "s")
	if err := checkLength(path, max(len(path), len(bound))); err != nil {
		return nil, err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "unix", bound)
	if err != nil {
		return nil, err
	}
	listener.(*net.UnixListener).SetUnlinkOnClose(false)
	s := &socketListener{Listener: listener, path: path}
	if s.file, err = moveSocket(bound, path, gid); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	return s, nil
}

// checkVacant returns an error if path is in use. A socket that no process
// serves is not in use.
func checkVacant(ctx context.Context, path string) error {
	found, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("admin: %w", err)
	case found.Mode().Type() != fs.ModeSocket:
		return fmt.Errorf("%w: %s is not a socket: remove it, or choose another path", ErrInUse, path)
	}
	dialer := net.Dialer{Timeout: dialTimeout}
	conn, err := dialer.DialContext(ctx, "unix", path)
	switch {
	case err == nil:
		_ = conn.Close()
		return fmt.Errorf("%w: another process serves %s: stop it, or choose another path", ErrInUse, path)
	case oserror.Is(err, syscall.ECONNREFUSED), errors.Is(err, fs.ErrNotExist):
		return nil
	}
	return fmt.Errorf("%w: another process may serve %s; remove the file if no process serves it: %w", ErrInUse, path, err)
}

// moveSocket sets the group and the mode of a socket and moves it to path. It
// returns the file there.
func moveSocket(bound, path string, gid int) (fs.FileInfo, error) {
	mode := fs.FileMode(0o600)
	if gid >= 0 {
		if err := os.Lchown(bound, -1, gid); err != nil {
			return nil, fmt.Errorf("admin: cannot assign the socket to the group %d: add the user of this process to the group: %w", gid, err)
		}
		mode = 0o660
	}
	if err := os.Chmod(bound, mode); err != nil {
		return nil, err
	}
	file, err := os.Lstat(bound)
	if err != nil {
		return nil, err
	}
	return file, os.Rename(bound, path)
}

// socketListener is a listener whose socket was moved after binding.
type socketListener struct {
	net.Listener
	path string
	file fs.FileInfo
	once sync.Once
}

// Addr returns the path of the socket.
func (s *socketListener) Addr() net.Addr { return &net.UnixAddr{Name: s.path, Net: "unix"} }

// Close closes the listener. It removes the file, unless another process has
// replaced it.
func (s *socketListener) Close() error {
	s.once.Do(func() {
		if found, err := os.Lstat(s.path); err == nil && os.SameFile(found, s.file) {
			_ = os.Remove(s.path)
		}
	})
	return s.Listener.Close()
}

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
// Only the owner of a socket file can use it (mode 0600). It accepts no
// connection before it has that mode, and on Linux it never has a wider one.
// Closing the listener removes the file. Listen replaces a socket that a dead
// process has left behind. If another process serves the socket, or the file is
// not a socket, Listen returns ErrInUse.
//
// On Windows, a socket has the rights of its directory. So put it into one that
// other users cannot open, such as a folder in %LocalAppData%.
func Listen(ctx context.Context, address string) (net.Listener, error) {
	return ListenForGroup(ctx, address, -1)
}

// ListenForGroup is like Listen, but also gives a group access to the socket (mode 0660). No other group ever has
// access. The process must belong to the group or run as root. The group needs search permission on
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
	return checkLength(target)
}

func checkLength(path string) error {
	if len(path) > maxSocketPath {
		return fmt.Errorf("%w: the path %s is %d bytes too long for a socket: choose a shorter one", ErrAddress, path, len(path)-maxSocketPath)
	}
	return nil
}

// listenUnix replaces a socket that no process serves.
func listenUnix(ctx context.Context, path string, gid int) (net.Listener, error) {
	if err := checkLength(path); err != nil {
		return nil, err
	}
	if err := vacate(ctx, path); err != nil {
		return nil, err
	}
	listener, err := bindSocket(path, gid)
	if err != nil {
		return nil, err
	}
	file, err := os.Lstat(path)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("admin: %w", err), listener.Close())
	}
	return &socketListener{Listener: listener, path: path, file: file}, nil
}

// bindError explains why the file of a socket could not be created.
func bindError(path string, err error) error {
	if oserror.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%w: another process has just created %s: stop it, or choose another path", ErrInUse, path)
	}
	return fmt.Errorf("admin: the directory of the socket must exist and be writable: %w", err)
}

// vacate removes a socket that no process serves. It returns an error if path
// is in use.
func vacate(ctx context.Context, path string) error {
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
		return removeAbandoned(path)
	}
	return fmt.Errorf("%w: another process may serve %s; remove the file if no process serves it: %w", ErrInUse, path, err)
}

// removeAbandoned removes a socket that no process serves.
func removeAbandoned(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return bindError(path, err)
	}
	return nil
}

// socketListener is a listener that removes its own socket.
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

//go:build unix

package admin

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// Package net binds a socket and listens in one step, which would let others connect before the file has its mode. This file
// takes the steps one by one. Binding under another name and renaming would be as safe, but systemd-tmpfiles then deletes the
// file as unused, because it spares only the paths that the kernel lists as bound.

// The modes of a socket without and with a group.
const (
	ownerMode = 0o600
	groupMode = 0o660
)

// bindSocket creates a socket at path, which must be vacant. Closing the listener does not remove the file. A negative gid
// means no group.
func bindSocket(path string, gid int) (net.Listener, error) {
	syscall.ForkLock.RLock() // a program that starts meanwhile must not inherit the socket
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fd)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, fmt.Errorf("admin: %w", os.NewSyscallError("socket", err))
	}
	socket := os.NewFile(uintptr(fd), path)
	defer socket.Close() // the listener has a copy

	// Linux gives the file the mode of the socket. On other systems, it has that of the umask at first.
	_ = syscall.Fchmod(fd, ownerMode)
	err = syscall.Bind(fd, &syscall.SockaddrUnix{Name: boundName(path)})
	if err != nil {
		return nil, bindError(path, &fs.PathError{Op: "bind", Path: path, Err: err})
	}
	listener, err := restrictAndListen(socket, fd, gid)
	if err != nil {
		return nil, errors.Join(err, os.Remove(path))
	}
	return listener, nil
}

// restrictAndListen gives the file of a bound socket its group and its mode, and only then accepts connections.
func restrictAndListen(socket *os.File, fd, gid int) (net.Listener, error) {
	mode := fs.FileMode(ownerMode)
	if gid >= 0 {
		if err := os.Lchown(socket.Name(), -1, gid); err != nil {
			return nil, fmt.Errorf("admin: cannot assign the socket to the group %d: add the user of this process to the group: %w", gid, err)
		}
		mode = groupMode
	}
	found, err := os.Lstat(socket.Name())
	if err == nil && found.Mode().Type() != fs.ModeSocket { // Chmod would follow a link
		err = fmt.Errorf("another process has replaced %s: choose a directory that only this user can write to", socket.Name())
	}
	if err == nil {
		err = os.Chmod(socket.Name(), mode)
	}
	if err == nil {
		err = os.NewSyscallError("listen", syscall.Listen(fd, math.MaxInt16)) // the kernel lowers the backlog to its limit
	}
	if err != nil {
		return nil, fmt.Errorf("admin: %w", err)
	}
	return net.FileListener(socket)
}

// boundName returns the name under which the kernel is to list a socket. A cleaner only recognizes an absolute one.
func boundName(path string) string {
	absolute, err := filepath.Abs(path)
	isSamePlace := err == nil && !strings.Contains(path, "..") // after a link, ".." leads elsewhere
	switch {
	case isSamePlace && len(absolute) <= maxSocketPath:
		return absolute
	case strings.HasPrefix(path, "@"): // it would name an abstract socket, which every user can reach
		return "./" + path
	}
	return path
}

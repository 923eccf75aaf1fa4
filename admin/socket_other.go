//go:build !unix

package admin

import (
	"errors"
	"net"
)

// bindSocket creates a socket at path, which must be vacant. Closing the listener does not remove the file. Files have neither
// a mode nor a group on this system.
func bindSocket(path string, gid int) (net.Listener, error) {
	if gid >= 0 {
		return nil, errors.New("admin: sockets have no groups on this system: use Listen")
	}
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return nil, bindError(path, err)
	}
	listener.SetUnlinkOnClose(false)
	return listener, nil
}

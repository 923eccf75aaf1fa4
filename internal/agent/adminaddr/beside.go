package adminaddr

import (
	"crypto/rand"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path"
	"strings"
)

// Only one process of a user can have the default socket. Further services on the host have theirs beside it, where a command can
// list them. A command never picks one by itself, because it might stop the wrong process.

// SocketFor returns the name of a socket for the node that listens at an address.
func SocketFor(gossip netip.AddrPort) string {
	switch {
	case gossip.Port() == 0:
		return rand.Text()[:8] + ".sock"
	case gossip.Addr().IsUnspecified():
		return fmt.Sprintf("%d.sock", gossip.Port())
	}
	return fmt.Sprintf("%v-%d.sock", gossip.Addr().WithZone(""), gossip.Port())
}

// Beside returns the address of a socket in the folder of another. On a system without sockets, it is a free port.
func Beside(address, name string) string {
	file, isSocket := strings.CutPrefix(address, "unix://")
	if !isSocket {
		return "tcp://127.0.0.1:0"
	}
	return "unix://" + path.Join(path.Dir(file), name)
}

// Others returns the addresses of the sockets beside the default one.
func Others() (addresses []string) {
	usual, _ := Default(false) // after an error, it is no socket
	file, isSocket := strings.CutPrefix(usual, "unix://")
	if !isSocket {
		return nil
	}
	entries, _ := os.ReadDir(path.Dir(file))
	for _, entry := range entries {
		if entry.Type() == fs.ModeSocket && entry.Name() != path.Base(file) {
			addresses = append(addresses, Beside(usual, entry.Name()))
		}
	}
	return addresses
}

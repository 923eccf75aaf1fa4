package adminaddr

import (
	"crypto/rand"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path"
	"runtime"
	"strings"
)

// Only one process of a user can have the default socket. Further services on the host have theirs beside it, where a command can
// list them. A command never picks one by itself, because it might stop the wrong process.

// SocketFor returns the name of a socket for the node that listens at an address.
func SocketFor(gossip netip.AddrPort) string { return socketOn(runtime.GOOS, gossip) }

func socketOn(system string, gossip netip.AddrPort) string {
	switch {
	case gossip.Port() == 0:
		return rand.Text()[:8] + ".sock"
	case gossip.Addr().IsUnspecified():
		return fmt.Sprintf("%d.sock", gossip.Port())
	}
	name := fmt.Sprintf("%v-%d.sock", gossip.Addr().WithZone(""), gossip.Port())
	if system == "windows" { // where no name can have a colon
		return strings.ReplaceAll(name, ":", "_")
	}
	return name
}

// Beside returns the address of a socket in the folder of another.
func Beside(address, name string) string {
	folder, _ := path.Split(address)
	return folder + name
}

// Others returns the addresses of the sockets beside the default one.
func Others() (addresses []string) {
	usual, err := Default(false)
	if err != nil {
		return nil
	}
	file := strings.TrimPrefix(usual, "unix://")
	entries, _ := os.ReadDir(path.Dir(file))
	for _, entry := range entries {
		if entry.Type() == fs.ModeSocket && entry.Name() != path.Base(file) {
			addresses = append(addresses, Beside(usual, entry.Name()))
		}
	}
	return addresses
}

package config

import (
	"fmt"
	"net/netip"
	"os"
	"runtime"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
)

// DefaultPort is the port of a node whose configuration has no address.
const DefaultPort = 7946

// hostname is a variable for tests.
var hostname = os.Hostname

// setComputedDefaults sets the defaults that depend on the host or on other
// settings.
func (r *reader) setComputedDefaults() {
	if !r.isSet("node_id") {
		id, err := hostID()
		if err != nil {
			r.reportSetting("node_id", Problem{Source: "configuration", Field: "node_id"}, err.Error())
		}
		r.settings.Node.NodeID = id
	}
	r.inheritAll()
	r.setDefaultAddresses()
}

// setDefaultAddresses gives the same address to each transport of the node that has none.
func (r *reader) setDefaultAddresses() {
	s := r.settings
	for name, field := range map[string]*netip.AddrPort{"udp": &s.UDP.Listen, "quic": &s.QUIC.Listen, "tcp": &s.TCP.Listen} {
		if s.uses(name) && !r.isSet(name+".listen") {
			*field = netip.AddrPortFrom(allAddresses(), DefaultPort)
		}
	}
	if s.Transport != "udp" || r.isSet("udp.key_file") || r.isSet("udp.insecure") {
		return
	}
	// Without a key and without a choice of plaintext, only this host can reach the node. The transport then uses the user's key.
	if !r.isSet("udp.listen") {
		s.UDP.Listen = netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), DefaultPort)
	}
	// If listen has a problem, report only that one.
	s.UDP.Insecure = r.places["udp.listen"].isReported
}

// allAddresses returns the address that stands for all addresses of a host. Transports also accept
// it on systems without IPv6. The sockets of OpenBSD and DragonFly BSD have one address family.
func allAddresses() netip.Addr {
	if runtime.GOOS == "openbsd" || runtime.GOOS == "dragonfly" {
		return netip.IPv4Unspecified()
	}
	return netip.IPv6Unspecified()
}

// hostID returns the host name, if it can be a node ID.
func hostID() (string, error) {
	name, err := hostname()
	switch {
	case err != nil:
		return "", fmt.Errorf("is missing, and this host has no name (%w): give a node ID", err)
	case name == "" || len(name) > 64:
		return "", fmt.Errorf("is missing, and the host name %q has %d bytes: give a node ID of 1 to 64 bytes", notation.Abridge(name), len(name))
	case name == "localhost" || strings.HasPrefix(name, "localhost."):
		return "", fmt.Errorf("is missing, and the host name %q is not unique: give a node ID", name)
	}
	return name, nil
}

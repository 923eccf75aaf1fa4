package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/config"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
)

// checkPorts refuses servers that share a port with each other or with a transport. The one that listens later would blame
// another process.
func (c *Config) checkPorts() (err error) {
	for i, s := range c.Servers {
		at := s.port()
		if slices.Contains(Networks(c.Settings), tcp.NetworkName) && overlaps(at, c.Settings.TCP.Listen) {
			err = errors.Join(err, fmt.Errorf("%s %s has the port of the TCP transport, which listens on %v: give it another port, or change %s",
				s.Setting, s.Address, c.Settings.TCP.Listen, c.Settings.KeyOf("tcp.listen")))
		}
		for n, t := range transportPorts(c.Settings) {
			if at == c.Agent.Access.DNS && Networks(c.Settings)[n] != tcp.NetworkName && overlaps(at, t.port()) { // only DNS uses UDP
				err = errors.Join(err, fmt.Errorf("%s has the port %d of %s: give another one", s.Setting, at.Port(), t.Setting))
			}
		}
		for _, other := range c.Servers[:i] {
			if overlaps(at, other.port()) {
				err = errors.Join(err, fmt.Errorf("%s has the port %d of %s: give another one", s.Setting, at.Port(), other.Setting))
			}
		}
	}
	return err
}

// Ports returns the numbers of all ports on which the agent listens.
func (c *Config) Ports() (all []uint16) {
	for _, s := range slices.Concat(c.Servers, transportPorts(c.Settings)) {
		all = append(all, s.port().Port())
	}
	return all
}

// ListenAddresses returns the addresses of a node's transports, the preferred one first.
func ListenAddresses(s *config.Settings) (all []netip.AddrPort) {
	for _, t := range transportPorts(s) {
		all = append(all, t.port())
	}
	return all
}

// port returns the address of a server. It is not valid for a Unix socket, and has only the port for a host name.
func (s Server) port() netip.AddrPort {
	host, port, _ := net.SplitHostPort(strings.TrimPrefix(s.Address, "tcp://"))
	ip, _ := netip.ParseAddr(strings.Replace(cmp.Or(host, "::"), "localhost", "127.0.0.1", 1))
	number, _ := strconv.ParseUint(port, 10, 16)
	return netip.AddrPortFrom(ip.Unmap(), uint16(number))
}

// overlaps reports whether a server would take what is sent to another listener.
func overlaps(server, other netip.AddrPort) bool {
	if other.Port() == 0 || server.Port() != other.Port() {
		return false
	}
	ip := server.Addr()
	return ip.IsUnspecified() || ip == other.Addr() || other.Addr().IsUnspecified() && (other.Addr().Is6() || ip.Is4())
}

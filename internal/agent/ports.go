package agent

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/hearsay-gossip/hearsay/transport/tcp"
)

// checkPorts refuses servers that share a port with each other or with a transport. The one that listens later would blame
// another process.
func (c *agentConfig) checkPorts() (err error) {
	for i, s := range c.servers {
		at := s.port()
		if slices.Contains(Networks(c.settings), tcp.Network) && overlaps(at, c.settings.TCP.Listen) {
			err = errors.Join(err, fmt.Errorf("%s %s has the port of the TCP transport, which listens on %v: give it another port, or change %s",
				s.setting, s.address, c.settings.TCP.Listen, c.settings.KeyOf("tcp.listen")))
		}
		for n, t := range transportPorts(c.settings) {
			if at == c.agent.Access.DNS && Networks(c.settings)[n] != tcp.Network && overlaps(at, t.port()) { // only DNS uses UDP
				err = errors.Join(err, fmt.Errorf("%s has the port %d of %s: give another one", s.setting, at.Port(), t.setting))
			}
		}
		for _, other := range c.servers[:i] {
			if overlaps(at, other.port()) {
				err = errors.Join(err, fmt.Errorf("%s has the port %d of %s: give another one", s.setting, at.Port(), other.setting))
			}
		}
	}
	return err
}

// ports returns the numbers of all ports on which the agent listens.
func (c *agentConfig) ports() (all []uint16) {
	for _, s := range slices.Concat(c.servers, transportPorts(c.settings)) {
		all = append(all, s.port().Port())
	}
	return all
}

// port returns the address of a server. It is not valid for a Unix socket, and has only the port for a host name.
func (s server) port() netip.AddrPort {
	host, port, _ := net.SplitHostPort(strings.TrimPrefix(s.address, "tcp://"))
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

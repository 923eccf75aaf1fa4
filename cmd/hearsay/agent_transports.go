package main

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/config"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// networksOf returns the names of a node's transports, the preferred one first.
func networksOf(s *config.Settings) []string {
	return append([]string{s.Transport}, s.AdditionalTransports...)
}

// remedyByFlags returns what the remedy for missing keys or certificates needs besides settings, or "".
func (a *agent) remedyByFlags(problems []config.Problem) string {
	lacks := func(key string) bool {
		return slices.ContainsFunc(problems, func(p config.Problem) bool { return p.Field == key })
	}
	if lacks("udp.key_file") {
		return "to accept other hosts, give -key FILE, or -insecure for plaintext"
	}
	if lacks("tcp.cert_file") {
		if s, _, err := a.load("tcp.insecure=true"); err == nil { // what would fail next?
			if err := a.checkUDPFlags(s); err != nil {
				return err.Error()
			}
		}
	}
	return ""
}

// checkUDPFlags refuses a flag that stands for a setting of UDP, if it would have no effect.
func (a *agent) checkUDPFlags(s *config.Settings) error {
	if slices.Contains(networksOf(s), udp.NetworkName) {
		return nil
	}
	for _, key := range []string{"udp.listen", "udp.key_file", "udp.insecure"} {
		flag := a.names.shorthands[key]
		isInherited := slices.ContainsFunc(s.Values(), func(v config.Value) bool { return v.Source == key })
		if slices.Contains(a.names.used[key], flag) && !isInherited {
			return usagef("%s is for UDP, but the transport is %[2]s: remove it, and change the settings of %[2]s in the file or with -set", flag, s.Transport)
		}
	}
	return nil
}

// checkTCPPort refuses servers of the agent on the port of the TCP transport. They listen before the node does, which
// would then blame another process.
func (a *agent) checkTCPPort(s *config.Settings, own *settings.Agent) (err error) {
	if !slices.Contains(networksOf(s), tcp.Network) {
		return nil
	}
	adminAt := a.address
	if adminAt == "" { // with -check
		adminAt, _ = defaultAddress(systemFolder, false) // only a socket's path can fail
	}
	for _, server := range []struct{ name, address string }{
		{adminSource(adminAt), adminAt}, {"-read-only", own.Access.ReadOnly}, {"-dns", own.Access.DNS.String()},
		{"-metrics", a.metrics}, {"-web", a.web},
	} {
		if overlaps(strings.TrimPrefix(server.address, "tcp://"), s.TCP.Listen) {
			err = errors.Join(err, fmt.Errorf("%s %s has the port of the TCP transport, which listens on %v: give it another port, or change tcp.listen",
				server.name, server.address, s.TCP.Listen))
		}
	}
	return err
}

// overlaps reports whether a listener at host:port would take connections to another one. It looks up no name.
func overlaps(address string, other netip.AddrPort) bool {
	host, port, _ := net.SplitHostPort(address)
	if other.Port() == 0 || port != strconv.Itoa(int(other.Port())) {
		return false
	}
	ip, _ := netip.ParseAddr(strings.Replace(host, "localhost", "127.0.0.1", 1))
	return host == "" || ip.IsUnspecified() || ip == other.Addr() || other.Addr().IsUnspecified() && (other.Addr().Is6() || ip.Is4())
}

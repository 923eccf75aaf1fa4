package config

import (
	"fmt"
	"net/netip"
	"regexp"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/notation"
)

// accessSettings are the agent's settings for DNS and access to the admin API.
func accessSettings() []setting {
	return []setting{
		parsed("agent.dns", "address", parseDNSAddress, func(s *Settings) *netip.AddrPort { return &s.agent.Access.DNS },
			"Answer DNS queries for the available members at this address, over UDP and TCP. A port alone, such as `8600` or `:8600`, "+
				"is on 127.0.0.1. Other hosts need an address such as `0.0.0.0:8600`.").withDefault("none"),
		parsed("agent.dns_domain", "domain", parseDomain, func(s *Settings) *string { return &s.agent.Access.DNSDomain },
			"The domain of the names that `agent.dns` answers.").withValue("hearsay.internal"),
		text("agent.admin_group", 0, 256, func(s *Settings) *string { return &s.agent.Access.Group },
			"The name or the number of a group whose users may use the socket of the admin API, and so stop the node.").withDefault("none"),
		text("agent.read_only", 0, 256, func(s *Settings) *string { return &s.agent.Access.ReadOnly },
			"A second address of the admin API, which refuses all changes: `unix:///path/of/a/socket` or `tcp://127.0.0.1:port`.").withDefault("none"),
		text("agent.read_only_group", 0, 256, func(s *Settings) *string { return &s.agent.Access.ReadOnlyGroup },
			"The name or the number of a group whose users may use the socket of `agent.read_only`.").withDefault("none"),
		number("agent.max_streams", "", 1, 4096, 16, func(s *Settings) *int { return &s.agent.Access.MaxStreams },
			"How many clients may read streams at each address of the admin API. As many commands may wait beside them."),
	}
}

// parseDNSAddress parses an address. Without an IP address, it is on loopback. An empty text is no address.
func parseDNSAddress(value string) (netip.AddrPort, error) {
	if value == "" {
		return netip.AddrPort{}, nil
	}
	full := withoutLocalhost(value)
	if port := strings.TrimPrefix(full, ":"); !strings.Contains(port, ":") {
		full = "127.0.0.1:" + port
	}
	address, err := netip.ParseAddrPort(full)
	if err != nil || address.Addr().IsMulticast() {
		return netip.AddrPort{}, fmt.Errorf("%q is no address: give a port such as 8600, or an IP address with its port such as 10.0.0.7:8600", notation.Abridge(value))
	}
	return netip.AddrPortFrom(address.Addr().Unmap(), address.Port()), nil
}

// maxDomainBytes leaves room for the longest names below the domain.
const maxDomainBytes = 100

func parseDomain(value string) (string, error) {
	const label = `[a-zA-Z0-9]([a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?`
	domain := strings.TrimSuffix(value, ".")
	if len(domain) > maxDomainBytes || !regexp.MustCompile(`^`+label+`(\.`+label+`)*$`).MatchString(domain) {
		return "", fmt.Errorf("%q is no domain: give up to %d letters, digits, hyphens and dots, such as prod.internal", notation.Abridge(value), maxDomainBytes)
	}
	return strings.ToLower(domain), nil
}

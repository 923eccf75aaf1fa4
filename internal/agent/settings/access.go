package settings

import (
	"fmt"
	"net/netip"
	"regexp"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/config"
)

// Access has the settings for DNS and access to the admin API.
type Access struct {
	// DNS is the address of the DNS server. It is not valid if there is none.
	DNS netip.AddrPort
	// DNSDomain is in lower case, without a dot at its end.
	DNSDomain string
	// DNSAllow are the networks that get records over UDP, besides loopback.
	DNSAllow []Network
	// Group may use the socket of the admin API. It is a name or a number, or empty.
	Group string
	// ReadOnly is a second address of the admin API, or empty. ReadOnlyGroup may use its socket.
	ReadOnly, ReadOnlyGroup string
	// MaxStreams is admin.Config.MaxStreams for each of the two addresses.
	MaxStreams int
}

// accessSettings are the agent's settings for DNS and access to the admin API.
func accessSettings(a *Agent) []config.Setting {
	return []config.Setting{
		config.Parsed("agent.dns", "address", parseDNSAddress, &a.Access.DNS,
			"Address at which to serve DNS records for available members, over UDP and TCP. A bare port, such as `8600` or "+
				"`:8600`, binds to 127.0.0.1. To serve other hosts, use an address such as `0.0.0.0:8600`. Flag: `-dns`.").WithDefault("none"),
		config.Parsed("agent.dns_domain", "domain", parseDomain, &a.Access.DNSDomain,
			"DNS domain that the agent serves. Flag: `-dns-domain`.").WithValue("hearsay.internal"),
		config.List("agent.dns_allow", "list of prefixes", parseNetwork, &a.Access.DNSAllow,
			"Networks whose clients get DNS records over UDP, besides loopback. Others must use TCP. The entry `private` stands "+
				"for all private, shared and link-local addresses. Flag: `-dns-allow`.").WithValue(privateNetworks),
		config.Text("agent.admin_group", 0, 256, &a.Access.Group,
			"Name or ID of a Unix group with access to the admin socket. Its users can stop the node. Flag: `-admin-group`.").WithDefault("none"),
		config.Text("agent.read_only", 0, 256, &a.Access.ReadOnly,
			"Additional address for a read-only admin API: `unix:///path/to/socket` or `tcp://127.0.0.1:port`. Flag: `-read-only`.").WithDefault("none"),
		config.Text("agent.read_only_group", 0, 256, &a.Access.ReadOnlyGroup,
			"Name or ID of a Unix group with access to the read-only socket. Flag: `-read-only-group`.").WithDefault("none"),
		config.Number("agent.max_streams", "", 1, 4096, 16, &a.Access.MaxStreams,
			"Maximum number of streaming clients per admin API address. Blocking commands have a separate limit of the same "+
				"size. Flag: `-max-streams`."),
	}
}

// parseDNSAddress parses an address. Without an IP address, it is on loopback. An empty text is not an address.
func parseDNSAddress(value string) (netip.AddrPort, error) {
	if isNone(value) {
		return netip.AddrPort{}, nil
	}
	full := config.WithoutLocalhost(value)
	if port := strings.TrimPrefix(full, ":"); !strings.Contains(port, ":") {
		full = "127.0.0.1:" + port
	}
	address, err := netip.ParseAddrPort(full)
	if err != nil || address.Addr().IsMulticast() {
		return netip.AddrPort{}, fmt.Errorf("%q is not an address: give a port such as 8600, or an IP address with its port such as 10.0.0.7:8600", notation.Abridge(value))
	}
	return netip.AddrPortFrom(address.Addr().Unmap(), address.Port()), nil
}

// maxDomainBytes leaves room for the longest names below the domain.
const maxDomainBytes = 100

func parseDomain(value string) (string, error) {
	const label = `[a-zA-Z0-9]([a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?`
	domain := strings.TrimSuffix(value, ".")
	if len(domain) > maxDomainBytes || !regexp.MustCompile(`^`+label+`(\.`+label+`)*$`).MatchString(domain) {
		return "", fmt.Errorf("%q is not a domain: give up to %d letters, digits, hyphens and dots, such as prod.internal", notation.Abridge(value), maxDomainBytes)
	}
	return strings.ToLower(domain), nil
}

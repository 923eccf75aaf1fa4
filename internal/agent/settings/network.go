package settings

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/config"
)

// Network is an address prefix, or all networks that the Internet does not route.
type Network struct {
	prefix    netip.Prefix
	isPrivate bool
}

// privateNetworks is the word for the networks that the Internet does not route.
const privateNetworks = "private"

// sharedAddresses are those of RFC 6598, which VPNs and the networks of pods use.
var sharedAddresses = netip.MustParsePrefix("100.64.0.0/10")

func parseNetwork(value string) (Network, error) {
	if strings.EqualFold(value, privateNetworks) {
		return Network{isPrivate: true}, nil
	}
	prefix, err := config.ParsePrefix(value)
	if err != nil {
		return Network{}, fmt.Errorf("%w, or give the word %s", err, privateNetworks)
	}
	if prefix.Addr().Is4In6() {
		prefix = netip.PrefixFrom(prefix.Addr().Unmap(), prefix.Bits()-96)
	}
	return Network{prefix: prefix}, nil
}

// Contains reports whether the network has an address, which must be neither mapped nor have a zone.
func (n Network) Contains(ip netip.Addr) bool {
	if n.isPrivate {
		return ip.IsPrivate() || ip.IsLinkLocalUnicast() || sharedAddresses.Contains(ip)
	}
	return n.prefix.Contains(ip)
}

// String returns the network as a setting has it.
func (n Network) String() string {
	if n.isPrivate {
		return privateNetworks
	}
	return n.prefix.String()
}

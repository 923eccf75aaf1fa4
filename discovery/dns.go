package discovery

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
)

// Lookup finds the IP addresses of a host. *net.Resolver implements it.
type Lookup interface {
	// LookupNetIP returns the addresses of host. network is always "ip", which
	// means IPv4 and IPv6.
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// DNS is a resolver that returns all IPv4 and IPv6 addresses of each name. It
// fits a headless service of Kubernetes and names with several A records.
type DNS struct {
	// Names are host names with ports, such as "gossip.example.com:7946". An
	// address, such as "10.0.0.7:7946" or "[fd00::7]:7946", is returned without
	// a lookup.
	Names []string
	// Lookup looks up the names. The default is net.DefaultResolver.
	Lookup Lookup
}

// Resolve implements Resolver. It looks up all names again at each call, up to
// 16 at a time. If one fails, it still returns the addresses of the others.
func (d DNS) Resolve(ctx context.Context) ([]netip.AddrPort, error) {
	return resolveAll(len(d.Names), func(i int) ([]netip.AddrPort, error) {
		return resolveName(ctx, d.Lookup, d.Names[i])
	})
}

// Seeds returns a resolver for a list of addresses and names with ports, in the
// format of DNS.Names. The error joins the problems of all malformed entries.
func Seeds(seeds ...string) (Resolver, error) {
	var problems []error
	isStatic := true
	addresses := make([]netip.AddrPort, len(seeds))
	for i, seed := range seeds {
		s, err := parseSeed(seed)
		if err != nil {
			problems = append(problems, err)
		}
		isStatic = isStatic && s.address.IsValid()
		addresses[i] = s.address
	}
	switch {
	case len(problems) > 0:
		return nil, errortext.Join(problems...)
	case isStatic:
		return Static(addresses...), nil
	}
	return DNS{Names: slices.Clone(seeds)}, nil
}

// WithPort returns the address of a node with a port, in the format of DNS.Names. An address that
// has a port stays as it is. Otherwise it may be a name, an IPv4 address, or an IPv6 address with
// or without brackets, and gets the given port.
func WithPort(address string, port uint16) string {
	if _, err := netip.ParseAddrPort(address); err == nil {
		return address // below, the port would count as a part of the zone of an IPv6 address
	}
	host, isBracketed := strings.CutPrefix(address, "[")
	if isBracketed {
		host, isBracketed = strings.CutSuffix(host, "]")
	}
	_, err := netip.ParseAddr(host)
	if err == nil || !isBracketed && host != "" && !strings.Contains(address, ":") {
		return net.JoinHostPort(host, strconv.Itoa(int(port)))
	}
	return address
}

// IsStatic reports whether r always returns the same addresses, so that one
// call suffices. It returns false for resolvers of other packages.
func IsStatic(r Resolver) bool {
	switch r := r.(type) {
	case static:
		return true
	case joined:
		return !slices.ContainsFunc(r, func(part Resolver) bool { return !IsStatic(part) })
	}
	return false
}

// seed is an entry of a list. It has either an address, or a host and a port.
type seed struct {
	address netip.AddrPort
	host    string
	port    uint16
}

func parseSeed(text string) (seed, error) {
	invalid := func(problem string) (seed, error) {
		return seed{}, fmt.Errorf("discovery: seed %q %s", text, problem)
	}
	if address, err := netip.ParseAddrPort(text); err == nil {
		address = netip.AddrPortFrom(address.Addr().Unmap(), address.Port())
		if !isNodeAddress(address) {
			return invalid("is not the address of a node: give the address of one host and a port from 1 to 65535")
		}
		return seed{address: address}, nil
	}
	host, service, err := net.SplitHostPort(text)
	if err != nil {
		return invalid(`is not host:port: write it like "node-1.example.com:7946", "10.0.0.7:7946" or "[fd00::7]:7946"`)
	}
	if host == "" {
		return invalid("has no host: write host:port")
	}
	if strings.ContainsAny(host, "/@ \t") { // such as a URL, or an endpoint with its network
		return invalid(`has no valid host: write it like "node-1.example.com:7946", "10.0.0.7:7946" or "[fd00::7]:7946"`)
	}
	port, err := strconv.ParseUint(service, 10, 16)
	if err != nil || port == 0 {
		return invalid("has no valid port: give a number from 1 to 65535")
	}
	return seed{host: host, port: uint16(port)}, nil
}

func resolveName(ctx context.Context, lookup Lookup, name string) ([]netip.AddrPort, error) {
	s, err := parseSeed(name)
	if err != nil {
		return nil, err
	}
	if s.address.IsValid() {
		return []netip.AddrPort{s.address}, nil
	}
	if lookup == nil {
		lookup = net.DefaultResolver
	}
	ips, err := lookup.LookupNetIP(ctx, "ip", s.host)
	found := make([]netip.AddrPort, len(ips))
	for i, ip := range ips {
		found[i] = netip.AddrPortFrom(ip, s.port)
	}
	switch {
	case err != nil:
		return found, fmt.Errorf("discovery: seed %q: %w", name, err)
	case len(found) == 0:
		return nil, fmt.Errorf("discovery: seed %q: the name has no addresses", name)
	}
	return found, nil
}

package address

import (
	"cmp"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/membership"
)

// Network is a network on which a node listens.
type Network struct {
	// Name is the name of the network, such as "udp".
	Name string
	// Bound is the address to which the socket is bound.
	Bound netip.AddrPort
	// Configured is the address from the configuration, or the zero value. Port 0 stands for the
	// bound port.
	Configured netip.AddrPort
	// DialsFromOtherPorts means that the port at which peers see the node says nothing, as over TCP.
	DialsFromOtherPorts bool
}

// IsGuess reports whether the network has neither a configured address nor a bound one.
func (n Network) IsGuess() bool {
	return !n.Configured.IsValid() && n.Bound.Addr().IsUnspecified()
}

// lookInterval is the time between two looks at the host. An address that has disappeared is replaced
// after this time.
const lookInterval = time.Second

// Chooser chooses the addresses of one node. Call Step whenever time has passed.
type Chooser struct {
	host     Host
	networks []Network
	chosen   []choice
	// endpoints has the chosen addresses for other goroutines.
	endpoints atomic.Pointer[[]membership.Endpoint]
	// seeds say on which network the operator wants the node. Their routes come before that of any peer.
	seeds []netip.AddrPort
	// haveSeedsMoved is true from a change of that network until the next Step.
	haveSeedsMoved bool
	// last is the argument of the last Step that looked at the host. The next look is due at lookAt.
	last   membership.Reach
	lookAt membership.Instant
	// failed are the addresses at which no member has reached the node since one did at another.
	failed []netip.AddrPort
	// isStuck: no member reaches the node, and there is no other address to try.
	isStuck bool
}

// choice is the address of a network.
type choice struct {
	netip.AddrPort
	// isForeign: the host does not have the address. It is that of an address translation.
	isForeign bool
}

// New chooses the first address of each network. seeds are addresses of other nodes.
func New(host Host, networks []Network, seeds []netip.AddrPort) *Chooser {
	c := &Chooser{host: host, networks: networks, chosen: make([]choice, len(networks)), seeds: seeds}
	for i := range networks {
		c.choose(i, c.candidates(i, membership.Reach{})[0])
	}
	return c
}

func (c *Chooser) choose(i int, address netip.AddrPort) {
	c.chosen[i] = choice{address, !c.host.Has(address.Addr())}
	endpoints := make([]membership.Endpoint, len(c.networks))
	for i, n := range c.networks {
		endpoints[i] = membership.Endpoint{Network: n.Name, Address: c.chosen[i].AddrPort}
	}
	c.endpoints.Store(&endpoints)
}

// SetSeeds replaces the seeds, as when their names resolve after the start. If they are all on another network, so is the node.
func (c *Chooser) SetSeeds(seeds []netip.AddrPort) {
	if len(seeds) == 0 || slices.Equal(seeds, c.seeds) || !slices.ContainsFunc(c.networks, Network.IsGuess) {
		return
	}
	before, _ := c.routesTo(firstTargets(c.seeds))
	after, _ := c.routesTo(firstTargets(seeds))
	isKept := slices.ContainsFunc(after, func(source netip.Addr) bool { return slices.Contains(before, source) })
	c.seeds = seeds
	if len(before) > 0 && len(after) > 0 && !isKept {
		c.haveSeedsMoved = true
	}
}

// Endpoints returns the chosen addresses, which the caller must not change. It is safe for concurrent use.
func (c *Chooser) Endpoints() []membership.Endpoint { return *c.endpoints.Load() }

// Observed returns the address at which peers see the node, with the bound port if the one that they see says nothing.
func (c *Chooser) Observed(r membership.Reach) netip.AddrPort {
	for _, n := range c.networks {
		if n.Name == r.Observed.Network && n.DialsFromOtherPorts {
			return netip.AddrPortFrom(r.Observed.Address.Addr(), n.Bound.Port())
		}
	}
	return r.Observed.Address
}

// OtherSource returns the address from which the host sends to one of the targets, if the node does not advertise it on its first
// network. Otherwise it returns the zero value.
func (c *Chooser) OtherSource(targets []netip.AddrPort) netip.Addr {
	advertised := c.chosen[0].Addr()
	for _, target := range firstTargets(targets) {
		source := c.networks[0].Bound.Addr()
		if source.IsUnspecified() {
			source, _ = c.host.Route(target) // without a route, nothing leaves
		}
		source = source.Unmap().WithZone("")
		isComparable := source.IsValid() && !source.IsUnspecified() && source.IsLoopback() == advertised.IsLoopback()
		if isComparable && source != advertised {
			return source
		}
	}
	return netip.Addr{}
}

// firstTargets limits the routes that a running node looks up.
func firstTargets(targets []netip.AddrPort) []netip.AddrPort { return targets[:min(len(targets), 8)] }

// Stuck reports that no member reaches the node at its addresses, and that the Chooser has no other.
// Only a change of the configuration or of the network helps.
func (c *Chooser) Stuck() bool { return c.isStuck }

// Step chooses again if there is a reason, and reports whether an address has changed.
func (c *Chooser) Step(now membership.Instant, r membership.Reach) (hasChanged bool) {
	if r.Reached {
		c.failed, c.isStuck = nil, false
	}
	isNew := r.Unreached != c.last.Unreached || r.Observed != c.last.Observed || isRemote(r.Peer) && !isRemote(c.last.Peer)
	if !isNew && !c.haveSeedsMoved && now < c.lookAt {
		return false
	}
	c.last, c.lookAt = r, now.Add(lookInterval)
	if r.Unreached {
		for _, chosen := range c.chosen {
			if !slices.Contains(c.failed, chosen.AddrPort) {
				c.failed = append(c.failed, chosen.AddrPort)
			}
		}
	}
	for i := range c.networks {
		if !c.isDoubtful(i, r) {
			continue
		}
		candidates := c.candidates(i, r)
		best := slices.IndexFunc(candidates, func(a netip.AddrPort) bool { return !slices.Contains(c.failed, a) })
		if next := candidates[max(best, 0)]; next != c.chosen[i].AddrPort {
			c.choose(i, next)
			hasChanged = true
		}
	}
	c.isStuck = r.Unreached && !hasChanged
	c.haveSeedsMoved = false
	return hasChanged
}

// isDoubtful reports whether the address of a network may have to change. An address at which a
// member has reached the node stays, unless the host has lost it, only the host itself can use it, or the seeds have moved.
func (c *Chooser) isDoubtful(i int, r membership.Reach) bool {
	chosen := c.chosen[i]
	switch {
	case !c.networks[i].IsGuess():
		return false
	case c.haveSeedsMoved, r.Unreached, !r.Reached && isRemote(r.Peer):
		return true
	case chosen.Addr().IsLoopback():
		return !r.Reached || isRemote(r.Peer)
	}
	return !chosen.isForeign && !c.host.Has(chosen.Addr())
}

// isRemote reports whether a peer has an address of another host, or of a network interface.
func isRemote(peer netip.AddrPort) bool { return peer.IsValid() && !peer.Addr().IsLoopback() }

// candidates returns the addresses that other nodes may reach, the best one first. There is always
// one, so that the node can start and learn a better one.
func (c *Chooser) candidates(i int, r membership.Reach) []netip.AddrPort {
	n := &c.networks[i]
	port := n.Bound.Port()
	switch {
	case n.Configured.IsValid():
		return []netip.AddrPort{netip.AddrPortFrom(n.Configured.Addr().Unmap(), cmp.Or(n.Configured.Port(), port))}
	case !n.Bound.Addr().IsUnspecified():
		return []netip.AddrPort{netip.AddrPortFrom(n.Bound.Addr().Unmap().WithZone(""), port)}
	}
	var found []netip.AddrPort
	add := func(ip netip.Addr, port uint16) {
		ip = ip.Unmap().WithZone("")
		if accepts(n.Bound.Addr(), ip) {
			found = append(found, netip.AddrPortFrom(ip, port))
		}
	}
	for _, ip := range c.sources(r.Peer) {
		add(ip, port)
	}
	if observed := c.Observed(r); isUsable(observed) && isRemote(observed) {
		if r.Observed.Network == n.Name {
			add(observed.Addr(), observed.Port())
		}
		add(observed.Addr(), port)
	}
	interfaces := c.host.Addresses()
	if chosen := c.chosen[i]; len(interfaces) == 0 && isRemote(chosen.AddrPort) && c.host.Has(chosen.Addr()) {
		found = append(found, chosen.AddrPort) // the host cannot be asked, as without a free file descriptor
	}
	slices.SortStableFunc(interfaces, func(a, b netip.Addr) int { return rank(a) - rank(b) })
	for _, ip := range interfaces {
		if !ip.IsLoopback() {
			add(ip, port)
		}
	}
	if len(found) == 0 {
		add(loopback(n.Bound.Addr()), port)
	}
	if !found[0].Addr().IsLoopback() {
		// IPv4 first: nodes that have a socket for IPv4 alone reach no other address.
		slices.SortStableFunc(found, func(a, b netip.AddrPort) int { return min(rank(a.Addr()), 1) - min(rank(b.Addr()), 1) })
	}
	return found
}

// sources returns the addresses from which this host reaches the seeds, and then the peer. A loopback address is one of them
// only if all targets are meant for nodes on one host. A host often has its own name among the seeds, and an address such as
// 127.0.1.1 for it in /etc/hosts.
func (c *Chooser) sources(peer netip.AddrPort) []netip.Addr {
	targets := c.seeds
	if isRemote(peer) {
		targets = append(slices.Clone(firstTargets(c.seeds)), peer)
	}
	remote, local := c.routesTo(targets)
	if len(remote) == 0 && len(local) == len(targets) {
		return local
	}
	return remote
}

// routesTo returns the addresses from which this host reaches the targets on other hosts, and those on localhost.
func (c *Chooser) routesTo(targets []netip.AddrPort) (remote, local []netip.Addr) {
	for _, target := range targets {
		source, err := c.host.Route(target)
		switch {
		case err != nil || source.IsUnspecified():
		case !source.IsLoopback():
			remote = append(remote, source)
		case isLocalhost(target.Addr()):
			local = append(local, source)
		}
	}
	return remote, local
}

func isLocalhost(ip netip.Addr) bool {
	return ip.Unmap() == netip.AddrFrom4([4]byte{127, 0, 0, 1}) || ip == netip.IPv6Loopback()
}

// loopback returns the loopback address for a socket that is bound to an unspecified address.
func loopback(unspecified netip.Addr) netip.Addr {
	if unspecified.Is4() {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return netip.IPv6Loopback()
}

// rank orders the addresses of interfaces: global IPv4, global IPv6, link-local, loopback.
func rank(ip netip.Addr) int {
	switch {
	case ip.IsGlobalUnicast() && ip.Is4():
		return 0
	case ip.IsGlobalUnicast():
		return 1
	case ip.IsLinkLocalUnicast():
		return 2
	}
	return 3
}

// accepts reports whether a socket that is bound to an unspecified address receives datagrams for ip.
// A socket bound to [::] receives IPv4, too.
func accepts(unspecified, ip netip.Addr) bool { return unspecified.Is6() || ip.Is4() }

// isUsable reports whether other nodes can use an address.
func isUsable(a netip.AddrPort) bool {
	ip := a.Addr()
	return a.IsValid() && a.Port() != 0 && !ip.IsUnspecified() && !ip.IsMulticast() && ip.Zone() == ""
}

package membership

import (
	"net/netip"
	"slices"
	"time"
)

// maxDiscovered limits the discovered seeds. A new one replaces the oldest.
const maxDiscovered = 8

// seedList holds the configured seeds in their order, and after them the discovered
// ones.
type seedList struct {
	list []seed
	// nextDiscoveryAt is the earliest time of the next discovery. It limits the Joins
	// that an attacker can direct to other hosts with forged source addresses.
	nextDiscoveryAt Instant
}

// set replaces the seeds. Seeds that stay keep their state.
func (l *seedList) set(now Instant, addresses []netip.AddrPort, isSelf func(netip.AddrPort) bool) {
	old := l.list
	l.list = make([]seed, 0, min(len(addresses), maxSeeds))
	for _, address := range addresses {
		address = netip.AddrPortFrom(address.Addr().Unmap(), address.Port())
		usable := address.IsValid() && address.Port() != 0 && !address.Addr().IsUnspecified()
		if !usable || len(l.list) == maxSeeds || seedIndex(l.list, address) >= 0 {
			continue
		}
		if i := seedIndex(old, address); i >= 0 {
			l.list = append(l.list, old[i])
			l.list[len(l.list)-1].origin = seedConfigured
			continue
		}
		l.list = append(l.list, seed{address: address, identity: configuredIdentity(isSelf(address)), dueAt: now})
	}
}

// reviewOwn decides again which seeds are this node, after its endpoints have changed. Another node can run at an
// address that it has had.
func (l *seedList) reviewOwn(isSelf func(netip.AddrPort) bool) {
	for i := range l.list {
		if s := &l.list[i]; !s.echoes() || !s.address.Addr().IsLoopback() { // that one stays on this host
			s.identity = configuredIdentity(isSelf(s.address))
		}
	}
}

// stagger lets the first Joins follow that to some seed at a distance. Usually one
// connection is enough then, and the seeds share the joining nodes.
func (l *seedList) stagger(now Instant, first int, distance time.Duration) {
	for i := range l.list {
		if s := &l.list[(first+i)%len(l.list)]; s.attempts == 0 && s.progress != seedAnswered {
			s.dueAt = now.Add(time.Duration(min(i, 1)) * distance)
		}
	}
}

// staggerPeriods is the time after which the other seeds are due. In a crowd, the handshake with the first one takes a period
// or two. If each node then began two more, the seeds would answer none of them for ten.
const staggerPeriods = 3

// hurry ends stagger.
func (l *seedList) hurry(now Instant) { l.stagger(now, 0, 0) }

// discover adds the source address of an envelope from the node with a key. The next discovery
// is possible after gap.
func (l *seedList) discover(now Instant, key uint64, address netip.AddrPort, network int, gap time.Duration) {
	if now < l.nextDiscoveryAt || seedIndex(l.list, address) >= 0 {
		return
	}
	replaced, count := -1, 0
	for i := range l.list {
		if s := &l.list[i]; s.origin == seedDiscovered {
			count++
			if replaced < 0 || s.key == key {
				replaced = i
			}
		}
	}
	if count == maxDiscovered || replaced >= 0 && l.list[replaced].key == key {
		l.list = slices.Delete(l.list, replaced, replaced+1)
	}
	l.nextDiscoveryAt = now.Add(gap)
	l.list = append(l.list, seed{key: key, address: address, network: network, dueAt: now, origin: seedDiscovered, isReported: true})
}

// remember adds addresses of the last run as discovered seeds, as far as there is room.
func (l *seedList) remember(now Instant, earlier []seed) {
	count := countFunc(l.list, func(s seed) bool { return s.origin == seedDiscovered })
	for _, s := range earlier {
		if count < maxDiscovered && !s.isSelf() && seedIndex(l.list, s.address) < 0 {
			l.list = append(l.list, seed{address: s.address, network: s.network, dueAt: now, origin: seedDiscovered, isReported: true})
			count++
		}
	}
}

func (l *seedList) addresses() []netip.AddrPort {
	addresses := make([]netip.AddrPort, len(l.list))
	for i := range l.list {
		addresses[i] = l.list[i].address
	}
	return addresses
}

func seedIndex(seeds []seed, address netip.AddrPort) int {
	return slices.IndexFunc(seeds, func(s seed) bool { return s.address == address })
}

// remoteCount returns the number of seeds that are not this node.
func (l *seedList) remoteCount() int {
	return countFunc(l.list, func(s seed) bool { return !s.isSelf() })
}

package sim

import (
	"cmp"
	"net/netip"

	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// zonePair names two zones, in alphabetical order.
type zonePair [2]string

func pairOf(a, b string) zonePair { return zonePair{min(a, b), max(a, b)} }

// Site returns the zone in which the node's host stands. SetZone does not move it.
func (n *Node) Site() string { return cmp.Or(n.settings.Site, n.settings.Zone) }

// SetZoneLink sets the link between two different zones, in both directions, in place of Options.ZoneLink.
// Links that SetLink has set come first.
func (nw *Network) SetZoneLink(a, b string, link memory.Link) error {
	if err := link.Validate(); err != nil {
		return err
	}
	nw.zoneLinks[pairOf(a, b)] = link
	nw.ChooseLinks(nw.zoneLink)
	return nil
}

// zoneLink returns the link between two addresses of the memory network, if they are in zones that have one.
func (nw *Network) zoneLink(from, to netip.AddrPort) (link memory.Link, ok bool) {
	a, b := nw.lastAt[from], nw.lastAt[to]
	if a == nil || b == nil || a.Site() == b.Site() {
		return link, false
	}
	if link, ok = nw.zoneLinks[pairOf(a.Site(), b.Site())]; ok {
		return link, true
	}
	link = nw.cluster.options.ZoneLink
	return link, link != memory.Link{}
}

// crossesZones reports whether a datagram of a node goes to another zone.
func (nw *Network) crossesZones(from *Node, target netip.AddrPort) bool {
	if !nw.hasZones {
		return false
	}
	to := nw.lastAt[target]
	if nw.hosts != nil {
		to = cmp.Or(nw.hosts.owners[target], to)
	}
	return to != nil && to.Site() != from.Site()
}

package gossiper

import "net/netip"

// linkZones completes link-local IPv6 addresses. Such an address needs a zone, the name of an interface of this host. So the
// address in a member's record has none, and the system would send on any interface, or refuse. But seeds and the sources of
// envelopes have one, which tells on which link the members are.
//
// The zero value knows no zone. Only the goroutine that takes the steps uses it.
type linkZones struct {
	// heard has the zone from which each address, without its zone, has last sent an envelope.
	heard map[netip.Addr]string
	// usual is the zone for all other addresses: that of the first envelope or, until then, of the latest seed.
	usual string
	// isNeeded is true once the protocol has sent to an address that needed completion.
	isNeeded bool
}

// maxHeardZones bounds linkZones.heard.
const maxHeardZones = 4096

// noteSource records the source of an envelope, which has a zone.
func (z *linkZones) noteSource(source netip.Addr) {
	if z.heard == nil {
		z.heard, z.usual = make(map[netip.Addr]string), source.Zone()
	}
	if len(z.heard) >= maxHeardZones {
		clear(z.heard)
	}
	z.heard[source.WithZone("")] = source.Zone()
}

// complete returns a target with its zone, if it needs one and that is known.
func (z *linkZones) complete(target netip.AddrPort) netip.AddrPort {
	ip := target.Addr()
	if !ip.Is6() || !ip.IsLinkLocalUnicast() {
		return target
	}
	if ip.Zone() != "" {
		if z.heard == nil {
			z.usual = ip.Zone()
		}
		return target
	}
	zone, isHeard := z.heard[ip]
	if !isHeard {
		zone = z.usual
	}
	z.isNeeded = true
	return netip.AddrPortFrom(ip.WithZone(zone), target.Port())
}

// restore returns the target of a notice as the protocol knows it.
func (z *linkZones) restore(target netip.AddrPort) netip.AddrPort {
	if !z.isNeeded {
		return target
	}
	return netip.AddrPortFrom(target.Addr().WithZone(""), target.Port())
}

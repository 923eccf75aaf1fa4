package membership

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// This file finds the route to a member: the network (transport) and address to which this node sends.
//
// A member can listen on several networks. The preferred one is the first in this node's Config.Endpoints that the member
// has too. If the member responds only on another network, that becomes its fallback route until the preferred one works
// again. The prober and the routeCheck report each response to noteAnswerVia.

// fallbackRoute is the network of a member that does not answer through the preferred one. This happens while a
// cluster moves to a new network and a firewall still blocks its port. Such members must stay alive and receive updates.
type fallbackRoute struct {
	// network is the name of the transport on which the member has last responded.
	network string
	// answers counts the member's responses in a row that came on another network than the preferred one. 0 means that there is
	// no fallback route.
	answers int
	// countsAt is the earliest time at which answers rises again, so that a burst of responses counts only once.
	countsAt Instant
	// retryAt is when the routeCheck tries the preferred network again.
	retryAt Instant
}

// reportedAnswers is the value of fallbackRoute.answers at which a FallbackRouteUsed event reports the route. A single lost
// packet on the preferred network should cause no event.
const reportedAnswers = 3

// route returns where to send to a member: its fallback route if it has one, and otherwise its preferred route. There is no
// route if the member is quarantined, shares no network with this node, or advertises this node's own address.
func (p *peers) route(e *records.Entry) (destination, bool) {
	if len(p.cfg.Endpoints) > 1 {
		if d := p.trackingOf(e.Key()).fallback; d.answers > 0 && !p.quarantine.has(e) {
			if to, ok := p.routeVia(d.network, e); ok {
				return to, true
			}
		}
	}
	return p.preferredRoute(e)
}

// preferredRoute returns the address of a member on the first of this node's networks
// at which it listens. Probes always try it first.
func (p *peers) preferredRoute(e *records.Entry) (destination, bool) { return p.routeExcept("", e) }

// alternateRoute returns the address of a member on the next network after the
// preferred one, or the preferred address if there is no other.
func (p *peers) alternateRoute(e *records.Entry) (destination, bool) {
	first, hasFirst := p.preferredRoute(e)
	if to, ok := p.routeExcept(first.network, e); ok {
		return to, true
	}
	return first, hasFirst
}

// hasFallbackRoute reports whether the member with a key has lately responded only on another network than the preferred one.
func (p *peers) hasFallbackRoute(key uint64) bool {
	return p.trackingOf(key).fallback.answers > 0
}

// hasSecondRoute reports whether this node can send to a member on several networks.
func (p *peers) hasSecondRoute(e *records.Entry) bool {
	first, _ := p.preferredRoute(e)
	_, ok := p.routeExcept(first.network, e)
	return ok
}

// routeExcept returns the most preferred route to a member that does not use the given network. "" excludes none.
func (p *peers) routeExcept(network string, e *records.Entry) (destination, bool) {
	for i := range p.cfg.Endpoints {
		if to, ok := p.routeVia(p.cfg.Endpoints[i].Network, e); ok && to.network != network && !p.quarantine.has(e) {
			return to, true
		}
	}
	return destination{}, false
}

// routeTo is route for the key of a live member.
func (p *peers) routeTo(key uint64) (destination, bool) {
	if e := p.livePeer(key); e != nil {
		return p.route(e)
	}
	return destination{}, false
}

// addressOf is route for a member that is known to have a route, such as a result of pickPeers. Otherwise it returns the
// zero value.
func (p *peers) addressOf(e *records.Entry) destination {
	to, _ := p.route(e)
	return to
}

// isDirect reports whether this node shares a network with a member.
func (p *peers) isDirect(e *records.Entry) bool {
	return records.ShareNetwork(p.cfg.Endpoints, e.Endpoints())
}

// canHelp reports whether helper can probe the member e on this node's behalf. It must share a network with each of the two.
func (p *peers) canHelp(helper, e *records.Entry) bool {
	return helper != e && p.isDirect(helper) && records.ShareNetwork(helper.Endpoints(), e.Endpoints())
}

// isReachable reports whether this node can probe a live member, directly or through a
// helper.
func (p *peers) isReachable(e *records.Entry) bool {
	return p.isDirect(e) || slices.ContainsFunc(p.table.Peers(), func(helper *records.Entry) bool { return p.canHelp(helper, e) })
}

// routeVia returns the address of a member on one network.
func (p *peers) routeVia(network string, e *records.Entry) (destination, bool) {
	endpoint, ok := e.Endpoint(network)
	if !ok || p.cfg.ownAddress(endpoint.Address) {
		return destination{}, false
	}
	return destination{
		address: endpoint.Address, network: network, key: e.Key(), id: e.ID(), version: p.versionFor(e),
	}, true
}

// noteAnswerVia records the network on which a member has acknowledged a probe. The preferred network ends a fallback
// route, and any other network begins or continues one.
func (p *peers) noteAnswerVia(e *records.Entry, network string) {
	if len(p.cfg.Endpoints) == 1 {
		return
	}
	d := p.trackingOf(e.Key()).fallback
	to, ok := p.preferredRoute(e)
	if !ok || to.network == network {
		if d.answers > 0 {
			p.ensureTracked(e).fallback = fallbackRoute{}
		}
		if d.answers >= reportedAnswers {
			p.emit(FallbackRouteUsed{Member: e.ID(), Network: to.network, Recovered: true})
		}
		return
	}
	p.stats.FallbackAnswers++
	route := &p.ensureTracked(e).fallback
	route.network = network
	if p.now < route.countsAt {
		return
	}
	route.answers++
	route.countsAt = p.now.Add(p.cfg.ProbeInterval * 3 / 4)
	if route.answers == reportedAnswers {
		p.emit(FallbackRouteUsed{Member: e.ID(), Network: to.network, Fallback: network})
	}
}

// claimsOwnAddress reports whether a member publishes only addresses that are this
// node's own.
func (p *peers) claimsOwnAddress(e *records.Entry) bool {
	if _, elsewhere := p.route(e); elsewhere || p.quarantine.has(e) {
		return false
	}
	return slices.ContainsFunc(p.cfg.Endpoints, func(own Endpoint) bool { return e.ListensAt(own.Network, own.Address) })
}

// versionFor returns the lowest wire version that both sides support, or 0 if there is none. With the highest, a member that
// is rolled back would drop all that is sent to it. If it has no seeds, it would never rejoin.
func (p *peers) versionFor(e *records.Entry) uint8 {
	lowest, highest := e.WireRange()
	if common := max(lowest, p.cfg.WireMin); common <= min(highest, p.cfg.WireMax) {
		return common
	}
	return 0
}

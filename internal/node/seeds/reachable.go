package seeds

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/node/address"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/transport"
)

// seedProblem is a reason why a node cannot contact some of its seeds.
type seedProblem struct {
	// message is the line of the log, and ended the line when the problem has ended.
	message, ended string
	err            error
	// addresses are the seeds without an answer because of the problem.
	addresses []netip.AddrPort
	// isPermanent: the settings of the node are the cause.
	isPermanent bool
}

// reachableSeeds selects the addresses of seeds to which the node can send.
type reachableSeeds struct {
	// usable are the seeds for the protocol. It is not empty if there is any seed.
	usable []netip.AddrPort
	// leftOut are seeds that the settings of the node exclude, or for whose address family this
	// host has no route, while it has one for the other family. A name often has addresses of both
	// families. The node does not wait for them, but contacts them as soon as there is a route.
	leftOut []netip.AddrPort
	// problem is nil if the node can send to all of usable.
	problem *seedProblem
	// isFinal: all routes exist, so the selection stays the same until the seeds change.
	isFinal bool
}

// seeds returns the selection for the protocol. No address is no answer: a name or a file is often empty while the cluster starts.
// Some addresses are, because the names of hosts that start later may not exist yet.
func (r reachableSeeds) seeds() nodecore.Seeds {
	return nodecore.Seeds{Addresses: r.usable, AreUnknown: len(r.usable) == 0}
}

// Router is the part of an [address.Host] that knows its routes.
type Router interface {
	Route(target netip.AddrPort) (netip.Addr, error)
}

// reachable selects the seeds of found to which a node can send with a transport.
//
// The settings must permit the address: one socket must have its family, and no filter exclude it.
// If they permit no seed, usable contains all of them: without a seed, the node would start a
// cluster of its own.
//
// A socket for all addresses of the host also needs a route. A missing route can come later,
// for example at the start of the host. So the node waits for such a seed, unless the network is
// there and only lacks the address family of the seed.
func reachable(ctx context.Context, h Router, info transport.Info, found []netip.AddrPort) reachableSeeds {
	var r reachableSeeds
	for _, seed := range found {
		if info.Reaches(seed.Addr()) {
			r.usable = append(r.usable, seed)
		} else {
			r.leftOut = append(r.leftOut, seed)
		}
	}
	switch {
	case len(found) == 0:
		return reachableSeeds{isFinal: true}
	case len(r.usable) == 0:
		return reachableSeeds{usable: found, problem: settingsProblem(info, found)}
	case !isBoundToAll(info):
		r.isFinal = true
		return r
	}
	return withRoutes(ctx, h, r)
}

// withRoutes looks for routes to the usable seeds of r.
func withRoutes(ctx context.Context, h Router, r reachableSeeds) reachableSeeds {
	var unrouted []netip.AddrPort
	var hasRoute4, hasRoute6 bool // to other hosts
	for _, seed := range r.usable {
		switch _, err := h.Route(seed); {
		case err != nil:
			unrouted = append(unrouted, seed)
		case !seed.Addr().IsLoopback():
			hasRoute4, hasRoute6 = hasRoute4 || seed.Addr().Is4(), hasRoute6 || seed.Addr().Is6()
		}
	}
	r.isFinal = len(unrouted) == 0
	if r.isFinal || ctx.Err() != nil {
		return r
	}
	var waiting []netip.AddrPort
	for _, seed := range unrouted {
		isElsewhere := hasRoute4 && seed.Addr().Is6() || hasRoute6 && seed.Addr().Is4()
		if isElsewhere || seed.Addr().IsLoopback() && len(unrouted) < len(r.usable) {
			r.leftOut = append(r.leftOut, seed)
		} else {
			waiting = append(waiting, seed)
		}
	}
	r.usable = slices.DeleteFunc(r.usable, func(a netip.AddrPort) bool { return slices.Contains(r.leftOut, a) })
	if len(waiting) > 0 {
		r.problem = &seedProblem{
			message:   "no route to some seeds, retrying; check the network of this host",
			ended:     "routes to all seeds again",
			err:       fmt.Errorf("this host has no route to %s: check its network", address.Sample(waiting)),
			addresses: waiting,
		}
	}
	return r
}

// isBoundToAll reports whether a transport is bound to all addresses of the host.
func isBoundToAll(info transport.Info) bool {
	for _, part := range info.ByNetwork() {
		if part.LocalAddr.Addr().IsUnspecified() {
			return true
		}
	}
	return false
}

// settingsProblem describes seeds that the settings of the node exclude: by their address family
// or by a filter.
func settingsProblem(info transport.Info, seeds []netip.AddrPort) *seedProblem {
	problem := &seedProblem{
		message: "no seed can be reached, retrying", ended: "seeds can be reached again",
		err: familyError(info, seeds), addresses: seeds, isPermanent: true,
	}
	for network, part := range info.ByNetwork() {
		part.Filter = transport.Filter{}
		for _, seed := range seeds {
			if part.Reaches(seed.Addr()) {
				problem.err = fmt.Errorf("the settings %s.allow and %[1]s.deny exclude the seeds, such as %v: permit the addresses of all members", network, seed)
			}
		}
	}
	return problem
}

// familyError names the setting that gives the node a socket for the address family of its seeds.
func familyError(info transport.Info, seeds []netip.AddrPort) error {
	bound, other := info.LocalAddr, netip.IPv6Unspecified()
	has, needs := "IPv6", "IPv4"
	if bound.Addr().Is4() {
		has, needs = needs, has
	}
	isLocal := func(a netip.AddrPort) bool { return a.Addr().IsLoopback() }
	if isLocal(bound) && !slices.ContainsFunc(seeds, func(a netip.AddrPort) bool { return !isLocal(a) }) {
		other = seeds[0].Addr()
	}
	return fmt.Errorf("the node listens on %v and has only %s, but the seeds have only %s, such as %s: set %s.listen to %v",
		bound, has, needs, seeds[0], info.Networks[0], netip.AddrPortFrom(other, bound.Port()))
}

package hearsaymemberlist

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
)

// joinCall is a call of Join that runs. It finds its result in the exchanges, although the original does not say to which
// call one belongs.
type joinCall struct {
	// targets are the arguments that are addresses, and not host names.
	targets []netip.AddrPort
	// exchanges are all since the call began, also those of other calls and of nodes that join this one. Those with a
	// leaver are missing.
	exchanges []*exchange
}

func newJoinCall(arguments []string, defaultPort uint16) *joinCall {
	call := &joinCall{}
	for _, argument := range arguments {
		address := argument[strings.Index(argument, "/")+1:] // after the node's name
		if target, err := netip.ParseAddrPort(address); err == nil {
			call.targets = append(call.targets, target)
		} else if ip, err := netip.ParseAddr(strings.Trim(address, "[]")); err == nil {
			call.targets = append(call.targets, netip.AddrPortFrom(ip, defaultPort))
		}
	}
	return call
}

// result returns what Join returns if some nodes have responded to the original.
func (c *joinCall) result(responded int) (joined int, err error) {
	own := c.ownExchanges(responded)
	for _, e := range own {
		if !e.hasFailed {
			joined++
		}
	}
	switch {
	case joined > 0 || responded == 0:
		return min(joined, responded), nil
	case len(own) == 0:
		return 0, errors.New("hearsaymemberlist: the node that answers is leaving its cluster: join another member, or try again after its restart")
	}
	return 0, errors.New("hearsaymemberlist: a node answers over streams, but its hearsay does not: " +
		"check that packets (UDP) pass, that the labels are equal, and whether its log says that it has refused the Join")
}

// ownExchanges returns the exchanges that name a target. If they are too few, a node was reached by a host name or
// through a proxy, and any exchange may be the call's own.
func (c *joinCall) ownExchanges(responded int) []*exchange {
	var own []*exchange
	for _, e := range c.exchanges {
		if slices.ContainsFunc(c.targets, func(target netip.AddrPort) bool { return e.named[target] }) {
			own = append(own, e)
		}
	}
	if len(own) < responded {
		return c.exchanges
	}
	return own
}

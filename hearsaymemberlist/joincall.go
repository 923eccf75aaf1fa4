package hearsaymemberlist

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

var (
	errLeaver    = errors.New("hearsaymemberlist: the node that answers is leaving its cluster: join another member, or try again after its restart")
	errNoPackets = errors.New("hearsaymemberlist: a node answers over streams, but its hearsay does not: " +
		"check that packets (UDP) pass, that the labels are equal, and whether its log says that it has refused the Join")
)

// joinCall is a call of Join that runs. It finds its result in the exchanges, although the original does not say to which
// call one belongs.
type joinCall struct {
	// targets are the arguments that are addresses, and not host names.
	targets []netip.AddrPort
	// exchanges are all since the call began, also those of other calls and of nodes that join this one.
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
	failed := 0
	var merged []*exchange // without repeats: a node that joins itself sees both sides of the exchange
	for _, e := range c.ownExchanges(responded) {
		isSame := func(other *exchange) bool { return maps.Equal(e.named, other.named) }
		if e.failure != nil {
			failed, err = failed+1, e.failure
		} else if !slices.ContainsFunc(merged, isSame) {
			merged = append(merged, e)
		}
	}
	// Some failures may be those of other calls, and must not cancel a success.
	if joined = max(responded-failed, min(len(merged), responded)); joined > 0 {
		return joined, nil
	}
	return 0, err
}

// ownExchanges returns the exchanges that name a target. If they do not explain all responses, a node was reached by a
// host name or through a proxy, and any exchange may be the call's own.
func (c *joinCall) ownExchanges(responded int) []*exchange {
	var own []*exchange
	for _, e := range c.exchanges {
		if slices.ContainsFunc(c.targets, func(target netip.AddrPort) bool { return e.named[target] }) {
			own = append(own, e)
		}
	}
	reached := 0
	for _, target := range c.targets {
		if slices.ContainsFunc(own, func(e *exchange) bool { return e.named[target] }) {
			reached++
		}
	}
	if min(len(own), reached) < responded {
		return c.exchanges
	}
	return own
}

package hearsay

import "time"

// RoundTrip returns the time in which a datagram travels to a live member and back: the least of eight recent answers
// to this node's probes and calls, without the time of handlers. Measuring it costs no datagram.
//
// A node probes one more member every 2 s. For a member that has not answered it yet, the result is the usual round
// trip to that member's zone. So set Config.Zone if members are far apart: all members without one count as one zone.
//
// The round trip to the node itself is 0. ok is false if the member is not live, or if nobody in its zone has
// answered yet. RoundTrip is cheap, and does not wait for the node's loop.
func (n *Node) RoundTrip(id string) (roundTrip time.Duration, ok bool) {
	return n.core.RoundTrip(n.View(), id)
}

// Nearest returns up to k live members for which filter is true, the one with the least [Node.RoundTrip] first. A
// nil filter accepts all. The node itself comes first, unless filter rejects it. Members without a known round
// trip come next if they are in the node's zone, and else last. Equal ones are sorted by ID.
//
//	others := node.Nearest(3, func(m hearsay.Member) bool { return m.Available() && m.ID != node.ID() })
//
// Each call sorts all accepted members. To choose among a few of them for each request, use RoundTrip.
func (n *Node) Nearest(k int, filter func(Member) bool) []Member {
	return n.core.Nearest(n.View(), k, filter)
}

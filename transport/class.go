package transport

import "github.com/hearsay-gossip/hearsay/internal/data/traffic"

// Class tells a transport what an envelope is for, so that it need not read the envelope. A transport may treat all classes alike.
// A class gives no priority: a probe that overtook many datagrams would advance the replay window, and cause them to be dropped.
type Class = traffic.Class

const (
	// ClassGossip is a probe, or any other envelope of the protocol that has no class of its own. Calls should leave room for it.
	ClassGossip Class = traffic.ClassGossip
	// ClassAnswer is gossip that nothing will answer, so the silence of the peer after it means nothing.
	ClassAnswer Class = traffic.ClassAnswer
	// ClassJoin asks a seed to admit this node. It is worth keeping through a slow handshake.
	ClassJoin Class = traffic.ClassJoin
	// ClassSearch is ClassJoin from a node that is a member already, and looks for a seed that may have restarted.
	ClassSearch Class = traffic.ClassSearch
	// ClassCall has small calls. ClassBulk should leave room for it.
	ClassCall Class = traffic.ClassCall
	// ClassBulk is a part of a large transfer, and may have Info.JumboBytes. On a transport that is Info.Reliable, it waits behind
	// the earlier parts however small it is, and the other classes pass it.
	ClassBulk Class = traffic.ClassBulk
)

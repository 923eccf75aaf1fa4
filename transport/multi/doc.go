// Package multi combines several transports into one. A node can then listen on
// all of them while its cluster migrates from one transport to another:
//
//	opener := multi.Config{Transports: []transport.Opener{
//		quic.Config{…}, // the preferred one
//		udp.Config{…},
//	}}
//
// Most users do not need this package: hearsay.Config.AdditionalTransports and
// the setting additional_transports of a configuration file use it.
//
// # Behaviour
//
// Send uses the transport whose network is Outbound.Network, or the first one
// by default. Poll returns the items of all transports and alternates between
// them. Each item carries the name of its network. Info describes the
// combination, and Info.Parts each transport. An envelope of transport.ClassBulk
// may have the size that its own transport allows; all others must fit each one.
//
// The protocol prefers, for each peer, the first of this node's networks on
// which the peer listens. It answers on the network on which the request
// arrived.
//
// # Security
//
// A node that listens on two transports is only as secure as the weaker one.
// Combine them for the duration of a migration only. Whether Inbound.Identity
// is verified depends on the network on which the envelope arrived.
//
// # Cost
//
// Each Poll and each arrival checks all transports once.
package multi

// Package mesh has the rules by which the transports QUIC and TCP dial, keep and replace their connections, and queue
// envelopes for them. A transport provides a Network and its Conns, and tells the Mesh what arrives.
//
// The documentation of package quic describes the life cycle of a connection.
package mesh

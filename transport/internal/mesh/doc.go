// Package mesh has the rules by which the transports QUIC and TCP dial, keep and replace their connections, and queue
// envelopes for them. A transport provides a Network and its Conns, and tells the Mesh what arrives.
//
// The documentation of package quic describes the life cycle of a connection.
//
// Three other ways to save connections or handshakes do not work. Pairing members by hash would leave some without peers. Encrypting
// datagrams with keys exported from TLS would need a custom record layer. TLS resumption tickets would stay valid after the CA is replaced.
package mesh

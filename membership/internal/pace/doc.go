// Package pace slows the membership protocol down while many nodes start (a thundering herd).
//
// Seeds, shared hosts and the network are then overloaded for some seconds. Answers come late, and the protocol's usual
// reactions to a late answer (retries, indirect probes, suspicions) would add more load. A Pace recognizes the load from what
// its Note methods are told (load.go). The parts of the protocol ask it three questions (this file):
//
//   - Wait: how long should I wait?
//   - MayContact: may I contact this kind of peer?
//   - MayInfer: does a missing or late answer mean anything?
//
// The answers depend on these conditions:
//
//   - Growth: nodes start in quick succession. Growth can last for any time, so it delays failure detection only a little.
//   - A mass start: dozens of nodes start within one probe interval. Silence is then no evidence of a failure, so a mass start
//     has a time limit.
//   - A mass start over connections (QUIC or TCP), where each new peer costs a handshake. The node makes one handshake at a time.
//   - Backing off: in a mass start over connections, a seed has said that it is busy. The node waits for that seed.
//
// A "period" in a name is one probe interval. A node's partners are its overlay peers, the few members with which it gossips
// over connections, and a greeting is the first probe to a future partner. See also docs/internals/gossip.md.
package pace

// Package records contains the record table: everything that one node knows of all members.
//
// Start with merge.go. Join computes one record from two, and Merge joins a record into a
// Table. The rest of the package maintains data that follows from the records: indexes,
// hashes, accusations and death certificates. The package is independent of the protocol.
// It has no clock, lock or socket.
//
// # Records
//
// A record is a node ID, a generation that identifies one run of the node, and three
// parts that change independently:
//
//   - The judgement: the incarnation and the verdict (none, dead, removed). Other members
//     raise the verdict. Only the member itself raises the incarnation, to refute.
//   - The content: the owner part with its version. Only the member itself writes it.
//     Its bytes are stored, hashed and forwarded unchanged, so that nodes of different
//     software versions compute the same hash.
//   - The progress: the state version, which counts the member's writes of replicated
//     state.
//
// The greater generation wins as a whole. Within a generation, each part keeps its
// greater value. The order of arrival, repetition and loss therefore do not matter: a
// table is the join of all records that ever reached it.
//
// Merge reports which side knew more. Changed means that the table has changed and other
// nodes should receive the record. Stale means that the sender should receive the table's
// record. Merge never stores a received record of the table's own node. It reports
// AboutSelf, and the node refutes.
//
// "Suspect" is not part of a record. A member is a suspect as long as the table has
// accusations of its current generation and incarnation (MergeAccusation).
//
// # Digest and reconciliation
//
// The digest is the sum, modulo 2⁶⁴, of a hash of every live member. Equal digests mean
// equal members. The same sums exist for 256 buckets of members. They locate a
// difference between two tables in two steps: bucket fingerprints, then record
// fingerprints of the buckets that differ. This is range-based set reconciliation
// (Meyer, SRDS 2023) with two levels. Each message is complete by itself and fits a
// datagram.
//
// The hash function is part of the protocol. It is seeded by the cluster name and gives
// the same result on all machines and in all releases.
//
// # Forgetting
//
// Removed members are kept for 1 hour. Dead members are kept for 7 days, with their
// addresses, so that a split of that length can heal. At most max(128, 2 × live) members of
// each kind remain.
//
// A forgotten member leaves a death certificate (Demers et al., PODC 1987): its last
// generation, incarnation and verdict. The table ignores older records of the member.
// Otherwise it would return as long as any node still has such a record.
package records

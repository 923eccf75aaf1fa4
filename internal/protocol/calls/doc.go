// Package calls implements at-most-once RPC between members, with one result for each receiver (Birrell and
// Nelson, Implementing Remote Procedure Calls, 1984). [Caller] and [Receiver] are state machines without a clock
// or socket: their methods take the current time, and append outgoing messages to a slice.
//
// Requests and responses are split into fragments that fit a datagram ("pieces" in the wire format). The caller sends
// a run of up to 64 request fragments and gets one acknowledgement, or asks for a run of response fragments. Only the
// caller retransmits, and its congestion control covers both directions. While the handler runs, the caller polls by
// asking for the first response fragment.
//
// Duplicate suppression uses slots, as in NFS sessions (RFC 8881, section 2.10.6). Each call has a sequence number,
// and occupies one of its caller's slots at the receiver, which caches the latest call of each slot with its
// response. A higher number replaces that call, an equal one is served from the cache, and a lower one is ignored.
// So no duplicate runs a handler, and a caller that makes one call at a time needs only one cached response.
//
// A caller starts slowly towards a new peer: until the first reply, it sends single fragments, and uses few slots.
//
// Over a reliable transport, a large request or response first travels whole, in one message. It travels in fragments only if a
// mark, a small message behind it, shows that it is lost.
//
// # Terms
//
//   - A peer is the caller's state for one receiver, and a session is the receiver's state for one caller.
//   - A lane is the caller's queue for one method at one peer.
//   - A delivery is one call at one peer. It is a transfer while it moves a request or response of many fragments.
//   - An exchange is a message or run of a delivery, which is retransmitted until it gets its reply.
//   - A reply is any message from a receiver. The response is what the handler returns.
//   - A greeting is a probe that replaces the messages to a member that is silent, or was never heard from.
//   - Credit lets a receiver send the fragments of a response without being asked.
//
// # Files
//
//	calls, call, request  the types that users of the package see
//	fragments             cutting and reassembly
//	caller                the start and end of calls; caller_peer, _lane, _delivery and _exchange have its state
//	caller_load           a call is admitted to its lane, or refused
//	caller_schedule       it gets its turn, and a slot (caller_slots)
//	caller_transmit       it is sent and retransmitted; caller_link detects a blocked link
//	caller_replies        it gets its response, which the receiver can then free (caller_release)
//	congestion_*          the window of one member (path, cubic, delay) and of many (shared, tiers), counters (charge), and credit
//	receiver              duplicate suppression, and the way to the handler
//	receiver_*            replies, limits (capacity), expiry, pauses of the process (stall), and leaving (drain)
//	whole_*               unfragmented messages over a reliable transport
package calls

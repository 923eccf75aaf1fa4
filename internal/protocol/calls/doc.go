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
// Version 1 of the protocol has runs of one fragment, and fewer slots. A caller keeps to that until a reply shows
// that the receiver has version 2. Version 3 adds headers, error codes, more slots and marks.
//
// Over a reliable network, a large request (wholerequest.go) or response (wholeresponse.go) first travels in one message, and in
// fragments only if a mark behind it shows that it is lost (pipe.go).
//
// At the caller, a call is admitted or refused (load.go), waits with those of its method (lane.go) for its turn
// (schedule.go) and a slot (slots.go), and is sent within the window of its member (path.go) and that of all (window.go).
package calls

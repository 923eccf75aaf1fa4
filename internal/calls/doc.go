// Package calls delivers calls between members, at most once and with one result for each receiver
// (Birrell and Nelson, Implementing Remote Procedure Calls, 1984).
//
// [Caller] and [Receiver] are value machines without clock or socket. They know members only as
// processes, and send by appending to a list.
//
// The caller does all repeating. Each of its messages is an exchange, which the receiver answers: a piece
// of the request, or a question for a piece of the response. While the handler runs, the question for
// the first piece is a poll.
//
// A call occupies one of the caller's slots at the receiver, as in the sessions of NFS (RFC 8881, section
// 2.10.6). The receiver keeps the latest call of each slot with its answer. A higher number replaces it,
// an equal one is answered again, and a lower one is ignored. So the receiver recognises every duplicate,
// and a caller that makes one call after the other costs it one answer.
package calls

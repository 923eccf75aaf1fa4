// Package transfer moves the messages and replies that exceed the size of a call. Each travels as a transfer: a numbered series
// of fragments, each in a shardedv1.Piece.
//
//	transfer.go   replication: the caller pushes the fragments of a message, and fetches those of the reply
//	exchange.go   the requests of clients: the receiver fetches the request, and pushes the response
package transfer

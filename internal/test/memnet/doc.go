// Package memnet has sockets in memory, for tests in testing/synctest. A goroutine that waits for
// one of them is durably blocked, so virtual time advances. No address is ever used on the host.
//
// Create a [Network] inside the bubble. Give a [PacketConn] to a transport as its Conn, and a
// [Listener] to a server.
package memnet

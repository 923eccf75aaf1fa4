// Package keyhttp turns HTTP requests into keyed calls, for sharded.Service.Handler and Service.All. It knows HTTP, and nothing of
// shards or members: a [Router] takes each [Request] to the member that must run it.
//
// The member that gets a request from a client buffers its body, so that it can be retried. If the key is local, the handler runs at
// once. Otherwise the request is encoded, and the leaseholder gives it to the program's routes, as a server would ([Adapter.Receive]).
// So its middleware runs, and its router finds the wrapped handler, which then runs under the key's lease.
//
//	adapter.go    the handlers for the requests of clients
//	routes.go     the program's whole handler, and the check that its server has no other
//	body.go       the buffering of a body, which middleware may have consumed
//	request.go    the run of the program's handler
//	response.go   its buffered response
//	encoding.go   both as messages between members
//	receive.go    the way of a forwarded request through the program's routes
//	join.go       the response of Service.All
package keyhttp

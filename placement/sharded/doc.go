// Package sharded distributes the data and the requests of a service over the members of a cluster. Each
// key has one member that holds it. Requests for the key reach that member, whichever member they are sent
// to, and the data follows when members start, stop and crash.
//
// A service implements [Store], two methods, and handles its requests as on a single machine. They arrive by HTTP:
//
//	service, err := sharded.Start(node, sharded.Config{
//		Placement: placement.Config{Shards: 1024, Copies: 2},
//		Service:   "http", // the name of the address in hearsay.Config.Services
//	}, store)
//	…
//	mux.Handle("/notes/{name}", service.Handler(nameOf, notes)) // runs on the member that holds the key
//	mux.Handle(sharded.Path, service)                           // for other members that cannot use calls
//	…
//	err = errors.Join(node.Drain(ctx), server.Shutdown(ctx), node.LeaveAndWait(ctx))
//
// Or they are typed calls of a [Method], which need no HTTP server. The examples of the package are complete programs, and
// examples/cache and examples/scheduler are larger ones.
//
// # Guarantees
//
// Operations on a key are linearizable: each takes effect at one instant between its request and its answer. A change is
// confirmed when all copies have it. docs/sharded.md is the specification. It has the table of the exceptions, the
// assumptions and the limits. In short:
//
//   - Members that stop with hearsay.Node.Drain lose nothing, and no request fails.
//   - With Copies: 2 or more, the crash of a single member loses nothing. Requests for its keys wait until another member
//     takes over, after 5 to 7 seconds.
//   - If all members with the data of a shard are away, the next holder begins without it, and says so. With
//     Config.WaitForData, it waits.
//   - On the smaller side of a split, requests wait, and then fail.
//   - A change without an answer takes effect at most once: at any later time, or never.
//
// # Testing
//
// [Start] also accepts a node of package sim, with sim.Node.Client as Config.Client. It then opens no socket. Package
// shardedtest runs a service through random faults, and checks the guarantees.
package sharded

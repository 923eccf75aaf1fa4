// Package sharded distributes the data and the requests of a service over the members of a cluster. Each
// key has one member that holds it. Requests for the key reach that member, whichever member they are sent
// to, and the data follows when members start, stop and crash.
//
// A service implements [Store], two methods, and handles its requests as on a single machine:
//
//	service, err := sharded.Start(node, sharded.Config{
//		Placement: placement.Config{Shards: 1024, Copies: 2},
//		Service:   "http", // the name of the address in hearsay.Config.Services
//	}, store)
//	…
//	mux.Handle("/notes/{name}", service.Handler(nameOf, notes)) // runs on the member that holds the key
//	mux.Handle(sharded.Path, service)                           // for the other members
//	…
//	err = errors.Join(node.Drain(ctx), server.Shutdown(ctx), node.LeaveAndWait(ctx))
//
// The example of the package is a complete program. The programs examples/cache and examples/scheduler are
// larger ones.
//
// # Guarantees
//
//   - At most one member holds a key at any time, see [placement.Shards.Holds].
//   - Members that stop with hearsay.Node.Drain lose nothing, and no request fails.
//   - With Copies: 2 or more, a change is confirmed when all copies have it. So the crash of a single member
//     loses none. Requests for its keys wait until another member takes over, after 5 to 7 seconds.
//   - With one copy, a crash loses the data of that member. A member that was only paused or cut off still has
//     its data. While it is away, another member begins without that data. When it returns, the later change
//     of each key counts.
//   - On the smaller side of a split, requests wait, and then fail.
//   - A change without an answer may or may not have been made. It can also be made up to Config.Timeout later.
//
// # Limits
//
//   - There are never more copies than available members. If all but one have stopped or are cut off, that one confirms
//     changes alone, and its crash loses them. So stop no member during a split, and only one at a time.
//   - The data of a key is sent as a whole after each change. Use keys with little data, up to [MaxBytes].
//   - A key can be any bytes. If its data cannot be copied, only requests for this key fail, and the log names it: the
//     data is too big, the Store returns an error, or the key is not UTF-8 and the other member has an earlier version.
//     Drain then returns an error. Replace or delete such a key.
//   - Changes in one shard run one after the other. Use many shards.
//   - A member that was away for more than an hour can bring back keys that were deleted since.
//   - Members trust each other. If clients must not reach [Path], serve it at an address of its own, or require a
//     certificate and set Config.Client.
//
// # Testing
//
// [Start] also accepts a node of package sim, with sim.Node.Client as Config.Client. So a service can be tested with
// its HTTP requests, through pauses, splits and crashes. It then opens no socket.
package sharded

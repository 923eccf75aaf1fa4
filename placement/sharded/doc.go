// Package sharded turns a single-machine service into a sharded, replicated one. Any member accepts a request and
// routes it to the leaseholder of its key. Data moves automatically as members start, stop and crash.
//
// Start with a [Map], which stores any generated message by key, in memory or with package diskstore:
//
//	group, err := quorum.Start(node, quorum.Config{Expect: 3})
//	…
//	config := sharded.Config{Placement: placement.Config{Name: "sessions", Quorum: group}}
//	sessions, err := sharded.StartMap[Session](node, config, store)
//	…
//	err = sessions.Put(ctx, token, &Session{User: "ada"}, 24*time.Hour)
//
// For your own data structures, implement the two methods of [Store], and wrap your HTTP handlers:
//
//	service, err := sharded.Start(node, sharded.Config{
//		Placement: placement.Config{Shards: 1024, Copies: 3, Quorum: group},
//		Service:   "http", // the name of the address in hearsay.Config.Services
//	}, store)
//	…
//	mux.Handle("/notes/{name}", service.Handler(nameOf, notes)) // runs on the key's leaseholder
//	mux.Handle(sharded.Path, service)                           // for other members that cannot use calls
//	…
//	err = errors.Join(node.Drain(ctx), server.Shutdown(ctx), node.LeaveAndWait(ctx))
//
// Alternatively, define a typed [Method], which needs no HTTP server. docs/guides/sharded-services.md builds a
// service step by step.
//
// # Guarantees
//
// Operations on a key are linearizable, and a write is confirmed once every current replica has it. The quorum
// records which those are. Without one, the guarantees rest on the gossip lease, which is best effort.
// docs/reference/sharded-guarantees.md lists the assumptions and exceptions. In short:
//
//   - Stopping a member with hearsay.Node.Drain loses no data and fails no requests.
//   - With two or more replicas, a single crash loses no data. Requests wait for the failover.
//   - With a [DurableStore] and a quorum, a power cut loses no data, and a stale disk brings back no deleted keys.
//   - If all replicas of a shard are missing, the next leaseholder reports it and serves without their data. With
//     Config.WaitForData, or a DurableStore and a quorum, it waits instead.
//   - On the minority side of a partition, requests time out.
//   - A write that gets no response takes effect at most once, at any later time.
//
// # Testing
//
// [Start] also accepts a node from package sim, with sim.Node.Client as Config.Client, and then opens no sockets.
// Package shardedtest checks the guarantees under random faults.
package sharded

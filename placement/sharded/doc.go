// Package sharded turns a single-machine service into a sharded, replicated one. Any member accepts a request and
// routes it to the leaseholder of its key, the one member that is in charge of it. Data moves automatically as members start, stop
// and crash.
//
// Most services need only a [Map], which stores generated messages by key. Declare it in your schema, and start it with
// [github.com/hearsay-gossip/hearsay/app.Map], which gives it a disk store, a quorum and three replicas:
//
//	pastes, err := app.Map(a, pb.PasteMap)
//	…
//	err = pastes.Put(ctx, key, &pb.Paste{Text: text}, 24*time.Hour)
//
// [docs/guides/sharded-map.md] is its guide. Without package app, or to choose the store or the number of replicas, use
// [Declaration.Start]. [StartMap] does the same for a message that the schema does not declare as a map.
//
// For your own data structures, implement the two methods of [Store], and wrap your HTTP handlers:
//
//	group, err := quorum.Start(node, quorum.Config{Expect: 3})
//	…
//	service, err := sharded.Start(node, sharded.Config{
//		Placement: placement.Config{Shards: 1024, Quorum: group},
//	}, store)
//	…
//	mux.Handle("/notes/{name}", service.Handler(nameOf, notes)) // runs on the key's leaseholder
//	server := &http.Server{Handler: service.Routes(mux)}        // package app does this for you
//	…
//	err = errors.Join(node.Drain(ctx), server.Shutdown(ctx), node.LeaveAndWait(ctx))
//
// Alternatively, define a typed [Method], which needs no HTTP server. [docs/guides/sharding.md] builds a
// service step by step.
//
// # Guarantees
//
// Operations on a key are linearizable, and a write is confirmed once every replica has it that is in sync, which means that it has
// all earlier writes. The quorum that runs on the node records which those are.
// [docs/guides/sharded-map.md] lists the assumptions and exceptions. In short:
//
//   - Stopping a member with hearsay.Node.Drain loses no data and fails no requests.
//   - A shard has three replicas by default, so a single crash loses no data. Requests wait for the failover.
//   - With a [DurableStore], a power cut loses no data, and a stale disk brings back no deleted keys.
//   - If all replicas of a shard are missing, it waits for them, unless Config.Cache is set or an operator accepts the loss.
//   - On the minority side of a partition, requests time out.
//   - A write that gets no response takes effect at most once, at any later time.
//
// # Testing
//
// [Start] also accepts a node from package sim, and then opens no sockets.
// Package shardedtest checks the guarantees under random faults.
//
// [docs/guides/sharded-map.md]: https://github.com/hearsay-gossip/hearsay/blob/main/docs/guides/sharded-map.md
// [docs/guides/sharding.md]: https://github.com/hearsay-gossip/hearsay/blob/main/docs/guides/sharding.md
package sharded

// # Terms
//
//   - A replica is one member's instance of a shard. The settings and the wire schema call it a copy.
//   - The owners of a shard are the members that should have a replica. The first owner should be the leaseholder.
//   - The leaseholder runs the shard's requests and drives its replication. A tenure is its time in charge, and the other
//     members that have or need a replica are its followers. fence is short for the fencing token of a tenure.
//   - A change is confirmed once it is on enough replicas to be acknowledged to the client. A replica is complete while its
//     member knows that it has all confirmed changes.
//   - A lapse is a gap in a member's lease, during which changes may have been confirmed without that member.
//   - An advert is what the service publishes about its member, such as its public key and its replicas.
//
// # Files
//
//	service*.go         the start, the loop and the shards that it visits, readiness, the stop, and the need for volumes
//	topology*.go        the snapshot of the other members
//	shard*.go           one replica, and the expiry of its keys
//	background.go       the bounds of all work that grows with the data
//	request_*.go        the way of a request to the leaseholder, and how it runs there
//	map*.go             Map, which is built on typed requests
//	http_*.go           Service.Handler and Service.All, and the calls that carry their requests
//	peer*.go            calls between members, their authentication, missing links, and members that are too old
//	tenure*.go          a leaseholder's takeover and in-sync sets; tenure_rules.go says why no confirmed change is lost
//	replicate_*.go      followers, and the messages that move data
//	repair_*.go         values that the Store cannot read: how they are found, restored, replaced, or copied as lost
//	store_*.go          what a DurableStore keeps, to which quorum it belongs, abandoned replicas, and troubled disks
//	operator.go         the decisions of an operator: accepting a loss, and what becomes of replicas that return
//	clock.go            the service's use of the cluster time, and the monotonic time
//	report*.go          findings, metrics and warnings
//
// The packages in internal know nothing of the service:
//
//	keyindex            the versions of the keys of one replica
//	disk                group commit, the space and the speed of a disk, and the listing of a DurableStore
//	semaphore           the semaphore behind all budgets, and behind the access to a shard
//	lane                small messages that share a call
//	transfer            messages that exceed the size of a call
//	mapfile             the binary exports of releases up to 0.6
//	keyhttp             HTTP requests as keyed calls

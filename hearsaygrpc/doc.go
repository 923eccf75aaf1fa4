// Package hearsaygrpc connects gRPC clients to the members of a cluster. It is a separate module,
// so programs without gRPC do not contain it.
//
// A server publishes its address as a service of its node:
//
//	listener, err := net.Listen("tcp", ":8080")
//	…
//	node, err := hearsay.Start(ctx, hearsay.Config{
//		…
//		Services: map[string]string{"users": listener.Addr().String()},
//	})
//
// A client finds all servers through its own node, which may be an observer:
//
//	conn, err := grpc.NewClient("hearsay:///users", hearsaygrpc.DialOptions(node, nil,
//		grpc.WithTransportCredentials(credentials),
//		grpc.WithAuthority("users.example.com"),
//	)...)
//
// With TLS, the authority is the name in the certificates of the servers. Its default is the name of the service.
//
// # Requests to the owner of a key
//
// With a placement and the load balancing policy of this package, each request goes to the owner
// of its key:
//
//	conn, err := grpc.NewClient("hearsay:///users", hearsaygrpc.DialOptions(node, shards, …)...)
//	…
//	user, err := users.Get(hearsaygrpc.WithKey(ctx, []byte(id)), &pb.GetRequest{Id: id})
//
// If the first owner is not connected, the request goes to the next one. Without a connected owner,
// it waits until the placement has another one, or until its context ends. After a crash this takes
// about 4 seconds, and 7 if the node of the client is an observer.
//
// Client and server can have different views for a moment. So a server checks that it has the data
// of the key, and otherwise returns an error with codes.Unavailable. With a retryPolicy in the
// service config, the client then repeats the request.
//
// A placement is for up to about 1,000 members. At that size, each change of them takes the client 22 ms of CPU time with
// 4,096 shards, and 0.5 s with 65,536 (docs/placement.md).
//
// # Reads from the nearest copy
//
// If the placement has several copies, a read can go to the nearest owner that has the data: one in the zone of the
// client's node (hearsay.Config.Zone), or else the one with the least round trip.
//
//	user, err := users.Get(hearsaygrpc.WithNearestKey(ctx, []byte(id)), &pb.GetRequest{Id: id})
//
// Such a read may be stale, because that owner can lack the latest writes. The server must answer for each key of which it
// has a copy. Package placement/sharded never reads this way: its holder answers all requests.
//
// # Requests that stay in their zone
//
// If any server can answer, the policy "hearsay_zone" takes turns among those in the zone of the client's node:
//
//	conn, err := grpc.NewClient("hearsay:///users", hearsaygrpc.DialOptions(node, nil,
//		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig": [{"hearsay_zone": {}}]}`),
//		…
//	)...)
//
// While that zone has less than half the mean number of servers, the client uses all zones, so that the few are not
// overloaded. With 2, 4 and 4 servers, the clients of the first zone stay in it. With 1, 4 and 4, they use all nine.
// Only servers count that are available and connected. A client without a zone uses all servers.
//
// # When the view is not current
//
// Until the client's node knows its cluster, requests wait. If the node loses its gossip later, the client keeps the last
// good servers and owners, and so does a client that is created then. hearsay.View.Freshness and the metric
// hearsay_view_freshness show both conditions.
//
// # Many servers
//
// A client connects to all servers of its service, and ignores the other members. With thousands of servers, prefer
// "hearsay_zone" also without zones: "round_robin" of gRPC visits all connections whenever one begins or ends.
//
// # Stop a server
//
// No request fails if a server stops in this order, also if all servers of a zone do so at once:
//
//	err := node.Drain(ctx) // clients select other members
//	server.GracefulStop()
//	err = errors.Join(err, node.Leave(ctx))
package hearsaygrpc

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
// # Stop a server
//
// No request fails if a server stops in this order:
//
//	err := node.Drain(ctx) // clients select other members
//	server.GracefulStop()
//	err = errors.Join(err, node.Leave(ctx))
package hearsaygrpc

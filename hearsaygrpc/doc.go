// Package hearsaygrpc provides a gRPC name resolver and load balancing policies backed by cluster membership. It is a
// separate module, so that other programs do not depend on gRPC.
//
// A server publishes its address in hearsay.Config.Services. A client finds the servers through its own node, which may
// be an observer:
//
//	conn, err := grpc.NewClient("hearsay:///users", hearsaygrpc.DialOptions(node, nil,
//		grpc.WithTransportCredentials(credentials),
//		grpc.WithAuthority("users.example.com"),
//	)...)
//
// With TLS, grpc.WithAuthority gives the name to expect in the servers' certificates. It defaults to the service name.
//
// # Load balancing
//
// The default policy is round robin. [PolicyZone] prefers servers in the client's zone. If you pass a placement to
// [DialOptions], [WithKey] routes a request to the owner of a key, and [WithNearestKey] to its nearest replica.
//
// Client and server can briefly disagree about the owner. A server must check that it has the key's data, and return
// codes.Unavailable if it does not. With a retryPolicy in [WithServiceConfig], the client then retries the request.
//
// # Stopping a server
//
// To stop a server without failing any requests, use this order:
//
//	err := node.Drain(ctx) // clients switch to other members
//	server.GracefulStop()
//	err = errors.Join(err, node.Leave(ctx))
//
// [docs/guides/integrations.md#connect-grpc-clients] is the guide.
//
// [docs/guides/integrations.md#connect-grpc-clients]: https://github.com/hearsay-gossip/hearsay/blob/main/docs/guides/integrations.md#connect-grpc-clients
package hearsaygrpc

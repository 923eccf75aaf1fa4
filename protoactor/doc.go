// Package protoactor is a cluster provider for protoactor-go. The members find each other through hearsay,
// without Consul, etcd or a fixed list, and a member that was declared dead rejoins automatically:
//
//	node, err := hearsay.Start(ctx, hearsay.Config{
//		NodeID:    "shop-1",
//		Cluster:   "shop",
//		Transport: udp.Config{Listen: netip.MustParseAddrPort("[::]:7946"), KeyFile: "keys"},
//		Seeds:     []string{"shop.example.com:7946"},
//		DataDir:   "/var/lib/shop",
//	})
//	…
//	c := cluster.New(actor.NewActorSystem(), cluster.Configure("shop", protoactor.New(node),
//		disthash.New(), remote.Configure("10.0.0.7", 8080), cluster.WithKinds(…)))
//	c.StartMember()
//	…
//	err = errors.Join(node.Drain(ctx), server.Shutdown(ctx), node.Leave(ctx))
//	c.Shutdown(true)
//
// A client calls StartClient. Its node may be an observer.
//
// Package gateway lets a node without an actor system take part in the gossip of protoactor-go.
// [docs/guides/integrations.md] describes how the provider behaves under faults.
//
// [docs/guides/integrations.md]: https://github.com/hearsay-gossip/hearsay/blob/main/docs/guides/integrations.md
package protoactor

package hearsaygrpc_test

import (
	"context"
	"log"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/hearsaygrpc"
	"github.com/hearsay-gossip/hearsay/placement"
)

func ExampleDialOptions() {
	var node *hearsay.Node // from hearsay.Start

	conn, err := grpc.NewClient("hearsay:///users", hearsaygrpc.DialOptions(node, nil,
		grpc.WithTransportCredentials(credentials.NewTLS(nil)),
		grpc.WithAuthority("users.example.com"),
	)...)
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()
}

func ExampleWithKey() {
	var node *hearsay.Node       // from hearsay.Start
	var shards *placement.Shards // from placement.Start
	ctx := context.Background()

	conn, err := grpc.NewClient("hearsay:///users", hearsaygrpc.DialOptions(node, shards,
		grpc.WithTransportCredentials(credentials.NewTLS(nil)),
	)...)
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()
	ctx = hearsaygrpc.WithKey(ctx, []byte("alice")) // requests with this context go to the owner of "alice"
	log.Println(grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{}))
}

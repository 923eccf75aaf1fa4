package gateway_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"net/netip"
	"os"

	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/protoactor/gateway"
	"github.com/hearsay-gossip/hearsay/transport/quic/identity"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// mutualTLS reads the files that "hearsay cert" writes for a member of the cluster "shop".
func mutualTLS(member string) *tls.Config {
	certificate, err := tls.LoadX509KeyPair("certs/"+member+".pem", "certs/"+member+".key")
	if err != nil {
		log.Fatal(err)
	}
	text, err := os.ReadFile("certs/ca.pem")
	if err != nil {
		log.Fatal(err)
	}
	ca := x509.NewCertPool()
	ca.AppendCertsFromPEM(text)
	return &tls.Config{
		Certificates: []tls.Certificate{certificate}, RootCAs: ca, ClientCAs: ca,
		ClientAuth: tls.RequireAndVerifyClientCert, ServerName: identity.ServerName("shop"),
	}
}

func Example() {
	ctx := context.Background()
	node, err := hearsay.Start(ctx, hearsay.Config{
		NodeID:    "gateway-1",
		Cluster:   "shop",
		Transport: udp.Config{Listen: netip.MustParseAddrPort("[::]:7946"), KeyFile: "keys"},
		Seeds:     []string{"shop.example.com:7946"},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Leave(ctx)
	state, err := gateway.Open(node)
	if err != nil {
		log.Fatal(err)
	}
	g, err := gateway.Start(state, gateway.Config{Cluster: "shop", Listen: "10.0.0.9:8080", TLS: mutualTLS("gateway-1")})
	if err != nil {
		log.Fatal(err)
	}
	defer g.Close()

	// The rest works on every member, even without a gateway of its own.
	// Actor systems find this value in Gossip.GetState("discount")["hearsay/gateway-1"].
	if err := state.Set("discount", wrapperspb.Int32(10)); err != nil {
		log.Fatal(err)
	}
	// They set these with Gossip.SetState("orders", …).
	for values := range state.Watch(ctx, "orders") {
		for member, value := range values {
			var orders wrapperspb.Int64Value
			if value.UnmarshalTo(&orders) == nil {
				fmt.Println(member, orders.Value)
			}
		}
	}
}

// Each actor system needs the same kind of TLS, as a server and as a client.
func Example_actorSystem() {
	mutual := credentials.NewTLS(mutualTLS("shop-1"))
	cfg := remote.Configure("10.0.0.7", 8080,
		remote.WithServerOptions(grpc.Creds(mutual)),
		remote.WithDialOptions(grpc.WithTransportCredentials(mutual)))
	fmt.Println(cfg.Address()) // pass cfg to cluster.Configure
}

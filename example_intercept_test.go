package hearsay_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

const codeNoTenant = 1

func requireTenant(ctx context.Context, call hearsay.CallInfo, next func(context.Context) error) error {
	if call.Incoming && call.Method == "orders/count" && hearsay.Header(ctx, "tenant") == "" {
		return hearsay.WithCode(errors.New("the call has no tenant"), codeNoTenant)
	}
	return next(ctx)
}

func ExampleIntercept() {
	count := hearsay.NewMethod[wire.Empty, wire.Int64Value]("orders/count")
	orders := map[string]int64{"acme": 3}
	cluster, err := sim.New(sim.Options{Nodes: 2, Seed: 1, Converged: true, Main: func(node *sim.Node) error {
		if err := hearsay.Intercept(node, requireTenant); err != nil {
			return err
		}
		return count.Handle(node, func(ctx context.Context, _ *wire.Empty) (*wire.Int64Value, error) {
			return &wire.Int64Value{Value: orders[hearsay.Header(ctx, "tenant")]}, nil
		})
	}})
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()
	ctx, node := context.Background(), cluster.Node("n0")

	if _, err := count.Call(ctx, node, "n1", nil); hearsay.CodeOf(err) == codeNoTenant {
		fmt.Println("please sign in")
	}
	total, err := count.Call(hearsay.WithHeader(ctx, "tenant", "acme"), node, "n1", nil)
	fmt.Println(total.Value, err)
	// Output:
	// please sign in
	// 3 <nil>
}

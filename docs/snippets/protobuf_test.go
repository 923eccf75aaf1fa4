package snippets_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/apptest"
	"github.com/hearsay-gossip/hearsay/hearsayproto"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	shoppb "github.com/hearsay-gossip/hearsay/internal/test/testpb"
	"github.com/hearsay-gossip/hearsay/sim"
)

// This file has the code of docs/guides/schemas.md#use-existing-protobuf-types.

var (
	orderMap    = hearsayproto.DeclareMap[shoppb.Order]("orders")
	orderPlaced = hearsayproto.NewTopic[shoppb.Order]("orders/placed")
	placeOrder  = hearsayproto.NewMethod[shoppb.Order, wrapperspb.BoolValue]("orders/place")
)

func startOrders(a *app.App) error {
	orders, err := app.Map(a, orderMap)
	if err != nil {
		return err
	}
	placed, err := orderPlaced.Publisher(a)
	if err != nil {
		return err
	}
	return placeOrder.Handle(a, func(ctx context.Context, order *shoppb.Order) (*wrapperspb.BoolValue, error) {
		isNew, err := orders.Create(ctx, order.GetId(), order, 0)
		if isNew {
			err = placed.Publish(order)
		}
		return wrapperspb.Bool(isNew), err
	})
}

func TestSimulatedOrderIsPlacedOnce(t *testing.T) {
	c := apptest.Simulate(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, func(a *app.App) (http.Handler, error) {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if isNew, err := placeOrder.Call(r.Context(), a, "n1", &shoppb.Order{Id: "1"}); err != nil {
				t.Error(err)
			} else if isNew.GetValue() {
				_, _ = io.WriteString(w, "new")
			}
		}), startOrders(a)
	})
	for _, want := range []string{"new", ""} {
		if got := c.Do("n0", httptest.NewRequest("POST", "/", nil)).Body.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

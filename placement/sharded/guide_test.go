package sharded_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file has the code of docs/guides/sharding.md.

type cartStore struct{ carts sync.Map }

// Save returns a user's cart, or nil if there is none.
func (s *cartStore) Save(user string) ([]byte, error) { return bytes.Clone(s.get(user)), nil }

// Load replaces a user's cart, or deletes it if saved is nil.
func (s *cartStore) Load(user string, saved []byte) error {
	if saved == nil {
		s.carts.Delete(user)
	} else {
		s.carts.Store(user, bytes.Clone(saved))
	}
	return nil
}

func (s *cartStore) get(user string) []byte {
	value, _ := s.carts.Load(user)
	cart, _ := value.([]byte)
	return cart
}

var (
	addItem   = sharded.ByKey(hearsay.NewMethod[wire.StringValue, wire.Empty]("carts/add"))
	listItems = sharded.ByKey(hearsay.NewMethod[wire.Empty, wire.StringValue]("carts/list")).ReadOnly()
)

func (s *cartStore) add(_ context.Context, user string, item *wire.StringValue) (*wire.Empty, error) {
	s.carts.Store(user, fmt.Appendln(s.get(user), item.Value))
	return &wire.Empty{}, nil
}

func (s *cartStore) list(_ context.Context, user string, _ *wire.Empty) (*wire.StringValue, error) {
	return &wire.StringValue{Value: string(s.get(user))}, nil
}

func startCarts(node hearsay.AnyNode) (*sharded.Service, error) {
	if _, err := quorum.Start(node, quorum.Config{Expect: 3}); err != nil {
		return nil, err
	}
	store := &cartStore{}
	service, err := sharded.Start(node, sharded.Config{Placement: placement.Config{Shards: 64}}, store)
	if err != nil {
		return nil, err
	}
	return service, errors.Join(addItem.Handle(service, store.add), listItems.Handle(service, store.list))
}

func addToCart(ctx context.Context, service *sharded.Service, user, item string) error {
	_, err := addItem.Call(ctx, service, user, &wire.StringValue{Value: item})
	switch {
	case errors.Is(err, hearsay.ErrNotCalled):
		return fmt.Errorf("not added, safe to retry: %w", err)
	case errors.Is(err, sharded.ErrUnconfirmed):
		return fmt.Errorf("may have been added: %w", err)
	}
	return err
}

func stopCarts(node hearsay.AnyNode) error {
	ctx, cancel := node.WithTimeout(context.Background(), 25*time.Second)
	defer cancel()
	return errors.Join(node.Drain(ctx), node.LeaveAndWait(ctx))
}

func startCartsHTTP(node hearsay.AnyNode) (http.Handler, error) {
	if _, err := quorum.Start(node, quorum.Config{Expect: 3}); err != nil {
		return nil, err
	}
	store := &cartStore{}
	service, err := sharded.Start(node, sharded.Config{Placement: placement.Config{Shards: 64}}, store)
	if err != nil {
		return nil, err
	}
	userOf := func(r *http.Request) string { return r.PathValue("user") }
	add := func(_ http.ResponseWriter, r *http.Request) {
		store.carts.Store(userOf(r), fmt.Appendln(store.get(userOf(r)), r.FormValue("item")))
	}
	list := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		_, _ = w.Write(store.get(userOf(r)))
	}
	mux := http.NewServeMux()
	mux.Handle("POST /carts/{user}", service.Handler(userOf, http.HandlerFunc(add)))
	mux.Handle("GET /carts/{user}", service.Handler(userOf, http.HandlerFunc(list)))
	users := func(w http.ResponseWriter, _ *http.Request) {
		for user := range store.carts.Range {
			if service.Shards().Holds([]byte(user.(string))) { // the store also has replicas
				fmt.Fprintln(w, user)
			}
		}
	}
	mux.Handle("GET /carts", service.All(http.HandlerFunc(users)))
	return service.Routes(auth(mux)), nil
}

// auth stands for the program's middleware.
func auth(next http.Handler) http.Handler { return http.MaxBytesHandler(next, 1<<10) }

func TestCartsSurviveRestartsAndAPartition(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		shop := startShop(t, 3, seed)
		shop.must(shop.add(shop.Node("n0"), "tea"))
		for _, node := range shop.Nodes() {
			shop.must(shop.on(node, func() error { return stopCarts(node) }))
			node.Start()
			shop.must(shop.Run(10 * time.Second))
		}
		shop.wantCart("tea\n")

		leaseholder, other := shop.roles()
		shop.Split([]*sim.Node{leaseholder})
		shop.must(shop.Run(20 * time.Second))
		shop.must(shop.add(other, "milk"))
		if err := shop.add(leaseholder, "beer"); !errors.Is(err, hearsay.ErrNotCalled) {
			t.Fatalf("write on the minority side: got %v, want ErrNotCalled", err)
		}
		shop.Heal()
		shop.must(shop.Run(time.Minute))
		shop.wantCart("tea\nmilk\n")

		leaseholder, other = shop.roles()
		leaseholder.Crash()
		shop.must(shop.add(other, "sugar"))
		leaseholder.Start()
		shop.must(shop.Run(time.Minute))
		shop.wantCart("tea\nmilk\nsugar\n")
		for _, node := range shop.Nodes() {
			shop.must(shop.on(node, func() error { return stopCarts(node) }))
		}
	})
}

func TestCartsOverHTTP(t *testing.T) {
	handlers := map[*sim.Node]http.Handler{}
	shop := &cartShop{t: t}
	shop.start(3, 1, func(node *sim.Node) (err error) {
		handlers[node], err = startCartsHTTP(node)
		node.Handle(handlers[node])
		return err
	})
	request := func(node *sim.Node, method, target, want string) {
		response := httptest.NewRecorder()
		shop.must(shop.on(node, func() error {
			handlers[node].ServeHTTP(response, httptest.NewRequest(method, target, nil))
			return nil
		}))
		if response.Code != http.StatusOK || response.Body.String() != want {
			t.Errorf("%s on %v: got %d %q, want %q", method, node, response.Code, response.Body, want)
		}
	}
	for _, node := range shop.Nodes() {
		request(node, http.MethodPost, "/carts/ada?item="+node.ID(), "")
	}
	for _, node := range shop.Nodes() {
		request(node, http.MethodGet, "/carts/ada", "n0\nn1\nn2\n")
		request(node, http.MethodGet, "/carts", "ada\n")
	}
}

// customer is the only user of a cartShop.
const customer = "ada"

// cartShop is a simulated cluster that runs the cart service.
type cartShop struct {
	*sim.Cluster
	t        *testing.T
	services map[*sim.Node]*sharded.Service
}

func startShop(t *testing.T, members int, seed uint64) *cartShop {
	t.Helper()
	s := &cartShop{t: t, services: map[*sim.Node]*sharded.Service{}}
	s.start(members, seed, func(node *sim.Node) (err error) {
		s.services[node], err = startCarts(node)
		return err
	})
	return s
}

func (s *cartShop) start(members int, seed uint64, main func(*sim.Node) error) {
	s.t.Helper()
	var err error
	s.Cluster, err = sim.New(sim.Options{Nodes: members, Seed: seed, Main: main, Config: func(int) hearsay.Config {
		return hearsay.Config{DataDir: "data"}
	}})
	s.must(err)
	s.t.Cleanup(s.Close)
	s.must(s.Run(30 * time.Second))
}

func (s *cartShop) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// on calls f on a node, and runs the simulation until it returns.
func (s *cartShop) on(node *sim.Node, f func() error) (err error) {
	s.t.Helper()
	isDone := false
	node.Go(func() { err, isDone = f(), true })
	s.must(s.Until(func() bool { return isDone }, time.Minute))
	return err
}

func (s *cartShop) add(node *sim.Node, item string) error {
	s.t.Helper()
	return s.on(node, func() error { return addToCart(context.Background(), s.services[node], customer, item) })
}

// wantCart reads the cart on every member.
func (s *cartShop) wantCart(want string) {
	s.t.Helper()
	for _, node := range s.Nodes() {
		s.must(s.on(node, func() error {
			cart, err := listItems.Call(context.Background(), s.services[node], customer, &wire.Empty{})
			if err == nil && cart.Value != want {
				return fmt.Errorf("%v reads %q, want %q", node, cart.Value, want)
			}
			return err
		}))
	}
}

// roles returns the cart's leaseholder and another replica.
func (s *cartShop) roles() (leaseholder, other *sim.Node) {
	owners := s.services[s.Nodes()[0]].Shards().Owners([]byte(customer))
	return s.Node(owners[0]), s.Node(owners[1])
}

package hearsaygrpc

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/resolver"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/synthetic"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
)

// recorder is a client that keeps the last result of its resolver.
type recorder struct {
	resolver.ClientConn
	mu        sync.Mutex
	results   int
	addresses []resolver.Address
	err       error
}

func (r *recorder) UpdateState(state resolver.State) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.results, r.addresses, r.err = r.results+1, slices.Concat(state.Addresses, detailsOf(state).unavailable), nil
	slices.SortFunc(r.addresses, func(a, b resolver.Address) int { return strings.Compare(memberAt(a).id, memberAt(b).id) })
	return nil
}

// ReportError keeps the addresses, as gRPC does.
func (r *recorder) ReportError(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.results, r.err = r.results+1, err
}

func record(tb testing.TB, node hearsay.AnyNode, shards *placement.Shards, service string) *recorder {
	tb.Helper()
	var target resolver.Target
	target.URL.Path = "/" + service
	r := &recorder{}
	built, err := (&builder{node: node, shards: shards}).Build(target, r, resolver.BuildOptions{})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(built.Close)
	return r
}

func TestAddressesEqualThoseFromScratch(t *testing.T) {
	for _, members := range []int{3, 40} {
		testenv.Virtual(t, func(t *testing.T) {
			random, node := rand.New(rand.NewPCG(testenv.Seed(1), 1)), synthetic.Start(t, members)
			shards, err := placement.Start(node, placement.Config{Shards: 1})
			if err != nil {
				t.Fatal(err)
			}
			clients := map[bool]*recorder{false: record(t, node, nil, "users"), true: record(t, node, shards, "users")}
			changeServices := func(m hearsay.Member) {
				m.Services = []hearsay.Service{{Name: []string{"users", "users", "a", "b"}[random.IntN(4)], Address: synthetic.Member(random.IntN(99)).Services[0].Address}}
				node.Set(m)
			}
			for range 500 {
				for range 1 << random.IntN(4) {
					node.Disturb(random, members, changeServices)
				}
				synctest.Wait()
				for hasShards, c := range clients {
					var got, want []string
					for _, a := range c.addresses {
						got = append(got, fmt.Sprint(memberAt(a).id, a.Addr, memberAt(a).zone, memberAt(a).isAvailable))
					}
					offered := map[string]bool{}
					for m := range node.Members() {
						if address, ok := m.Service("users"); ok && (m.Available() || hasShards) {
							want = append(want, fmt.Sprint(m.ID, address.String(), m.Zone, m.Available()))
						}
						if m.Available() && len(m.Services) > 0 {
							offered[m.Services[0].Name] = true
						}
					}
					if !slices.Equal(got, want) || len(want) == 0 && !strings.HasSuffix(c.err.Error(), fmt.Sprintf("%q", slices.Sorted(maps.Keys(offered)))) {
						t.Fatalf("got %v and %v, want %v or the services %v", got, c.err, want, offered)
					}
				}
			}
		})
	}
}

func TestOtherMembersCostTheClientLittle(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := synthetic.Start(t, 10000)
		for i := 1; i < 100; i++ {
			m := synthetic.Member(i)
			m.Services[0].Name = "few"
			node.Set(m)
		}
		few, none := record(t, node, nil, "few"), record(t, node, nil, "none")
		synctest.Wait()
		before := few.results + none.results
		bytes := node.Churn(t, nil)
		if synctest.Wait(); bytes > 400_000 || few.results+none.results != before {
			t.Errorf("the clients get %d more results, and a second allocates %d bytes", few.results+none.results-before, bytes)
		}
	})
}

func TestResolverRestsOnlyWithManyServers(t *testing.T) {
	for servers, rest := range map[int]time.Duration{256: 0, 1000: 100 * time.Millisecond} {
		testenv.Virtual(t, func(t *testing.T) {
			node := synthetic.Start(t, servers)
			c := record(t, node, nil, "users")
			<-time.After(time.Second)
			synctest.Wait()
			before := c.results
			drain := func(number int, limit time.Duration) {
				m := synthetic.Member(number)
				m.Health = hearsay.HealthUnhealthy
				node.Set(m)
				<-time.After(limit)
				synctest.Wait()
			}
			if drain(0, 0); len(c.addresses) != servers-1 {
				t.Errorf("with %d servers, the first change does not come at once", servers)
			}
			for i := 1; i < 100; i++ {
				drain(i, 10*time.Millisecond)
			}
			drain(100, rest)
			if lists := c.results - before; len(c.addresses) != servers-101 || rest == 0 && lists != 101 || rest > 0 && lists > 13 {
				t.Errorf("%d lists end with %d of %d servers", lists, len(c.addresses), servers)
			}
		})
	}
}

func TestRestartEndsTheBackoff(t *testing.T) {
	for _, policy := range []string{PolicyOwner, PolicyZone, policyRoundRobin, "pick_first"} {
		testenv.Virtual(t, func(t *testing.T) {
			node := synthetic.Start(t, 3)
			var attempts atomic.Int64
			refuse := func(context.Context, string) (net.Conn, error) {
				attempts.Add(1)
				return nil, errors.New("refused")
			}
			client, err := grpc.NewClient("hearsay:///users", grpc.WithResolvers(&builder{node: node}), grpc.WithContextDialer(refuse),
				withDefaultPolicy("{}", policy), grpc.WithTransportCredentials(insecure.NewCredentials()))
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			client.Connect()
			synctest.Wait()
			attempts.Store(0)
			restarted := synthetic.Member(1)
			restarted.Generation++
			node.Set(restarted)
			if synctest.Wait(); attempts.Load() != 1 {
				t.Errorf("%s makes %d attempts to connect", policy, attempts.Load())
			}
		})
	}
}

// instantBalancer is PolicyZone with connections that have no socket, and are ready at once.
type instantBalancer struct {
	balancer.Balancer
	listeners []func(balancer.SubConnState)
}

// instantClient gives an instantBalancer its connections.
type instantClient struct {
	balancer.ClientConn
	owner *instantBalancer
}

type instantBuilder struct{}

type instantConnection struct{ balancer.SubConn }

// instantConnections counts those that were made.
var instantConnections atomic.Int64

func init() { balancer.Register(instantBuilder{}) }

func (instantBuilder) Name() string { return "instant" }

func (instantBuilder) Build(client balancer.ClientConn, options balancer.BuildOptions) balancer.Balancer {
	b := &instantBalancer{}
	b.Balancer = balancer.Get(PolicyZone).Build(instantClient{client, b}, options)
	return b
}

func (b *instantBalancer) UpdateClientConnState(state balancer.ClientConnState) error {
	err := b.Balancer.UpdateClientConnState(state)
	for _, listener := range b.listeners {
		listener(balancer.SubConnState{ConnectivityState: connectivity.Ready})
	}
	b.listeners = nil
	return err
}

func (c instantClient) NewSubConn(_ []resolver.Address, options balancer.NewSubConnOptions) (balancer.SubConn, error) {
	instantConnections.Add(1)
	c.owner.listeners = append(c.owner.listeners, options.StateListener)
	return instantConnection{}, nil
}

func (instantConnection) Connect()  {}
func (instantConnection) Shutdown() {}

func TestTenThousandServersCostTheClientLittle(t *testing.T) {
	testenv.Long(t)
	testenv.Virtual(t, func(t *testing.T) {
		node := synthetic.Start(t, 10000)
		client, err := grpc.NewClient("hearsay:///users", grpc.WithResolvers(&builder{node: node}), grpc.WithNoProxy(),
			grpc.WithDefaultServiceConfig(`{"loadBalancingConfig": [{"instant": {}}]}`), grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		client.Connect()
		<-time.After(2 * time.Second)
		before := instantConnections.Load()
		bytes := node.Churn(t, nil) // one list takes 1.6 MB, here and in gRPC
		if made := instantConnections.Load() - before; bytes > 2_500_000 || made > 100 || client.GetState() != connectivity.Ready {
			t.Errorf("the client is %v, has made %d connections, and allocates %d bytes a second", client.GetState(), made, bytes)
		}
	})
}

// BenchmarkRestart follows a restart of one of 10,000 members, which is no server.
func BenchmarkRestart(b *testing.B) {
	node := synthetic.Start(b, 10000)
	record(b, node, nil, "other")
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		node.Restart(i*37%10000, nil, node.Settle)
	}
}

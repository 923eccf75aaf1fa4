package hearsaygrpc_test

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/hearsaygrpc"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

const (
	roundRobin = `{"loadBalancingConfig": [{"round_robin": {}}]}`
	byOwner    = `{"loadBalancingConfig": [{"hearsay_owner": {}}]}`
)

const (
	probeInterval = 300 * time.Millisecond
	// requestInterval is the time between two requests of a loop. Without it, virtual time would stand still.
	requestInterval = 2 * time.Millisecond
	// followLimit is the time in which a client follows any change. The slowest is a death with a lone accuser, after
	// 15 probe intervals, and an observer hears of it up to 3 later.
	followLimit = (15 + 3) * probeInterval
)

// member is a node with a placement and, unless it is an observer, a gRPC server.
type member struct {
	*hearsay.Node
	shards  *placement.Shards
	server  *grpc.Server
	address string
	// network has the sockets of the whole cluster.
	network *memnet.Network
}

var loopback = netip.MustParseAddrPort("127.0.0.1:0")

// listen returns a listener in memory.
func listen(t *testing.T, network *memnet.Network) net.Listener {
	t.Helper()
	listener, err := network.Listen(loopback)
	if err != nil {
		t.Fatal(err)
	}
	return listener
}

// startNode starts a node on a socket in memory.
func startNode(t *testing.T, network *memnet.Network, number uint64, cfg hearsay.Config) *hearsay.Node {
	t.Helper()
	socket, err := network.ListenPacket(loopback)
	if err != nil {
		t.Fatal(err)
	}
	cfg.NodeID, cfg.Cluster, cfg.Transport = fmt.Sprint("n", number), "test", udp.Config{Conn: socket, Insecure: true}
	cfg.Seed = [2]uint64{testenv.Seed(1), number}
	t.Logf("%s has the seed %d", cfg.NodeID, cfg.Seed)
	node, err := hearsay.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { node.Close() })
	return node
}

// inMemory makes a client connect to the listeners of a network.
func inMemory(network *memnet.Network) grpc.DialOption {
	return grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		return network.DialContext(ctx, "tcp", address)
	})
}

// serve starts a server.
func serve(t *testing.T, listener net.Listener) *grpc.Server {
	server := grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(server, health{})
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return server
}

// health answers all requests.
type health struct {
	grpc_health_v1.UnimplementedHealthServer
}

func (health) Check(context.Context, *grpc_health_v1.HealthCheckRequest) (*grpc_health_v1.HealthCheckResponse, error) {
	return &grpc_health_v1.HealthCheckResponse{}, nil
}

// start starts four members with a server, and an observer for clients. The placement of the
// members is not open yet.
func start(t *testing.T, config placement.Config) (members []*member, observer *member) {
	t.Helper()
	var seeds []string
	network := new(memnet.Network)
	for i := range uint64(5) {
		m := &member{network: network}
		cfg := hearsay.Config{Seeds: seeds, ProbeInterval: probeInterval, Observer: i == 4}
		if !cfg.Observer {
			listener := listen(t, network)
			m.server, m.address = serve(t, listener), listener.Addr().String()
			cfg.Services = map[string]string{"health": m.address}
		}
		m.Node = startNode(t, network, i, cfg)
		seeds = []string{m.LocalAddr().String()}
		members = append(members, m)
	}
	members, observer = members[:4], members[4]
	observer.open(t, config)
	if err := observer.WaitMembers(t.Context(), 4, hearsay.Member.Available); err != nil {
		t.Fatal(err)
	}
	return members, observer
}

func (m *member) open(t *testing.T, config placement.Config) {
	t.Helper()
	var err error
	if m.shards, err = placement.Start(m.Node, config); err != nil {
		t.Fatal(err)
	}
}

// startPlaced starts members that have shards.
func startPlaced(t *testing.T, config placement.Config) (members []*member, observer *member) {
	t.Helper()
	members, observer = start(t, config)
	for _, m := range members {
		m.open(t, config)
	}
	for _, m := range append([]*member{observer}, members...) { // the observer can be the first that knows all
		for table := range m.shards.Tables(t.Context()) {
			if len(table.Members()) == len(members) {
				break
			}
		}
	}
	return members, observer
}

// client sends requests in a loop.
type client struct {
	health grpc_health_v1.HealthClient
	// withKey is hearsaygrpc.WithKey if it is nil.
	withKey func(context.Context, []byte) context.Context
	// answered and failed count the requests.
	answered, failed atomic.Int64
	lastError        atomic.Value
}

func connect(t *testing.T, target, policy string, m *member, shards *placement.Shards) *client {
	t.Helper()
	connection, err := grpc.NewClient(target, grpc.WithResolvers(hearsaygrpc.NewResolver(m.Node, shards)), inMemory(m.network),
		grpc.WithDefaultServiceConfig(policy), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { connection.Close() })
	return &client{health: grpc_health_v1.NewHealthClient(connection)}
}

// check sends a request for a key and returns the address of the server.
func (c *client) check(ctx context.Context, key string) (string, error) {
	var server peer.Peer
	withKey := c.withKey
	if withKey == nil {
		withKey = hearsaygrpc.WithKey
	}
	_, err := c.health.Check(withKey(ctx, []byte(key)), &grpc_health_v1.HealthCheckRequest{}, grpc.Peer(&server))
	if err != nil {
		c.failed.Add(1)
		c.lastError.Store(err)
		return "", err
	}
	c.answered.Add(1)
	return server.Addr.String(), nil
}

func (c *client) run(ctx context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		_, _ = c.check(ctx, fmt.Sprint(i))
		<-time.After(requestInterval)
	}
}

// expect waits until a hundred requests in a row reach only the wanted servers, and each of them.
func (c *client) expect(t *testing.T, want ...*member) {
	t.Helper()
	for deadline := time.Now().Add(followLimit); ; <-time.After(probeInterval / 5) {
		servers := map[string]int{}
		for i := range 100 {
			server, _ := c.check(testenv.Context(t), fmt.Sprint(i))
			servers[server]++
		}
		found := 0
		for _, m := range want {
			if servers[m.address] > 0 {
				found++
			}
		}
		if found == len(want) && len(servers) == found {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the requests reach %v", servers)
		}
	}
}

func TestRequestsFollowMembers(t *testing.T) {
	for name, policy := range map[string]string{"round robin": roundRobin, "by owner": byOwner} {
		t.Run(name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				members, observer := startPlaced(t, placement.Config{Shards: 64})
				shards := observer.shards
				if policy == roundRobin {
					shards = nil
				}
				c := connect(t, "hearsay:///health", policy, observer, shards)
				c.expect(t, members...)
				ctx, stop := context.WithCancel(t.Context())
				var load sync.WaitGroup
				defer load.Wait()
				defer stop()
				load.Go(func() { c.run(ctx) })

				stopped := members[3]
				if err := stopped.SetHealth(hearsay.HealthUnhealthy); err != nil {
					t.Fatal(err)
				}
				if err := stopped.shards.WaitDrained(t.Context()); err != nil {
					t.Fatal(err)
				}
				c.expect(t, members[:3]...)
				if err := stopped.Leave(t.Context()); err != nil {
					t.Fatal(err)
				}
				stopped.server.GracefulStop()
				c.expect(t, members[:3]...)
				if failed := c.failed.Load(); failed > 0 {
					t.Errorf("%d of %d requests failed during the drain and the leave: %v", failed, c.answered.Load(), c.lastError.Load())
				}

				members[2].server.Stop()
				members[2].Close()
				c.expect(t, members[:2]...)
				t.Logf("%d requests, %d failed after the crash: %v", c.answered.Load(), c.failed.Load(), c.lastError.Load())
				if failed := c.failed.Load(); failed > 2 { // those that the server had received
					t.Errorf("%d requests failed after the crash", failed)
				}
			})
		})
	}
}

func TestRequestsReachOwnerOfKey(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		members, observer := startPlaced(t, placement.Config{Shards: 64, Copies: 2})
		c := connect(t, "hearsay:///health", byOwner, observer, observer.shards)
		c.expect(t, members...)
		for i := range 100 {
			key := fmt.Sprint(i)
			server, err := c.check(testenv.Context(t), key)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range members {
				if isOwner := m.ID() == m.shards.Owner([]byte(key)); isOwner != (m.address == server) {
					t.Errorf("key %s: %s is owner: %v, but the request reached %s", key, m.address, isOwner, server)
				}
			}
		}
		members[0].server.Stop() // its node still runs, so the owners stay the same
		c.expect(t, members[1:]...)
	})
}

func TestRequestWaitsForPlacement(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		config := placement.Config{Shards: 64}
		members, observer := start(t, config)
		c := connect(t, "hearsay:///health", byOwner, observer, observer.shards)
		done := make(chan error)
		go func() {
			_, err := c.check(testenv.Context(t), "key")
			done <- err
		}()
		select {
		case err := <-done:
			t.Fatalf("got error %v before the key had an owner", err)
		case <-time.After(100 * time.Millisecond):
		}
		members[0].open(t, config)
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func TestDrainedMemberAnswersUntilHandover(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		members, observer := startPlaced(t, placement.Config{Shards: 64, Handover: time.Minute})
		ctx, stop := context.WithCancel(t.Context())
		for _, m := range members {
			go func() {
				for change := range m.shards.Changes(ctx) {
					m.shards.SetReady(change.Shard)
				}
			}()
		}
		if err := observer.shards.WaitSettled(t.Context()); err != nil {
			t.Fatal(err)
		}
		stop() // from now on, no member takes over a shard
		if err := members[3].SetHealth(hearsay.HealthUnhealthy); err != nil {
			t.Fatal(err)
		}
		for observer.shards.Table().Settled() {
			<-time.After(10 * time.Millisecond)
		}
		c := connect(t, "hearsay:///health", byOwner, observer, observer.shards)
		c.expect(t, members...)
	})
}

func TestMistakesHaveClearErrors(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		_, observer := startPlaced(t, placement.Config{Shards: 64})
		expect := func(err error, code codes.Code, text string) {
			t.Helper()
			if status.Code(err) != code || !strings.Contains(err.Error(), text) {
				t.Errorf("got error %v, want %v with %q", err, code, text)
			}
		}
		_, err := connect(t, "hearsay:///health", byOwner, observer, nil).check(testenv.Context(t), "key")
		expect(err, codes.Internal, "pass it to NewResolver")
		_, err = connect(t, "hearsay:///health", byOwner, observer, observer.shards).health.Check(t.Context(), &grpc_health_v1.HealthCheckRequest{})
		expect(err, codes.Internal, "use WithKey")
		_, err = connect(t, "hearsay:///", roundRobin, observer, nil).check(testenv.Context(t), "key")
		expect(err, codes.Unavailable, "hearsay:///users")
	})
}

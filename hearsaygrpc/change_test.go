package hearsaygrpc_test

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/hearsaygrpc"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
)

// dial returns a client with the options of DialOptions.
func dial(t *testing.T, m *member, shards *placement.Shards, more ...grpc.DialOption) *client {
	t.Helper()
	more = append(more, plaintext, inMemory(m.network))
	connection, err := grpc.NewClient("hearsay:///health", hearsaygrpc.DialOptions(m.Node, shards, more...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { connection.Close() })
	return &client{health: grpc_health_v1.NewHealthClient(connection)}
}

func withoutKey(ctx context.Context, _ []byte) context.Context { return ctx }

// dialAll returns a connected client for each policy that uses all servers.
func dialAll(t *testing.T, m *member, more ...grpc.DialOption) map[string]*client {
	all := map[string]*client{
		"default":                     dial(t, m, nil, more...),
		"owner":                       dial(t, m, m.shards, more...),
		"zone":                        dial(t, m, nil, append(more, hearsaygrpc.WithServiceConfig(byZone))...),
		"round_robin and a placement": dial(t, m, m.shards, append(more, hearsaygrpc.WithServiceConfig(roundRobin))...),
	}
	for name, c := range all {
		if name != "owner" {
			c.withKey = withoutKey
		}
		c.open(t)
	}
	return all
}

func (m *member) setHealth(t *testing.T, health hearsay.Health) {
	t.Helper()
	if err := m.SetHealth(health); err != nil {
		t.Fatal(err)
	}
}

func (m *member) listenAgain(t *testing.T) net.Listener {
	t.Helper()
	listener, err := m.network.Listen(netip.MustParseAddrPort(m.address))
	if err != nil {
		t.Fatal(err)
	}
	return listener
}

// The servers keep running, so only the resolver can take them out.
func TestLastServerIsWithdrawn(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		members, observer := startPlaced(t, placement.Config{Shards: 8})
		clients := dialAll(t, observer)
		clients["pick_first"] = dial(t, observer, nil, grpc.WithDefaultServiceConfig("{}")).open(t)
		requireFailure := func(name string) {
			t.Helper()
			server, err := clients[name].check(testenv.Context(t), "key")
			hasReason := !strings.HasPrefix(name, "round_robin")
			if status.Code(err) != codes.Unavailable || hasReason && !strings.Contains(err.Error(), `offers the service "health"`) {
				t.Errorf("%s: the request reaches %q: %v", name, server, err)
			}
		}
		for _, m := range members {
			m.setHealth(t, hearsay.HealthUnhealthy)
		}
		time.Sleep(followLimit)
		for name := range clients {
			if name != "owner" { // which follows the placement
				requireFailure(name)
			}
		}

		members[0].setHealth(t, hearsay.HealthHealthy)
		time.Sleep(followLimit)
		for _, c := range clients {
			c.expect(t, members[0])
		}

		for _, m := range members {
			if err := m.UpdateServices(map[string]string{"health": ""}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(followLimit)
		for name := range clients {
			requireFailure(name)
		}
	})
}

// longBackoff stands for a backoff that has grown.
var longBackoff = grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: time.Hour, MaxDelay: time.Hour}})

// requireUsed checks that a server gets requests, and that none waits.
func requireUsed(t *testing.T, m *member, clients map[string]*client) {
	t.Helper()
	for name, c := range clients {
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		var server string
		var err error
		for key := ""; len(key) < 200 && err == nil && server != m.address; key += "k" {
			server, err = c.check(ctx, key)
		}
		if server != m.address {
			t.Errorf("%s: %s gets no request: %v", name, m.ID(), err)
		}
	}
}

func TestServerIsUsedWhenItsMemberRecovers(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		members, observer := startPlaced(t, placement.Config{Shards: 64})
		clients, m := dialAll(t, observer, longBackoff), members[1]
		m.server.Stop()
		m.setHealth(t, hearsay.HealthUnhealthy)
		time.Sleep(followLimit)
		serve(t, m.listenAgain(t))
		m.setHealth(t, hearsay.HealthHealthy)
		time.Sleep(followLimit)
		requireUsed(t, m, clients)
	})
}

func TestServerIsUsedWhenItReturnsUnannounced(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		members, observer := startPlaced(t, placement.Config{Shards: 64})
		clients, m := dialAll(t, observer), members[1]
		m.server.Stop()
		time.Sleep(time.Minute)
		serve(t, m.listenAgain(t))
		time.Sleep(2500 * time.Millisecond) // the backoff with its jitter
		requireUsed(t, m, clients)
	})
}

func TestServerIsUsedWhenThePartitionEnds(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		config := placement.Config{Shards: 64}
		members, _ := startPlaced(t, config)
		m := members[1]
		var firewall memnet.Firewall
		observer := startBehind(t, &firewall, m.network, loopback, hearsay.Config{Observer: true, Seeds: []string{m.LocalAddr().String()}})
		observer.open(t, config)
		time.Sleep(followLimit)
		clients := dialAll(t, observer, longBackoff)
		firewall.Shut()
		m.server.Stop()
		time.Sleep(4 * followLimit)
		serve(t, m.listenAgain(t))
		firewall.Open()
		time.Sleep(4 * followLimit)
		requireUsed(t, m, map[string]*client{"owner": clients["owner"], "zone": clients["zone"]})
	})
}

func TestUnhealthyServiceGetsNoRequests(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		members, observer := startPlaced(t, placement.Config{Shards: 8})
		clients := dialAll(t, observer)
		delete(clients, "owner") // the member keeps its shards
		for i, health := range []hearsay.Health{hearsay.HealthUnhealthy, hearsay.HealthDegraded} {
			if err := errors.Join(members[0].SetServiceHealth("health", health), members[1].SetServiceHealth("other", health)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(followLimit)
			for _, c := range clients {
				c.expect(t, members[1-i:]...)
			}
		}
	})
}

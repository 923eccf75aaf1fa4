package hearsaygrpc_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/hearsaygrpc"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
)

const byZone = `{"loadBalancingConfig": [{"hearsay_zone": {}}]}`

// zones has the members with a server and an observer, by zone. All have opened a placement.
type zones struct {
	all       []*member
	servers   map[string][]*member
	observers map[string]*member
}

// startZones starts a server for each of some zones, and an observer in "a", in "b" and without a zone.
func startZones(t *testing.T, config placement.Config, ofServers ...string) *zones {
	t.Helper()
	z := &zones{servers: map[string][]*member{}, observers: map[string]*member{}}
	network := new(memnet.Network)
	var seeds []string
	for i, zone := range append(ofServers, "a", "b", "") {
		m := &member{network: network}
		cfg := hearsay.Config{Seeds: seeds, ProbeInterval: probeInterval, Zone: zone, Observer: i >= len(ofServers)}
		if cfg.Observer {
			z.observers[zone] = m
		} else {
			listener := listen(t, network)
			m.server, m.address = serve(t, listener), listener.Addr().String()
			cfg.Services = map[string]string{"health": m.address}
			z.all, z.servers[zone] = append(z.all, m), append(z.servers[zone], m)
		}
		m.Node = startNode(t, network, uint64(i), cfg)
		if m.open(t, config); !cfg.Observer {
			seeds = append(seeds, m.LocalAddr().String())
		}
	}
	<-time.After(followLimit)
	return z
}

// connectInZone returns a client as the documentation makes it.
func connectInZone(t *testing.T, m *member, shards *placement.Shards) *client {
	t.Helper()
	connection, err := grpc.NewClient("hearsay:///health",
		hearsaygrpc.DialOptions(m.Node, shards, grpc.WithDefaultServiceConfig(byZone), plaintext, inMemory(m.network))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { connection.Close() })
	return &client{health: grpc_health_v1.NewHealthClient(connection)}
}

func connectToNearest(t *testing.T, m *member) *client {
	t.Helper()
	c := connect(t, "hearsay:///health", byOwner, m, m.shards)
	c.withKey = hearsaygrpc.WithNearestKey
	return c
}

// share returns how many of 1,000 requests reach some servers.
func (c *client) share(t *testing.T, servers ...*member) (count int) {
	t.Helper()
	for i := range 1000 {
		address, err := c.check(testenv.Context(t), fmt.Sprint(i))
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range servers {
			if m.address == address {
				count++
			}
		}
	}
	return count
}

// open connects a client to all its servers.
func (c *client) open(t *testing.T) *client {
	t.Helper()
	if _, err := c.check(testenv.Context(t), "key"); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return c
}

var threeZones = []string{"a", "b", "c", "a", "b", "c", "a", "b", "c"}

func TestRequestsStayInTheirZone(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		z := startZones(t, placement.Config{Shards: 64, Copies: 3}, threeZones...)
		for _, m := range []*member{z.observers["a"], z.servers["c"][0]} {
			own := z.servers[m.Zone()]
			if count := connectToNearest(t, m).open(t).share(t, own...); count != 1000 {
				t.Errorf("%d of 1,000 reads of %s stay in its zone", count, m.ID())
			}
			connectInZone(t, m, nil).open(t).expect(t, own...)
		}
		if count := connectInZone(t, z.observers["b"], nil).open(t).share(t, z.servers["b"][0]); count != 333 && count != 334 {
			t.Errorf("one of three servers gets %d of 1,000 requests", count)
		}
		connectInZone(t, z.observers[""], nil).expect(t, z.all...)
		connect(t, "hearsay:///health", byOwner, z.observers["a"], z.observers["a"].shards).expect(t, z.all...) // WithKey ignores zones
	})
}

func TestDrainingAZoneFailsNoRequest(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		z := startZones(t, placement.Config{Shards: 64, Copies: 3}, threeZones...)
		a, b := z.observers["a"], z.observers["b"]
		clients := []*client{connectInZone(t, a, nil), connectInZone(t, a, a.shards), connectToNearest(t, a), connectInZone(t, b, nil), connectToNearest(t, b)}
		ctx, stop := context.WithCancel(t.Context())
		var load, stops sync.WaitGroup
		for _, c := range clients {
			load.Go(func() {
				for i := 0; ctx.Err() == nil; i++ {
					limited, cancel := context.WithTimeout(t.Context(), requestInterval) // no request waits either
					_, _ = c.check(limited, fmt.Sprint(i))
					cancel()
					<-time.After(5 * requestInterval)
				}
			})
		}
		<-time.After(probeInterval)
		for _, m := range z.servers["a"] {
			stops.Go(func() {
				err := m.Drain(t.Context())
				m.server.GracefulStop()
				if left := m.Leave(t.Context()); err != nil || left != nil {
					t.Error(err, left)
				}
			})
		}
		stops.Wait()
		<-time.After(4 * probeInterval) // an observer knows it by then
		stop()
		load.Wait()
		for i, c := range clients {
			if failed := c.failed.Load(); failed > 0 || c.answered.Load() < 100 {
				t.Errorf("client %d: %d requests failed, and %d did not: %v", i, failed, c.answered.Load(), c.lastError.Load())
			}
		}
		others := append(z.servers["b"], z.servers["c"]...)
		clients[0].expect(t, others...)
		clients[1].expect(t, others...)
		clients[3].expect(t, z.servers["b"]...)
	})
}

func TestSmallZoneUsesAllServers(t *testing.T) {
	for name, disable := range map[string]func(*member){
		"unhealthy":   func(m *member) { _ = m.SetHealth(hearsay.HealthUnhealthy) },
		"unreachable": func(m *member) { m.server.Stop() },
	} {
		t.Run(name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				z := startZones(t, placement.Config{Shards: 64}, "a", "a", "a", "b", "b", "b", "b", "b", "b", "", "", "", "")
				a := z.observers["a"]
				clients := []*client{connectInZone(t, a, nil).open(t), connectInZone(t, a, a.shards).open(t)}
				connectInZone(t, z.observers[""], nil).expect(t, z.all...)
				// The first two steps leave 2, 6 and 4 servers, which is half the mean, and then 1, 6 and 4.
				for i, want := range [][]*member{z.all[1:3], z.all[2:], z.all[3:]} {
					disable(z.all[i])
					for _, c := range clients {
						c.expect(t, want...)
					}
				}
			})
		})
	}
}

func TestZoneIsUsedAgainWhenItsServerReturns(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		z := startZones(t, placement.Config{Shards: 64, Copies: 2}, "a", "b")
		own, a := z.all[0], z.observers["a"]
		clients := []*client{connectInZone(t, a, nil).open(t), connectToNearest(t, a).open(t)}
		expect := func(want *member) {
			t.Helper()
			for _, c := range clients {
				c.expect(t, want)
			}
		}
		expect(own)
		own.server.Stop()
		expect(z.all[1])
		z.all[1].server.Stop()
		synctest.Wait()
		for _, c := range clients {
			if _, err := c.check(testenv.Context(t), "key"); status.Code(err) != codes.Unavailable {
				t.Errorf("without any server: %v", err)
			}
		}
		listener, err := own.network.Listen(netip.MustParseAddrPort(own.address))
		if err != nil {
			t.Fatal(err)
		}
		serve(t, listener)
		expect(own)
	})
}

func TestReadsAvoidAnOwnerWithoutTheData(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		z := startZones(t, placement.Config{Shards: 4, Copies: 2, Handover: time.Hour}, "a", "b")
		c := connectToNearest(t, z.observers["a"])
		for _, m := range []*member{z.servers["b"][0], z.servers["a"][0]} {
			m.shards.SetReady(0, 1, 2, 3)
			c.expect(t, m)
		}
	})
}

func TestZonePolicyFailsWithoutAnAvailableServer(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		z := startZones(t, placement.Config{Shards: 4}, "a")
		a := z.observers["a"]
		if err := z.all[0].SetHealth(hearsay.HealthUnhealthy); err != nil {
			t.Fatal(err)
		}
		<-time.After(followLimit)
		for _, shards := range []*placement.Shards{nil, a.shards} {
			_, err := connectInZone(t, a, shards).check(testenv.Context(t), "key")
			if status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "no available member offers") {
				t.Errorf("got %v", err)
			}
		}
	})
}

func TestRequestsDoNotWaitForFurtherAttemptsToConnect(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		a := startZones(t, placement.Config{Shards: 4}, "a").observers["a"]
		var attempts atomic.Int64
		connection, err := grpc.NewClient("hearsay:///health", hearsaygrpc.DialOptions(a.Node, nil, grpc.WithDefaultServiceConfig(byZone), plaintext,
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
				if attempts.Add(1) > 1 {
					<-ctx.Done()
				}
				return nil, errors.New("the host is away")
			}))...)
		if err != nil {
			t.Fatal(err)
		}
		defer connection.Close()
		c := &client{health: grpc_health_v1.NewHealthClient(connection)}
		for range 2 {
			start := time.Now()
			if _, err := c.check(testenv.Context(t), "key"); err == nil || !strings.Contains(err.Error(), "the host is away") || time.Since(start) > 0 {
				t.Errorf("after %v and %d attempts: %v", time.Since(start), attempts.Load(), err)
			}
			<-time.After(5 * time.Second)
		}
	})
}

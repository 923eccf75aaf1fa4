package nodetest_test

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
)

// The only seed is a load balancer over all nodes, which at first leads each to a node of its own group.
func TestNodesBehindALoadBalancerFormOneCluster(t *testing.T) {
	testenv.Slow(t)
	const size, balancer = 4, "127.0.0.100:7946"
	for name, first := range map[string][size]int{"each alone": {0, 1, 2, 3}, "two pairs": {1, 0, 3, 2}, "one alone": {0, 0, 0, 3}} {
		t.Run(name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				issue, fairAt := newAuthority(t, cluster), time.Now().Add(time.Minute)
				var configs [size]tcp.Config
				for i := range configs {
					configs[i] = tcpAt(t, loopback, issue(fmt.Sprint("n", i)))
				}
				var nodes []*hearsay.Node
				for i, config := range configs {
					var turn atomic.Int32
					config.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
						if address == balancer {
							if time.Now().After(fairAt) {
								turn.Add(1)
							}
							address = configs[(first[i]+int(turn.Load()))%size].Listener.Addr().String()
						}
						return configs[i].Dial(ctx, network, address)
					}
					nodes = append(nodes, start(t, quick(hearsay.Config{NodeID: fmt.Sprint("n", i), Transport: config, Seeds: []string{balancer}})))
				}
				time.Sleep(2 * time.Minute)
				for _, n := range nodes {
					if findings, _ := n.Findings(); !sees(n.View(), nodes...) || len(findings) > 0 {
						t.Errorf("%s has the findings %v, and sees\n%s", n.ID(), findings, dump(n.View()))
					}
				}
			})
		})
	}
}

func TestNodeThatABalancerLeadsToItselfSoonAsksAgain(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		open := openTCP(t)
		first, config := startAll(t, open, "a")[0], open("b").(tcp.Config)
		dial := config.Dial
		var isLater atomic.Bool
		config.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
			if isLater.Swap(true) {
				return dial(ctx, network, first.LocalAddr().String())
			}
			return dial(ctx, network, config.Listener.Addr().String())
		}
		cfg := quick(hearsay.Config{NodeID: "b", Transport: config, Seeds: []string{"127.0.0.100:7946"}})
		n := start(t, cfg)
		if time.Sleep(2 * cfg.ProbeInterval); !sees(n.View(), first, n) {
			t.Errorf("after two probe intervals, it sees\n%s", dump(n.View()))
		}
	})
}

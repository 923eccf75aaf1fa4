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

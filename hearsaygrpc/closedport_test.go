package hearsaygrpc_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// startWithClosedPorts starts members with servers, and an observer, on a network that reports closed ports.
func startWithClosedPorts(t *testing.T, count int) (members []*member, observer *member) {
	gossip, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1), ReportUnreachable: true})
	if err != nil {
		t.Fatal(err)
	}
	go memory.Drive(t.Context(), gossip, 5*time.Millisecond)
	network := new(memnet.Network)
	for i := range count + 1 {
		m := &member{network: network}
		cfg := hearsay.Config{
			NodeID: fmt.Sprint("n", i), Cluster: "test", Transport: memory.Config{Network: gossip},
			Observer: i == count, Seed: [2]uint64{testenv.Seed(1), uint64(i)},
		}
		if i > 0 {
			cfg.Seeds = []string{members[0].LocalAddr().String()}
		}
		if !cfg.Observer {
			listener := listen(t, network)
			m.server, m.address = serve(t, listener), listener.Addr().String()
			cfg.Services = map[string]string{"health": m.address}
		}
		if m.Node, err = hearsay.Start(t.Context(), cfg); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { m.Close() })
		members = append(members, m)
	}
	time.Sleep(20 * time.Second)
	return members[:count], members[count]
}

// The servers keep running, so only the resolver can take them out.
func TestKilledMemberGetsNoRequestsBeforeItIsDead(t *testing.T) {
	for _, size := range []struct{ all, killed int }{{5, 1}, {3, 2}} {
		for _, role := range []string{"member", "observer"} {
			t.Run(fmt.Sprintf("%d of %d, %s", size.killed, size.all, role), func(t *testing.T) {
				testenv.Virtual(t, func(t *testing.T) {
					members, from := startWithClosedPorts(t, size.all)
					if role == "member" {
						from = members[size.all-1]
					}
					avoidsKilled(t, from, members[:size.killed], size.all)
				})
			})
		}
	}
}

func avoidsKilled(t *testing.T, from *member, killed []*member, servers int) {
	c := connect(t, "hearsay:///health", roundRobin, from, nil)
	getsRequests := func(m *member) bool {
		for range servers {
			address, err := c.check(testenv.Context(t), "")
			if err != nil {
				t.Fatal(err)
			}
			if address == m.address {
				return true
			}
		}
		return false
	}
	for _, m := range killed {
		testenv.Eventually(t, "a request to "+m.ID(), func() bool { return getsRequests(m) })
	}
	for _, m := range killed {
		m.Close()
	}
	killedAt := time.Now()
	for _, m := range killed {
		for getsRequests(m) && time.Since(killedAt) < time.Minute {
			time.Sleep(100 * time.Millisecond)
		}
		if seen, _ := from.View().Get(m.ID()); !seen.Unreachable {
			t.Errorf("%s has got requests for %v, and is %v", m.ID(), time.Since(killedAt), seen.Status)
		}
	}
}

package membership

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// One member stands for all: its Joins in as many rounds as there are members are those of one round of the cluster.
func TestAbsentSeedGetsAsManyJoinsAtAnySize(t *testing.T) {
	const rounds = 20
	for _, size := range []int{3, 20, 300, 10_000} {
		cfg := newCluster(t, 1).config(0)
		members := []hearsayv1.NodeRecord{recordOf(cfg.ID, 1)}
		for i := 1; i < size; i++ {
			members = append(members, recordOf(fmt.Sprint("member", i), 2))
		}
		snapshot, err := NewSnapshot(cfg.Cluster, members)
		if err != nil {
			t.Fatal(err)
		}
		c, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		c.SetSeeds(0, []netip.AddrPort{netip.MustParseAddrPort("192.0.2.200:7946")})
		if err := c.Import(0, snapshot); err != nil {
			t.Fatal(err)
		}
		c.lifecycle.seeds.list[0].key = 1 // a member that has left
		joins := 0
		for range rounds * size {
			c.begin(c.now.Add(time.Second))
			c.lifecycle.searchSeeds()
			joins += len(c.Outbound())
		}
		if want := rounds * min(size, 24); joins < want*2/3 || joins > want*4/3 {
			t.Errorf("%d members send %d Joins in %d rounds, want about %d", size, joins, rounds, want)
		}
	}
}

func TestSingleSeedOnLoopbackIsFoundInAGossipInterval(t *testing.T) {
	c := newCluster(t, 1)
	onLoopback := func(i int) Config {
		cfg := c.config(i)
		cfg.Endpoints[0].Address = netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, byte(1 + i)}), 7946)
		return cfg
	}
	seed := c.start(onLoopback(0))
	c.start(onLoopback(1), onLoopback(0).Endpoints[0].Address)
	never := func() bool { return false }
	for restart := range 5 {
		c.run(20*time.Second, never)
		if err := seed.Leave(c.now); err != nil {
			t.Fatal(err)
		}
		c.step(seed)
		c.run(time.Duration(500+130*restart)*time.Millisecond, never)
		c.crash(seed)
		cfg := onLoopback(0)
		cfg.Seed[1] += uint64(1 + restart)
		seed = c.start(cfg)
		c.within(250*time.Millisecond, "the search", func() bool { return seed.Table().LiveCount() == 2 })
	}
}

func TestSeedThatNeedsConnectionsIsFoundQuicklyOnlyOnLoopback(t *testing.T) {
	for _, test := range []struct {
		address                 string
		hasConnections, isQuick bool
	}{
		{"192.0.2.1:7946", false, true},
		{"192.0.2.1:7946", true, false},
		{"127.0.0.1:7946", true, true},
	} {
		c := newCluster(t, 1)
		cfg := c.config(0)
		cfg.Endpoints[0].Address = netip.MustParseAddrPort(test.address)
		cfg.Partners = test.hasConnections
		seed, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		if got := (inside{c: seed}).IsFoundQuickly(); got != test.isQuick {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}

package membership

import (
	"fmt"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// startOn starts the i-th node on some networks only. The seed must share the first of them.
func (c *cluster) startOn(i int, seed *testNode, networks ...string) *testNode {
	cfg := c.config(i)
	cfg.Endpoints = nil
	for _, network := range networks {
		cfg.Endpoints = append(cfg.Endpoints, Endpoint{Network: network, Address: addressBy(network, i)})
	}
	if seed == nil {
		return c.start(cfg)
	}
	return c.start(cfg, seed.sourceOn(networks[0]))
}

// mixed returns a cluster of a bridge, which is on both networks, and of nodes on one network
// each.
func mixed(t *testing.T, seed uint64, quic, udp int) (c *cluster, bridge *testNode) {
	t.Helper()
	c = newCluster(t, seed)
	bridge = c.startOn(0, nil, "quic", "udp")
	for i := range quic + udp {
		network := "quic"
		if i >= quic {
			network = "udp"
		}
		c.startOn(1+i, bridge, network)
	}
	c.within(time.Second, "all are Up", func() bool { return c.allSee(1+quic+udp, StatusUp) })
	c.run(4*time.Second, nil)
	return c, bridge
}

func TestMemberOnAnotherNetworkIsProbedThroughHelpers(t *testing.T) {
	c, _ := mixed(t, 701, 5, 5)
	c.run(5*time.Minute, nil)
	for _, n := range c.nodes {
		if s := n.Stats(); s.Accusations != 0 {
			t.Errorf("%s: %d accusations", n.cfg.ID, s.Accusations)
		}
	}
	for _, victim := range []*testNode{c.nodes[3], c.nodes[8]} {
		c.crash(victim)
		c.within(10*time.Second, "the crash is detected", func() bool { return c.everywhere(victim.cfg.ID, StatusDead) })
	}
}

func TestMemberThatNoMemberReachesDies(t *testing.T) {
	c, bridge := mixed(t, 702, 5, 1)
	lone := c.nodes[6]
	c.crash(bridge)
	took := c.within(13*time.Second, "dead at all members on the other network", func() bool {
		return !slices.ContainsFunc(c.nodes[1:6], func(n *testNode) bool { return n.statusOf(lone.cfg.ID) != StatusDead })
	})
	t.Logf("dead after %v", took)
	c.run(5*time.Minute, nil)
	if s := lone.Stats(); s.Accusations != 0 || s.Declared != 0 || !lone.apart {
		t.Errorf("the lone node has accused %d members and declared %d dead; isolated: %v", s.Accusations, s.Declared, lone.apart)
	}
	c.startOn(0, c.nodes[1], "quic", "udp")
	c.within(15*time.Second, "all are Up again", func() bool { return c.allSee(7, StatusUp) })
}

func TestManyUnreachableMembersDie(t *testing.T) {
	c := formed(t, 704, 12, nil)
	c.addUnreachable(50)
	c.within(time.Second, "all are shown", func() bool { return c.allSee(62, StatusUp) })
	took := c.within(time.Minute, "all are dead", func() bool { return c.allSee(12, StatusUp) })
	t.Logf("dead after %v", took)
}

func TestUnreachableMemberCanBeForgotten(t *testing.T) {
	c, bridge := mixed(t, 703, 3, 1)
	lone := c.nodes[4].cfg.ID
	if c.nodes[1].Forget(c.now, lone) {
		t.Fatal("Forget removes a member that a helper reaches")
	}
	if err := bridge.Leave(c.now); err != nil {
		t.Fatal(err)
	}
	c.step(bridge)
	c.within(350*time.Millisecond, "the bridge has left", func() bool { return c.everywhere(bridge.cfg.ID, StatusRemoved) })
	if !c.nodes[1].Forget(c.now, lone) {
		t.Fatal("Forget refuses a member that no member reaches")
	}
	c.step(c.nodes[1])
	// Until two periods have passed, the member could still contradict.
	c.within(2500*time.Millisecond, "forgotten", func() bool {
		return c.nodes[2].statusOf(lone) == StatusRemoved && c.nodes[3].statusOf(lone) == StatusRemoved
	})
}

func TestMembersOnAnotherNetworkDoNotDelayDetection(t *testing.T) {
	onlyWithoutRace(t)
	const count = 50
	for name, start := range map[string]func(seed uint64) *cluster{
		"reached by helpers": func(seed uint64) *cluster {
			c, _ := mixed(t, seed, 11, count)
			return c
		},
		"unreachable": func(seed uint64) *cluster {
			c := formed(t, seed, 12, nil)
			c.addUnreachable(count)
			return c
		},
	} {
		t.Run(name, func(t *testing.T) {
			var times []time.Duration
			for seed := range uint64(9) {
				c := start(710 + seed)
				victim := c.nodes[5]
				c.crash(victim)
				times = append(times, c.within(7500*time.Millisecond, "the crash is detected", func() bool {
					return c.everywhere(victim.cfg.ID, StatusDead)
				}))
			}
			slices.Sort(times)
			t.Logf("detected after %v", times)
			if median := times[len(times)/2]; median > 4500*time.Millisecond {
				t.Errorf("the median is %v", median)
			}
		})
	}
}

// addUnreachable adds members on a network that no node has to all tables.
func (c *cluster) addUnreachable(count int) { c.addInvented("quic", count) }

// addInvented adds members to all tables. Their addresses do not answer.
func (c *cluster) addInvented(network string, count int) {
	c.t.Helper()
	for _, n := range c.nodes {
		n.begin(c.now)
		for i := range count {
			part := &hearsayv1.OwnerPart{Status: hearsayv1.NodeStatusUp, WireMin: 1, WireMax: 1, Endpoints: []hearsayv1.Endpoint{
				{Transport: network, IP: []byte{10, 9, byte(i >> 8), byte(i)}, Port: 7947},
			}}
			rec := hearsayv1.NodeRecord{ID: fmt.Sprint("unreachable-", i), Generation: 1<<32 | 5, Version: 1, Owner: part.AppendTo(nil)}
			e, _, err := n.table.Merge(c.now, &rec)
			if err != nil {
				c.t.Fatal(err)
			}
			n.detector.noteRecord(e)
		}
	}
}

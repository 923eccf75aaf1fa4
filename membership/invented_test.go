package membership

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// A hostile member invents other members, whose addresses do not answer.
func TestInventedMembersDoNotDelayDetection(t *testing.T) {
	onlyWithoutRace(t)
	for _, count := range []int{50, 5000} {
		t.Run(fmt.Sprint(count), func(t *testing.T) {
			var times []time.Duration
			for seed := range uint64(3) {
				c := formed(t, 720+seed, 12, nil)
				c.run(inventedAfter*time.Second, nil)
				c.addInvented("udp", count)
				victim := c.nodes[5]
				c.crash(victim)
				times = append(times, c.within(12*time.Second, "the crash is detected", func() bool {
					return c.everywhere(victim.cfg.ID, StatusDead)
				}))
			}
			slices.Sort(times)
			t.Logf("detected after %v", times)
			if median := times[len(times)/2]; median > 6*time.Second {
				t.Errorf("the median is %v", median)
			}
		})
	}
}

// A hostile member invents members at the addresses of a host outside the cluster, which then
// receives datagrams from all nodes.
func TestInventedMembersCauseLittleTraffic(t *testing.T) {
	c := formed(t, 730, 8, nil)
	c.run(inventedAfter*time.Second, nil)
	received := 0
	c.spy = func(_ *testNode, out Outbound, size int) {
		if out.Target.Port() == 7947 {
			received += size
		}
	}
	c.addInvented("udp", 25)
	c.run(20*time.Second, nil)
	if received > 60_000 {
		t.Errorf("%d bytes in 20 s", received)
	}
}

// A node joins a cluster with many invented members. It asks the few members that answer.
func TestInventedMembersDoNotKeepANewMemberOut(t *testing.T) {
	onlyWithoutRace(t)
	c := formed(t, 740, 4, nil)
	c.run(inventedAfter*time.Second, nil)
	c.addInvented("udp", 1000)
	n := c.start(c.config(9), addressOf(0))
	c.within(100*time.Millisecond, "the new member knows all others", func() bool { return n.table.Len() == 1005 })
	c.within(400*time.Millisecond, "all members see the new one", func() bool { return c.everywhere("node-009", StatusUp) })
}

// All tables are full of invented members.
func TestNodeJoinsDespiteFullTables(t *testing.T) {
	onlyWithoutRace(t)
	c := formed(t, 741, 3, nil)
	c.run(inventedAfter*time.Second, nil)
	c.addInvented("udp", 1<<16-3)
	c.start(c.config(9), addressOf(0))
	c.within(6*time.Second, "all members see the new one", func() bool { return c.everywhere("node-009", StatusUp) })
}

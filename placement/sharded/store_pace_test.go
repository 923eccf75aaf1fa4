package sharded

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

const slowSync = 300 * time.Millisecond

// steadyWriter puts one key after the other, and fails the test if one fails.
type steadyWriter struct {
	// lastTime is the duration of the latest put.
	lastTime time.Duration
}

func (c *mapCluster) startWriter(rest time.Duration) *steadyWriter {
	w := &steadyWriter{}
	c.client.Go(func() {
		for i := 0; c.client.Running(); i++ {
			began := c.Now()
			err := c.words.Put(c.ctx, fmt.Sprint(i%50), &word{}, 0)
			if err != nil && c.client.Running() {
				c.t.Errorf("%v: %v", c.Now(), err)
			}
			w.lastTime = c.Now() - began
			sleep(c.client, rest)
		}
	})
	return w
}

// countStandbys counts how often a member goes on standby.
func (d *deployment) countStandbys(n *sim.Node) *int {
	count, wasOut := 0, false
	d.Always("counting", func() error {
		isOut := d.isOnStandby(n)
		if isOut && !wasOut {
			count++
		}
		wasOut = isOut
		return nil
	})
	return &count
}

func TestSlowDiskIsNamedAndLeavesUntilItIsQuick(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, delay := range []time.Duration{slowSync, 3 * time.Second} {
		c := deployMap(t, 3, batched)
		slow, w := c.hosts[2], c.startWriter(200*time.Millisecond)
		standbys := c.countStandbys(slow)
		c.disks[slow.ID()].delay = delay
		c.run(50 * time.Second)
		if found := c.finding(slow, kindDiskSlow); !strings.Contains(found, "has left its shards") || w.lastTime > slowSync/4 {
			t.Errorf("with %v, a put takes %v, and the finding is %q", delay, w.lastTime, found)
		}
		for range 3 { // short recoveries do not count
			c.disks[slow.ID()].delay = 0
			c.run(30 * time.Second)
			c.disks[slow.ID()].delay = delay
			c.run(20 * time.Second)
		}
		c.disks[slow.ID()].delay = 0
		c.run(100 * time.Second)
		if c.isOnStandby(slow) || *standbys != 1 {
			t.Errorf("the member has left %d times, or has not returned", *standbys)
		}
		c.expectNoFindings()
	}
}

func TestDiskThatIsSlowOnlyUnderLoadDoesNotFlap(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := deployMap(t, 3, batched)
	slow := c.hosts[2]
	c.startWriter(time.Second)
	standbys := c.countStandbys(slow)
	for range 15 * 60 {
		c.disks[slow.ID()].delay = slowSync
		if c.isOnStandby(slow) {
			c.disks[slow.ID()].delay = 0
		}
		c.run(time.Second)
	}
	if *standbys != 3 {
		t.Errorf("the member has left %d times in 15 minutes", *standbys)
	}
}

func TestEquallySlowDisksKeepServing(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, slowCount := range []int{2, 3} {
		c := deployMap(t, 3, batched)
		c.startWriter(200 * time.Millisecond)
		c.Always("no member leaves", func() error {
			if slices.ContainsFunc(c.hosts, c.isOnStandby) {
				return errors.New("one is on standby")
			}
			return nil
		})
		forAll(c.hosts[:slowCount], func(n *sim.Node) { c.disks[n.ID()].delay = slowSync })
		c.run(time.Minute)
		for _, n := range c.hosts[:slowCount] {
			if found := c.finding(n, kindDiskSlow); !strings.Contains(found, "writes wait for it") {
				t.Errorf("%v has the finding %q", n, found)
			}
		}
		forAll(c.hosts, func(n *sim.Node) { c.disks[n.ID()].delay = 0 })
		c.run(90 * time.Second)
		c.expectNoFindings()
	}
}

func TestOneLongCommitIsNoSlowDisk(t *testing.T) {
	c := deployMap(t, 3, batched)
	standbys := c.countStandbys(c.hosts[2])
	c.disks[c.hosts[2].ID()].delay = 4 * time.Second
	c.check(c.put("k", "v", 0))
	c.disks[c.hosts[2].ID()].delay = 0
	c.run(30 * time.Second)
	if c.expectNoFindings(); *standbys > 0 {
		t.Error("the member has left")
	}
}

func TestMemberOnStandbyReturnsWhenItIsNeeded(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := deployMap(t, 3, batched)
	slow := c.hosts[2]
	c.startWriter(200 * time.Millisecond)
	c.disks[slow.ID()].delay = slowSync
	for _, end := range []func(*sim.Node){c.stop, (*sim.Node).Crash} {
		c.until(func() bool { return c.isOnStandby(slow) })
		c.run(10 * time.Second)
		end(c.hosts[0])
		c.run(30 * time.Second)
		c.check(c.put("k", "v", 0))
		c.hosts[0].Start()
		c.run(time.Second)
	}
}

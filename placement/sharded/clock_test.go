package sharded

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/sim"
)

const (
	year      = 365 * 24 * time.Hour
	timedKeys = 24
)

// forWrongClocks runs a test with clocks that are wrong in both directions.
func forWrongClocks(t *testing.T, test func(t *testing.T, shift time.Duration)) {
	for _, shift := range []time.Duration{5 * time.Minute, -5 * time.Minute, 10 * year, -10 * year} {
		t.Run(shift.String(), func(t *testing.T) { test(t, shift) })
	}
}

// deployThreeClocks returns a map without a fourth clock. n0 makes the requests.
func deployThreeClocks(t *testing.T, kind storeKind) *mapCluster {
	c := deployMap(t, 3, kind)
	c.stop(c.client)
	c.callFrom(c.hosts[0])
	return c
}

func (c *mapCluster) callFrom(n *sim.Node) { c.client, c.words = n, c.maps[n.ID()] }

func (c *mapCluster) putTimed(prefix string, ttl time.Duration) {
	c.t.Helper()
	for i := range timedKeys {
		c.check(c.put(fmt.Sprint(prefix, i), "v", ttl))
	}
}

func (c *mapCluster) updateTimed(prefix string) {
	c.t.Helper()
	for i := range timedKeys {
		c.check(c.update(appendWord, fmt.Sprint(prefix, i)))
	}
}

func (c *mapCluster) wantTimed(prefix, value string) {
	c.t.Helper()
	for i := 0; i < timedKeys && !c.t.Failed(); i++ {
		c.want(fmt.Sprint(prefix, i), value)
	}
}

func TestRollingRestartWithOneWrongClock(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	forWrongClocks(t, func(t *testing.T, shift time.Duration) {
		c := deployThreeClocks(t, batched)
		end := c.Now() + 2*time.Minute
		c.putTimed("old", end-c.Now())
		for i, n := range c.hosts {
			c.callFrom(c.hosts[(i+1)%3])
			c.stop(n)
			if i == 0 {
				n.ShiftClock(shift)
			}
			c.run(15 * time.Second) // the other two poll each other
			c.putTimed(n.ID(), end-c.Now())
			n.Start()
			c.settle()
			c.updateTimed("old")
		}
		c.run(end - c.Now() - 2*time.Second)
		c.wantTimed("old", "v+++")
		for i, n := range c.hosts {
			c.wantTimed(n.ID(), "v")
			if found := c.finding(n, kindClock); strings.Contains(found, shift.Abs().String()) != (i == 0) {
				t.Errorf("%v has the finding %q", n, found)
			}
		}
		c.run(5 * time.Second)
		for id, disk := range c.disks {
			if len(disk.store) > 0 {
				t.Errorf("%s still has %d keys", id, len(disk.store))
			}
		}
	})
}

func TestClockOfAHolderStepsAndStepsBack(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	forWrongClocks(t, func(t *testing.T, shift time.Duration) {
		c := deployThreeClocks(t, inMemory)
		c.putTimed("old", time.Minute)
		for _, step := range []time.Duration{shift, -shift} {
			c.At(c.Now()+10*time.Millisecond, func() { c.client.ShiftClock(step) })
			c.putTimed(step.String(), time.Minute)
			c.updateTimed("old")
			c.run(5 * time.Second)
		}
		c.wantTimed("old", "v++")
		c.wantTimed(shift.String(), "v")
		c.run(time.Minute)
		c.wantTimed("old", absent)
		c.wantTimed(shift.String(), absent)
		if found := c.finding(c.client, kindClock); found != "" {
			t.Error(found)
		}
	})
}

// Only two of three members run, and one of them has just started with a wrong clock.
func TestTiedClocks(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	forWrongClocks(t, func(t *testing.T, shift time.Duration) {
		c := deployThreeClocks(t, plain)
		c.putTimed("old", 4*time.Minute)
		c.stop(c.hosts[2])
		c.hosts[1].ShiftClock(shift)
		c.hosts[1].Restart()
		c.settle()
		c.putTimed("short", 5*time.Second)
		c.wantTimed("short", "v")
		c.run(6 * time.Second)
		c.wantTimed("short", absent) // n0 knows which clock had the majority

		forAll(c.hosts[:2], (*sim.Node).Restart) // now nobody does
		c.settle()
		c.callFrom(c.hosts[0])
		c.putTimed("new", 4*time.Minute)
		c.updateTimed("old")
		c.run(time.Second)
		c.expectFinding(kindClock, "none has a majority")
		c.hosts[2].Start()
		c.settle()
		c.wantTimed("old", "v+")
		c.wantTimed("new", "v")
		c.run(4 * time.Minute)
		c.wantTimed("old", absent)
	})
}

func TestImportWithAWrongClock(t *testing.T) {
	forWrongClocks(t, func(t *testing.T, shift time.Duration) {
		c := deployMap(t, 3, inMemory)
		c.putTimed("long", time.Minute)
		c.check(c.put("short", "v", time.Second))
		var file bytes.Buffer
		c.check(c.try(func() error { _, err := c.words.Export(c.ctx, &file); return err }))
		c.run(2 * time.Second)
		c.client.ShiftClock(shift)
		c.client.Restart()
		c.run(0)
		c.in(c.client, func() {
			keys, err := c.maps[clientID].Import(c.ctx, &file)
			if keys != timedKeys || err != nil {
				t.Errorf("%d keys, %v", keys, err)
			}
		})
	})
}

func TestLifetimesAndDeletionsOutlastAWrongClock(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	forWrongClocks(t, func(t *testing.T, shift time.Duration) {
		c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 3, shards: 1, configure: lifetimeInValue})
		holder := c.member("", true)
		c.must(http.MethodPut, holder, "before", "40s")
		for _, step := range []time.Duration{shift, -shift} {
			c.must(http.MethodPut, holder, step.String(), "40s")
			c.must(http.MethodDelete, holder, "deleted"+step.String(), "")
			holder.ShiftClock(step)
			c.run(10 * time.Second)
		}
		c.expectValue(holder, "before", "40s")
		c.expectValue(holder, (-shift).String(), "40s")
		if c.entries() != 3*5 {
			t.Errorf("three copies of five keys have %d entries", c.entries())
		}
		c.run(4 * forgetInterval)
		if c.entries() > 0 {
			t.Errorf("in the end, there are %d", c.entries())
		}
	})
}

func TestMembersWithoutTheServiceOutvoteAClock(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 1, copies: 1, shards: 1, configure: lifetimeInValue})
	c.Add(clientID + "2")
	c.run(5 * time.Second)
	holder := c.Node("n0")
	c.must(http.MethodPut, holder, "a", "1m")
	holder.ShiftClock(time.Hour)
	c.run(5 * time.Second)
	c.expectValue(holder, "a", "1m")
	forAll(c.Nodes()[1:], func(n *sim.Node) { n.ShiftClock(time.Hour) })
	c.run(15 * time.Second)
	c.expect(http.MethodGet, holder, "a", "", http.StatusNotFound, "")
}

func TestKeyWithoutANoteGetsItsWholeLifetime(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	forWrongClocks(t, func(t *testing.T, shift time.Duration) {
		c := deploy(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 1, shards: 1, configure: lifetimeInValue}, plain)
		holder := c.member("", true)
		c.disks[holder.ID()].store["a"] = []byte("1m")
		holder.ShiftClock(shift)
		forAll(c.hosts, (*sim.Node).Restart)
		c.run(45 * time.Second)
		c.expectValue(holder, "a", "1m")
		c.run(45 * time.Second)
		c.expect(http.MethodGet, holder, "a", "", http.StatusNotFound, "")
	})
}

// A crash between the data of a new key and its note leaves such a key, too.
func TestKeyWithoutANoteKeepsItsLifetimeAtAHandover(t *testing.T) {
	c := deploy(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 3, shards: 1, configure: lifetimeInValue}, plain)
	for _, n := range c.hosts {
		c.disks[n.ID()].store["a"] = []byte("2m")
	}
	forAll(c.hosts, (*sim.Node).Restart)
	c.run(30 * time.Second)
	first := c.member("", true)
	first.Crash()
	c.run(30 * time.Second)
	next := c.member("", true)
	c.expectValue(next, "a", "2m")
	first.Start()
	c.run(80 * time.Second)
	c.expect(http.MethodGet, next, "a", "", http.StatusNotFound, "")
}

func TestKeyWithoutANoteOutlastsAMoveToAnEmptyMember(t *testing.T) {
	all := disks{"n0": {store: store{"a": []byte("1h")}}}
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 2, wrap: all.wrap, configure: lifetimeInValue})
	if err := c.stop(c.Node("n0")); err != nil {
		t.Error(err)
	}
	c.expectValue(c.Node("n1"), "a", "1h")
}

func TestMemberOfThePreviousReleaseReadsTheClock(t *testing.T) {
	c := deployThreeClocks(t, inMemory)
	asked := c.hosts[1]
	asked.ShiftClock(time.Hour)
	c.run(5 * time.Second)
	c.in(c.client, func() {
		method := clockMethod + instanceOf(c.maps[asked.ID()].s.identity.publicKey)
		question, response := shardedv1.Clock{Wall: c.client.Now().UnixMicro()}, shardedv1.Clock{}
		answers, err := c.client.Call(c.ctx, method, question.AppendTo(nil), asked.ID())
		if err == nil {
			err = response.Unmarshal(answers[0].Response)
		}
		ahead := func(micros int64) time.Duration { return time.UnixMicro(micros).Sub(c.client.Now()).Round(time.Second) }
		if err != nil || ahead(response.Wall) != time.Hour || ahead(response.Agreed) != 0 {
			t.Errorf("the clock is %v ahead, and the cluster time %v: %v", ahead(response.Wall), ahead(response.Agreed), err)
		}
	})
}

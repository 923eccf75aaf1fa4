package sim_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// inZones returns a configuration that deals the nodes out to zones.
func inZones(zones ...string) func(int) hearsay.Config {
	return func(i int) hearsay.Config { return hearsay.Config{Zone: zones[i%len(zones)]} }
}

// newRegions returns a converged cluster in the zones a, b and c. The round trip between a and b is 80 ms, and that to c
// 250 ms.
func newRegions(t *testing.T, options sim.Options) *sim.Cluster {
	t.Helper()
	options.Seed, options.Converged = testenv.Seed(1), true
	options.Link = sim.Link{Latency: 400 * time.Microsecond, Spread: 200 * time.Microsecond}
	options.ZoneLink = sim.Link{Latency: 123 * time.Millisecond, Spread: 4 * time.Millisecond}
	if options.Config == nil {
		options.Config = inZones("a", "b", "c")
	}
	c, err := sim.New(options)
	if err != nil {
		t.Fatal(err)
	}
	c.SetZoneLink("b", "a", sim.Link{Latency: 39 * time.Millisecond, Spread: 2 * time.Millisecond})
	return c
}

// regionTrips has the round trips between the zones of newRegions, in milliseconds.
var regionTrips = [3][3]time.Duration{{1, 80, 250}, {80, 1, 250}, {250, 250, 1}}

// isClose reports whether a round trip is right to 20 % or 1 ms.
func isClose(got, want time.Duration) bool {
	return (got - want).Abs() <= max(want/5, time.Millisecond)
}

func TestRoundTripsAreKnownAfterAMinute(t *testing.T) { testRoundTrips(t, 60) }

func TestRoundTripsAmongAThousandMembers(t *testing.T) {
	testenv.Long(t)
	testRoundTrips(t, 1000)
}

func testRoundTrips(t *testing.T, nodes int) {
	c := newRegions(t, sim.Options{Nodes: nodes})
	run(t, c, time.Minute)
	wrong := 0
	for i, n := range c.Nodes() {
		for j, other := range c.Nodes() {
			if got, ok := n.RoundTrip(other.ID()); !ok || !isClose(got, regionTrips[i%3][j%3]*time.Millisecond) {
				wrong++
			}
		}
	}
	if t.Logf("%d of %d round trips are unknown or wrong", wrong, nodes*nodes); wrong > nodes*nodes/100 {
		t.Fail()
	}
}

func TestNearestSortsByRoundTrip(t *testing.T) {
	c := newRegions(t, sim.Options{Nodes: 6})
	n := c.Node("n4")
	nearest := func(k int, filter func(hearsay.Member) bool) (ids string) {
		for _, m := range n.Nearest(k, filter) {
			ids += m.ID
		}
		return ids
	}
	if got := nearest(9, nil); got != "n4n1n0n2n3n5" {
		t.Errorf("before any answer: %s, want the node, its zone, and the others by ID", got)
	}
	c.Node("n3").Crash()
	run(t, c, time.Minute)
	if got := nearest(3, nil); got != "n4n1n0" {
		t.Errorf("the nearest three are %s", got)
	}
	if got := nearest(2, func(m hearsay.Member) bool { return m.Zone != "b" && m.ID != "n2" }); got != "n0n5" {
		t.Errorf("with a filter: %s", got)
	}
	if got := nearest(0, nil) + nearest(-1, nil); got != "" {
		t.Errorf("none was asked for: %s", got)
	}
	for id, want := range map[string]bool{"n4": true, "n3": false, "unknown": false} {
		if got, ok := n.RoundTrip(id); got != 0 || ok != want {
			t.Errorf("RoundTrip(%s) = %v, %v", id, got, ok)
		}
	}
}

func TestObserverKnowsRoundTrips(t *testing.T) {
	c := newRegions(t, sim.Options{Nodes: 3, Config: func(i int) hearsay.Config {
		return hearsay.Config{Zone: "abca"[i : i+1], Observer: i == 3}
	}})
	observer := c.Add("o")
	run(t, c, time.Minute)
	if got, _ := observer.RoundTrip("n1"); !isClose(got, 80*time.Millisecond) {
		t.Errorf("the round trip is %v", got)
	}
}

func TestOnlyTrafficBetweenZonesCountsAsAcross(t *testing.T) {
	for zones, share := range map[string]uint64{"a,a": 0, "a,b": 1} {
		c, err := sim.New(sim.Options{Nodes: 2, Seed: testenv.Seed(1), Converged: true, Config: inZones(strings.Split(zones, ",")...)})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Run(10 * time.Second); err != nil {
			t.Fatal(err)
		}
		packets, bytes := c.Sent()
		if p, b := c.SentAcrossZones(); packets == 0 || p != share*packets || b != share*bytes {
			t.Errorf("zones %s: %d of %d packets and %d of %d bytes crossed", zones, p, packets, b, bytes)
		}
	}
}

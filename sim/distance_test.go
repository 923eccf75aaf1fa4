package sim_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// linkOf returns a link whose round trips take up to 4 % less than a time.
func linkOf(roundTrip time.Duration) sim.Link {
	return sim.Link{Latency: roundTrip * 48 / 100, Spread: roundTrip / 50}
}

// wantNoAccusation fails if a running member has had to refute more than a number of accusations.
func wantNoAccusation(t *testing.T, c *sim.Cluster, allowed uint32) {
	t.Helper()
	for _, n := range c.Nodes() {
		if m, _ := n.View().Get(n.ID()); n.Running() && m.Incarnation > allowed {
			t.Errorf("%v has refuted %d times", n, m.Incarnation)
		}
	}
}

// packetRate runs a cluster, and returns the envelopes per node and second.
func packetRate(t *testing.T, c *sim.Cluster, d time.Duration) float64 {
	before, _ := c.Sent()
	run(t, c, d)
	after, _ := c.Sent()
	return float64(after-before) / float64(len(c.Nodes())) / d.Seconds()
}

func TestClusterFormsOverLinksOfAProbeInterval(t *testing.T) {
	for _, zones := range []func(int) hearsay.Config{nil, inZones("a", "b", "c")} {
		options := sim.Options{Nodes: 6, Seed: testenv.Seed(1), Config: zones, ZoneLink: linkOf(time.Second)}
		if zones == nil {
			options.Link = options.ZoneLink
		}
		c := start(t, options)
		run(t, c, time.Minute)
		wantNoAccusation(t, c, 0)
	}
}

func TestFirstProbeOfADistantZoneAccusesNobody(t *testing.T) {
	c := start(t, sim.Options{
		Nodes: 12, Seed: testenv.Seed(1), Converged: true, ZoneLink: linkOf(time.Second),
		Config: inZones(strings.Split("aaaaaaaaaaab", "")...),
	})
	run(t, c, time.Minute)
	wantNoAccusation(t, c, 0)
}

// Until it has refuted once, nothing tells a distant member without a zone from one that has crashed.
func TestDistantMemberWithoutAZoneIsAccusedOnce(t *testing.T) {
	testenv.Slow(t)
	c := start(t, sim.Options{Nodes: 24, Seed: testenv.Seed(1), Converged: true})
	far := c.Nodes()[23]
	c.SetLink(far, nil, linkOf(time.Second))
	c.SetLink(nil, far, linkOf(time.Second))
	run(t, c, 3*time.Minute)
	wantNoAccusation(t, c, 1)
}

func TestHelpersInAThirdZoneBridgeABrokenLink(t *testing.T) {
	c := start(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Converged: true, Config: inZones("a", "b", "c"), ZoneLink: linkOf(600 * time.Millisecond)})
	run(t, c, 20*time.Second)
	c.SetZoneLink("a", "b", sim.Link{Loss: 1})
	run(t, c, time.Minute)
	wantNoAccusation(t, c, 0)
}

// The near helper replies first, with a nack, and the ack of the distant one arrives rounds later.
func TestAckOfADistantHelperCounts(t *testing.T) {
	c := start(t, sim.Options{Nodes: 4, Seed: testenv.Seed(1), Converged: true, Config: inZones("a", "a", "a", "b"), ZoneLink: linkOf(time.Second)})
	run(t, c, 20*time.Second)
	c.Cut(c.Node("n0"), c.Node("n1"))
	c.Cut(c.Node("n2"), c.Node("n1"))
	run(t, c, time.Minute)
	wantNoAccusation(t, c, 0)
}

func TestNodesAdaptToALongerRoute(t *testing.T) {
	c := start(t, sim.Options{Nodes: 9, Seed: testenv.Seed(1), Converged: true, Config: inZones("a", "b", "c")})
	run(t, c, time.Minute)
	for _, pair := range []string{"ab", "ac", "bc"} {
		c.SetZoneLink(pair[:1], pair[1:], sim.Link{Latency: 120 * time.Millisecond, Spread: 40 * time.Millisecond})
	}
	run(t, c, time.Minute)
	if rate := packetRate(t, c, time.Minute); rate > 2.2 {
		t.Errorf("%.2f datagrams per node and second", rate)
	}
	wantNoAccusation(t, c, 0)
}

func TestClusterIsQuietAfterLostAnswersOverLongLinks(t *testing.T) {
	c := start(t, sim.Options{Nodes: 5, Seed: testenv.Seed(1), Converged: true, Link: linkOf(400 * time.Millisecond)})
	run(t, c, 30*time.Second)
	c.Cut(c.Node("n0"), c.Node("n1"))
	run(t, c, 20*time.Second)
	c.Heal()
	run(t, c, 10*time.Second)
	if rate := packetRate(t, c, 20*time.Second); rate > 2.2 {
		t.Errorf("%.2f datagrams per node and second", rate)
	}
	wantNoAccusation(t, c, 0)
}

func TestFindingNamesTheIntervalForALongRoundTrip(t *testing.T) {
	for _, test := range []struct {
		roundTrip time.Duration
		isFar     bool
	}{
		{950 * time.Millisecond, false}, {1500 * time.Millisecond, true}, {4 * time.Second, true},
	} {
		c := start(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Converged: true, Link: linkOf(test.roundTrip)})
		run(t, c, time.Minute)
		findings, err := c.Node("n0").Findings()
		if isFar := strings.Contains(fmt.Sprint(findings), "set probe_interval to"); err != nil || isFar != test.isFar {
			t.Errorf("%+v: %v, %v", test, findings, err)
		}
	}
}

func TestCallsMeasureTheRoundTripWithoutTheHandler(t *testing.T) {
	for _, handlerMillis := range []int64{0, 5, 300} {
		// Probes would take a minute to reach the distant member, which has no zone.
		c := start(t, sim.Options{
			Nodes: 3, Seed: testenv.Seed(1), Converged: true, Main: handleWork, Link: sim.Link{Latency: time.Millisecond},
			Config: func(int) hearsay.Config { return hearsay.Config{ProbeInterval: time.Minute} },
		})
		n := c.Node("n0")
		isKnown := func(id string) bool { _, ok := n.RoundTrip(id); return ok }
		if err := c.Until(func() bool { return isKnown("n1") }, 2*time.Minute); err != nil {
			t.Fatal(err)
		}
		far := c.Add("far")
		c.SetLink(n, far, sim.Link{Latency: 59 * time.Millisecond})
		run(t, c, 20*time.Second)
		if _, err := work.Call(context.Background(), n, "far", &wire.Int64Value{Value: handlerMillis}); err != nil {
			t.Fatal(err)
		}
		// A response within 10 ms does not tell the handler's time from the way.
		if got, _ := n.RoundTrip("far"); got < 49*time.Millisecond || got > 61*time.Millisecond {
			t.Errorf("handler of %d ms: the round trip is %v, want 60ms", handlerMillis, got)
		}
	}
}

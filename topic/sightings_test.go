package topic

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	topicv1 "github.com/hearsay-gossip/hearsay/topic/internal/gen/hearsay/topic/v1"
)

// loneSubscription returns a subscription whose hub has no peers, and does not follow its node.
func loneSubscription(t *testing.T) (*sim.Cluster, *subscription) {
	c, err := sim.New(sim.Options{Nodes: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	if err := c.Run(time.Second); err != nil {
		t.Fatal(err)
	}
	h := &hub{node: c.Nodes()[0], probeInterval: time.Second, isTicking: true, peers: map[string]*peer{}}
	s := &subscription{hub: h}
	h.sightings.hub, h.inboxes = h, map[string]*inbox{"t": {subscriptions: []*subscription{s}}}
	return c, s
}

func TestSimulatedFarewellOvertakesANewMember(t *testing.T) {
	for delay, notices := range map[time.Duration]int{3 * time.Second: 0, 7 * time.Second: 1} {
		c, s := loneSubscription(t)
		newcomer := &peer{id: "new", generation: 1}
		s.hub.sightings.readFarewell(&topicv1.Farewell{Recent: []topicv1.Sighting{sightingOf(newcomer).encode()}})
		c.At(c.Now()+delay, func() { s.hub.peers[newcomer.id] = newcomer })
		if err := c.Run(time.Minute); err != nil || len(s.queue) != notices {
			t.Errorf("listed after %v: %d notices, want %d; error %v", delay, len(s.queue), notices, err)
		}
	}
}

func TestSimulatedSightingsOfPeers(t *testing.T) {
	listed := &peer{id: "a", generation: 0x1_1000_0000}
	replaced := &peer{id: "a", generation: 0x1_2000_0000}
	unknown := &peer{id: "a", generation: 0x1_3000_0000}
	twin := func(p *peer) *peer { return &peer{id: "b", generation: p.generation} }
	of := func(count uint64, latest ...*peer) *topicv1.Sightings {
		sightings := &topicv1.Sightings{Count: count}
		for _, p := range latest {
			sightings.Latest = append(sightings.Latest, sightingOf(p).encode())
		}
		return sightings
	}
	for name, row := range map[string]struct {
		before, after *topicv1.Sightings
		notices       int
	}{
		"none":                       {nil, nil, 0},
		"known generations":          {nil, of(2, listed, replaced), 0},
		"an unknown one":             {of(1, listed), of(2, listed, unknown), 1},
		"a twin of the listed one":   {nil, of(1, twin(listed)), 1},
		"a twin of the replaced one": {nil, of(1, twin(replaced)), 1},
		"one that was read":          {of(1, unknown), of(2, unknown, listed), 0},
		"more than are named":        {of(1, listed), of(3, replaced), 1},
		"a count that falls":         {of(2), of(1, unknown), 0},
		"the largest count":          {nil, of(math.MaxUint64), 1},
	} {
		_, s := loneSubscription(t)
		s.hub.peers[listed.id] = listed
		w := &s.hub.sightings
		w.tryAccount(sightingOf(replaced))
		if w.read(row.before, row.after); len(s.queue) != row.notices {
			t.Errorf("%s: %d notices, want %d", name, len(s.queue), row.notices)
		}
	}
}

func TestSimulatedOnlyRecentGenerationsAreSighted(t *testing.T) {
	c, s := loneSubscription(t)
	p := &peer{hub: s.hub, id: "a", status: hearsay.StatusUp, generation: 1}
	p.becomePublisher()
	// The timer of the first generation fires during the second.
	for i, row := range []struct {
		life      time.Duration
		sightings int
	}{{599 * time.Second, 1}, {599 * time.Second, 2}, {601 * time.Second, 2}, {time.Second, 3}} {
		if err := c.Run(row.life); err != nil {
			t.Fatal(err)
		}
		p.beginGeneration(p.generation + 1)
		p.becomePublisher()
		if got := len(s.hub.sightings.pending); got != row.sightings {
			t.Fatalf("restart %d, after %v: %d sightings, want %d", i+1, row.life, got, row.sightings)
		}
	}
}

// A generation that was declared dead can go on publishing.
func TestSimulatedEachEndOfAnUnlistedGenerationCountsOnce(t *testing.T) {
	_, s := loneSubscription(t)
	for i, row := range []struct {
		stage  uint32
		isNews bool
	}{{1, true}, {1, false}, {10, true}, {1, false}, {0, true}, {0, false}, {19, false}} {
		if got := s.hub.sightings.accountForMissed([]topicv1.Sighting{sighting{1, 1, row.stage, true}.encode()}); got != row.isNews {
			t.Errorf("report %d, of stage %d: missed is %v", i+1, row.stage, got)
		}
	}
}

func TestSimulatedFewMembersReportACrash(t *testing.T) {
	testenv.Slow(t)
	const members = 60
	var hubs []*hub
	slow := sim.Link{Latency: 150 * time.Millisecond} // all members decide before the first report arrives
	c, err := sim.New(sim.Options{Nodes: members, Seed: testenv.Seed(1), Link: slow, Converged: true, Main: func(n *sim.Node) error {
		h, err := attachHub(n)
		if err == nil {
			hubs = append(hubs, h)
			_, err = h.subscribe("t")
		}
		return err
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.At(5*time.Second, func() {
		if _, err := Bytes("t").Publisher(c.Nodes()[9]); err != nil {
			t.Error(err)
		}
	})
	c.At(10*time.Second, c.Nodes()[9].Crash)
	if err := c.Run(30 * time.Second); err != nil {
		t.Fatal(err)
	}
	reports := 0
	for _, h := range hubs {
		reports += int(h.sightings.published.Count)
	}
	// There are about 8, or 32 if the first turn had too few.
	if reports < enoughReports || reports > 50 {
		t.Errorf("%d of %d members have reported the crash", reports, members)
	}

	lone := hubs[0]
	before := lone.sightings.advertised
	lone.sightings.report(sighting{member: 1, generation: 1})
	if err := c.Run(4 * time.Second); err != nil || lone.sightings.advertised != before+1 {
		t.Errorf("the only witness of a process has not reported it; error %v", err)
	}
}

func TestSimulatedOnlyASightedPublisherOverrulesAQuietRecord(t *testing.T) {
	for _, isReplaced := range []bool{false, true} {
		_, s := loneSubscription(t)
		p := &peer{hub: s.hub, id: "a", status: hearsay.StatusDead, generation: 0x1_1000_0000, role: roleQuiet}
		s.hub.peers[p.id] = p
		end := endOf(p)
		if isReplaced {
			p.beginGeneration(0x2_2000_0000)
		}
		for _, end.isPublisher = range []bool{false, true} {
			s.hub.sightings.read(nil, &topicv1.Sightings{Count: 1, Latest: []topicv1.Sighting{end.encode()}})
			if hasNotice := len(s.queue) > 0; hasNotice != end.isPublisher {
				t.Errorf("replaced %v, sighted as a publisher %v: %d notices", isReplaced, end.isPublisher, len(s.queue))
			}
		}
	}
}

func TestSimulatedIdleHubHasNoTick(t *testing.T) {
	c, _ := loneSubscription(t)
	p, err := Bytes("t").Publisher(c.Nodes()[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(p.Publish(nil), c.Run(15*time.Second)); err != nil || p.outbox.hub.isTicking {
		t.Errorf("the hub still ticks; error %v", err)
	}
}

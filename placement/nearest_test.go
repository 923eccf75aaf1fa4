package placement_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

// regions is a simulated cluster in which each node has a placement.
type regions struct {
	*sim.Cluster
	t      *testing.T
	shards map[string]*placement.Shards
}

// startRegions starts nodes in zones. The last ones are observers.
func startRegions(t *testing.T, config placement.Config, observers int, zones ...string) *regions {
	t.Helper()
	r := &regions{t: t, shards: map[string]*placement.Shards{}}
	var err error
	r.Cluster, err = sim.New(sim.Options{
		Nodes: len(zones), SeedNodes: 2, Seed: testenv.Seed(1), ZoneLink: sim.Link{Latency: 40 * time.Millisecond},
		Config: func(i int) hearsay.Config { return hearsay.Config{Zone: zones[i], Observer: i >= len(zones)-observers} },
		Main: func(n *sim.Node) (err error) {
			r.shards[n.ID()], err = placement.Start(n, config)
			return err
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}

func (r *regions) run(d time.Duration) {
	r.t.Helper()
	if err := r.Run(d); err != nil {
		r.t.Fatal(err)
	}
}

// reads returns how many of 1,000 keys a node reads from each member, and from each zone.
func (r *regions) reads(id string) map[string]int {
	r.t.Helper()
	reads, s := map[string]int{}, r.shards[id]
	for i := range 1000 {
		key := []byte(fmt.Sprint(i))
		owner := s.NearestOwner(key)
		if !slices.Contains(s.Owners(key), owner) {
			r.t.Fatalf("%s reads from %q, which is not among %v", id, owner, s.Owners(key))
		}
		reads[owner]++
		reads[r.Node(owner).Zone()]++
	}
	return reads
}

func TestReadsStayInTheirZone(t *testing.T) {
	r := startRegions(t, placement.Config{Shards: 256, Copies: 3}, 2, "a", "b", "c", "a", "b", "c", "a", "b", "c", "a", "c")
	r.SetZoneLink("a", "b", sim.Link{Latency: 100 * time.Microsecond}) // the zone counts also if another one is nearer
	r.run(30 * time.Second)
	for _, n := range r.Nodes() {
		if reads := r.reads(n.ID()); reads[n.Zone()] != 1000 {
			t.Errorf("%s in %s reads from %v", n.ID(), n.Zone(), reads)
		}
	}
	key, s := []byte("key"), r.shards[r.Nodes()[0].ID()]
	if allocations := testing.AllocsPerRun(10, func() { s.NearestOwner(key) }); allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func TestReadsGoToTheLeastRoundTripWithoutAnOwnerInTheZone(t *testing.T) {
	r := startRegions(t, placement.Config{Shards: 64, Copies: 4}, 2, "a", "b", "c", "", "d", "")
	r.SetZoneLink("a", "c", sim.Link{Latency: 5 * time.Millisecond})
	r.SetZoneLink("d", "b", sim.Link{Latency: 5 * time.Millisecond})
	r.SetLink(r.Node("n5"), r.Node("n3"), sim.Link{Latency: 40 * time.Millisecond}) // both lack a zone, but are far apart
	r.SetZoneLink("", "a", sim.Link{Latency: 10 * time.Millisecond})
	r.run(2 * time.Minute)
	expect := func(reader, want string) {
		t.Helper()
		if reads := r.reads(reader); reads[want] != 1000 {
			t.Errorf("%s reads from %v, want %s", reader, reads, want)
		}
	}
	expect("n4", "n1")
	expect("n5", "n0")
	expect("n3", "n3")
	if err := r.Node("n0").SetHealth(hearsay.HealthUnhealthy); err != nil {
		t.Fatal(err)
	}
	r.run(time.Second)
	expect("n0", "n2")
}

func TestReadsAvoidASuspect(t *testing.T) {
	r := startRegions(t, placement.Config{Shards: 64, Copies: 3}, 0, "a", "b", "c", "a", "b", "c")
	r.run(10 * time.Second)
	r.Node("n3").Pause(time.Minute)
	if err := r.Until(func() bool { m, _ := r.Node("n0").View().Get("n3"); return m.Status == hearsay.StatusSuspect }, repairLimit); err != nil {
		t.Fatal(err)
	}
	if reads := r.reads("n0"); reads["n3"] > 0 || reads["n0"] == 0 || reads["n0"] == 1000 {
		t.Errorf("n0 reads from %v", reads)
	}
}

func TestReadsWaitUntilTheOwnerHasTheData(t *testing.T) {
	const shards = 16
	r := startRegions(t, placement.Config{Shards: shards, Copies: 2, Handover: time.Hour}, 1, "a", "b", "a")
	r.run(10 * time.Second)
	load := func(id string) {
		for shard := range shards {
			r.shards[id].SetReady(shard)
		}
		r.run(10 * time.Second)
	}
	if s := r.shards["n2"]; s.NearestOwner(nil) != s.Owner(nil) || s.Owner(nil) == "" {
		t.Errorf("without any data, the nearest owner is %q, and the first one %q", s.NearestOwner(nil), s.Owner(nil))
	}
	expect := func(when, want string) {
		t.Helper()
		if reads := r.reads("n2"); reads[want] != 1000 {
			t.Errorf("%s, the reads go to %v, want %s", when, reads, want)
		}
	}
	load("n1")
	expect("while n0 loads", "n1")
	if err := r.Node("n1").SetHealth(hearsay.HealthUnhealthy); err != nil {
		t.Fatal(err)
	}
	r.run(10 * time.Second)
	expect("while n1 hands over the only copy", "n1")
	load("n0")
	expect("when n0 has the data", "n0")
	if r.shards["n2"].Close(); r.shards["n2"].NearestOwner(nil) != "" {
		t.Error("a closed placement has an owner")
	}
}

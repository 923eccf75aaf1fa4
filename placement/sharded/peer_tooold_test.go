package sharded

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
	"github.com/hearsay-gossip/hearsay/sim"
)

// oldPlacement makes a service look too old to the others. The service itself refuses nobody, and tries to take part.
type oldPlacement struct {
	inside.Shards
	oldCase
}

func (p oldPlacement) Publish(encoded []byte, ready, unready []int) {
	var a advert
	if err := a.Unmarshal(encoded); err != nil {
		panic(err)
	}
	if p.usesHTTPS {
		a.SyncsByCalls = false
	} else {
		a.TellsTime = false
	}
	if !p.hasAdvert {
		a = advert{}
	}
	p.Shards.Publish(a.AppendTo([]byte{}), ready, unready)
}

// oldCase is a kind of member that is too old, and of the service around it.
type oldCase struct {
	name      string
	hasAdvert bool
	configure func(*Config)
	// usesHTTPS makes it a member of release 0.6 that replicates by HTTPS.
	usesHTTPS bool
}

func forOldCases(t *testing.T, test func(*testing.T, oldCase)) {
	testenv.Slow(t)
	for _, c := range []oldCase{
		{name: "with an advert", hasAdvert: true},
		{name: "with a short handover", hasAdvert: true, configure: func(c *Config) { c.Placement.Handover = 2 * time.Second }},
		{name: "without an advert"},
		{name: "replication by HTTPS", hasAdvert: true, usesHTTPS: true},
	} {
		t.Run(c.name, func(t *testing.T) { test(t, c) })
	}
}

// makeOld lets the next processes of a member look too old, until upgrade is called. No other member may ever count as too old.
func (d *deployment) makeOld(id string, c oldCase) (upgrade func()) {
	isOld, oldGenerations := true, map[hearsay.Generation]bool{}
	var old *Service
	d.started = func(n *sim.Node, s *Service) {
		if isOld && n.ID() == id {
			old = s
			s.placement = oldPlacement{s.placement, c}
			s.check()
		}
	}
	d.Always("only old processes are refused", func() error {
		if old != nil && d.services[id] == old && d.Node(id).Running() {
			oldGenerations[d.Node(id).Generation()] = true
		}
		for _, n := range d.running() {
			for _, m := range d.services[n.ID()].topology.Load().others {
				if m.isTooOld && (m.ID != id || !oldGenerations[m.Generation]) {
					return fmt.Errorf("%v takes %s for too old", n, m.ID)
				}
			}
		}
		return nil
	})
	return func() { isOld = false }
}

// expectFindings checks that the service of a member has the finding about the given old members, if any, and no other.
func (d *deployment) expectFindings(n *sim.Node, old ...string) {
	d.t.Helper()
	var want []hearsay.Finding
	if len(old) > 0 && d.services[old[0]].placement.(oldPlacement).usesHTTPS {
		want = append(want, ofHTTPSMembers(old))
	} else if len(old) > 0 {
		want = append(want, diagnosis.OfOldMembers(old))
	}
	got, err := n.Findings()
	got = slices.DeleteFunc(got, func(f hearsay.Finding) bool {
		return f.Kind != diagnosis.MemberTooOld && !strings.HasPrefix(f.Kind, "shard_")
	})
	if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
		d.t.Errorf("%v has the findings %v, want %v", n, got, want)
	}
}

func TestShardsOfAnOldMemberWaitForItsUpgrade(t *testing.T) {
	forOldCases(t, func(t *testing.T, c oldCase) {
		d := deploy(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 1, configure: c.configure}, plain)
		old, other := d.hosts[2], d.hosts[0]
		kept := d.disks[old.ID()].clone().store
		if len(kept) == 0 {
			t.Fatalf("%v has no key", old)
		}
		upgrade := d.makeOld(old.ID(), c)
		old.Restart()
		d.run(20 * time.Second)
		added := d.Add("added")
		d.hosts = append(d.hosts, added)
		if err := d.drain(old, time.Minute); err == nil {
			t.Error("the old member has handed over its data")
		}
		d.in(d.client, func() {
			key := slices.Min(slices.Collect(maps.Keys(kept)))
			for _, method := range []string{http.MethodGet, http.MethodPut} {
				if status, body, _ := d.send(method, other.ID(), key, "new"); status != http.StatusServiceUnavailable {
					t.Errorf("%s %s: %d %q", method, key, status, body)
				}
			}
		})
		for _, n := range []*sim.Node{other, d.hosts[1], added} {
			d.expectFindings(n, old.ID())
			for key := range kept {
				if d.stores[n.ID()][key] != nil || d.services[n.ID()].shardOf(key).isServed() {
					t.Errorf("%v has or serves %s", n, key)
				}
			}
		}
		if err := hearsay.Ready(added); err == nil || !strings.Contains(err.Error(), old.ID()) {
			t.Errorf("the readiness of a new member is %v", err)
		}
		if len(d.begun) > 0 {
			t.Errorf("the shards %v have begun without their data", d.begun)
		}

		upgrade()
		old.Restart()
		d.run(10 * time.Second)
		d.settle()
		d.expectAll("old")
		d.expectFindings(other)
		if err := hearsay.Ready(added); err != nil {
			t.Error(err)
		}
	})
}

func TestOldMemberIsNoReplica(t *testing.T) {
	forOldCases(t, func(t *testing.T, c oldCase) {
		d := deploy(t, setup{seed: testenv.Seed(1), nodes: 3, configure: c.configure}, plain)
		others := slices.Clone(d.hosts)
		d.makeOld("old", c)
		old := d.Add("old")
		d.hosts = append(d.hosts, old)
		d.run(40 * time.Second)
		if d.services["old"].config.Placement.Handover == 0 { // otherwise it has got shards after that time, which it cannot serve
			d.putAll("new")
		}
		for _, key := range []string{"k0", "k1", "k2", "k3"} {
			if status, body := d.do(http.MethodPut, old, key, "from the old one"); status == http.StatusOK {
				t.Errorf("the old member has written %s: %s", key, body)
			}
		}
		if len(d.stores["old"]) > 0 || len(d.begun) > 0 {
			t.Errorf("the old member has got %d keys, and the shards %v have begun without data", len(d.stores["old"]), d.begun)
		}
		for _, n := range others {
			d.expectFindings(n, "old")
			if len(d.stores[n.ID()]) != deployedKeys {
				t.Errorf("%v has dropped replicas, and has %d keys", n, len(d.stores[n.ID()]))
			}
		}

		old.Crash()
		d.run(30 * time.Second)
		d.settle()
		d.putAll("last")
		d.expectFindings(others[0])
	})
}

func TestNobodyIsTooOldAfterAStopOfAll(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := deploy(t, setup{seed: testenv.Seed(1), nodes: 3}, plain)
	upgrade := d.makeOld("n2", oldCase{hasAdvert: true})
	d.hosts[2].Restart()
	d.run(10 * time.Second)
	d.expectFindings(d.hosts[0], "n2")
	forAll(d.Nodes(), (*sim.Node).Crash)
	upgrade()
	crashed := maps.Clone(d.services)
	d.Always("no finding", func() error {
		for _, n := range d.running() {
			s := d.services[n.ID()]
			if old := s.topology.Load().oldMembers(); old != nil && s != crashed[n.ID()] {
				return fmt.Errorf("%v takes %v for too old", n, old.Nodes)
			}
		}
		return nil
	})
	d.client.Start()
	for _, n := range d.hosts { // the old one is last
		n.Start()
		d.run(15 * time.Second)
	}
	d.settle()
	d.expectAll("old")
}

// Release 0.6 refuses a bound Store without a quorum, so the rollout could not be undone.
func TestNoStoreIsBoundBesideTheGossipLease(t *testing.T) {
	d := deployOn(t, setup{seed: testenv.Seed(1), nodes: 3}, plain, map[string]*simDisk{})
	old, err := hearsay.Attach(d.client, hearsayv1.NewPlacementStateReplica())
	if err == nil {
		err = old.SetPlacementsEntry("", &hearsayv1.PlacementSettings{Rule: 1, Shards: uint32(d.shards), Copies: 3})
	}
	if err != nil {
		t.Fatal(err)
	}
	expectBound := func(want bool, when string) {
		d.run(20 * time.Second)
		for _, n := range d.hosts {
			s := d.services[n.ID()]
			if isBound := s.binding.note().Lineage != 0; isBound != want || s.group.Remaining() == 0 {
				t.Errorf("%s, the Store of %v is bound: %v, and its lease lasts for %v", when, n, isBound, s.group.Remaining())
			}
		}
	}
	expectBound(false, "beside a live member")
	d.client.Crash()
	expectBound(false, "beside a dead member")
	d.client.Start()
	expectBound(true, "after its upgrade")
}

func TestPlacementWithoutTheServiceIsNotTooOld(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 2})
	if _, err := placement.Start(c.client, placement.Config{Shards: c.shards, Copies: c.copies, Quorum: c.groups[clientID]}); err != nil {
		t.Fatal(err)
	}
	c.run(5 * time.Second)
	if m := c.services["n0"].topology.Load().member(clientID); m == nil || m.isTooOld {
		t.Errorf("the member is %+v", m)
	}
}

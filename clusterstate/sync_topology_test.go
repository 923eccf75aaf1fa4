package clusterstate

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// inZones puts the nodes into zones in turn.
func inZones(zones ...string) func(int) hearsay.Config {
	return func(i int) hearsay.Config { return hearsay.Config{Zone: zones[i%len(zones)]} }
}

// zoneBlindNode hides the zone of a member from its store, which then keeps to the ID rings.
type zoneBlindNode struct{ hearsay.AnyNode }

func (zoneBlindNode) Zone() string { return "" }

// zoneLatency is the one-way delay between the zones of newZonedRig.
const zoneLatency = 40 * time.Millisecond

// newZonedRig starts a cluster in distant zones. The stores of the first nodes, as many as zoneless, publish no zone.
func newZonedRig(t *testing.T, seed uint64, nodes, zoneless int, zones ...string) *rig {
	t.Helper()
	options := sim.Options{Nodes: nodes, Seed: seed, Config: inZones(zones...), ZoneLink: sim.Link{Latency: zoneLatency}}
	r := newRig(t, options, func(i int) (Config, bool) { return Config{}, i >= zoneless })
	for _, n := range r.Nodes()[:zoneless] {
		s, err := Open(zoneBlindNode{n}, Config{})
		r.must(err)
		r.stores[n] = s
	}
	r.must(r.Run(10 * time.Second))
	return r
}

// requireMutualPeers fails if a running store sends to a member that does not send to it.
func (r *rig) requireMutualPeers() {
	r.t.Helper()
	for n, s := range r.stores {
		for _, peer := range s.peers {
			if n.Running() && r.stores[r.Node(peer.id)].peer(n.ID()) == nil {
				r.t.Fatalf("%s has the peer %s, but not the reverse", n.ID(), peer.id)
			}
		}
	}
}

func TestStateCrossesZonesRarely(t *testing.T) {
	testenv.Slow(t)
	const nodes, writes, size, limit = 48, 48, 500, 18
	measure := func(zoneless int) (copies float64, slowest time.Duration) {
		r := newZonedRig(t, testenv.Seed(1), nodes, zoneless, "a", "b", "c")
		across := func(do func(i int)) float64 {
			_, before := r.SentAcrossZones()
			for i := range writes {
				end := r.Now() + 10*zoneLatency
				do(i)
				r.must(r.Run(end - r.Now()))
			}
			_, after := r.SentAcrossZones()
			return float64(after - before)
		}
		idle := across(func(int) {})
		busy := across(func(i int) {
			r.write(i, setOp(i, size))
			slowest = max(slowest, r.untilEqual(10*zoneLatency))
		})
		copies = (busy - idle) / writes / size
		t.Logf("%d stores without a zone: a write sends %.1f times its value across zones, and reaches all within %v", zoneless, copies, slowest)
		return copies, slowest
	}
	_, slowestZoneless := measure(nodes)
	if copies, slowest := measure(0); copies > limit || slowest > slowestZoneless {
		t.Errorf("want at most %d times, within %v", limit, slowestZoneless)
	}
}

func TestStateSpreadsAtEachStepOfAnUpgradeToZoneRings(t *testing.T) {
	sim.Seeds(t, testenv.Size(1, 3), func(t *testing.T, seed uint64) {
		const nodes = 12
		r := newZonedRig(t, seed, nodes, nodes, "a", "b", "c", "")
		for i, n := range r.Nodes() {
			_, err := r.do(i, time.Minute, closeStore)
			r.must(err)
			r.reopen(n)
			r.write((i+1)%nodes, setOp(i, 1))
			r.must(r.Run(5 * time.Second))
			r.requireMutualPeers()
			r.write(i, setOp(nodes+i, 1))
			r.untilEqual(time.Second)
		}
	})
}

func TestStateSpreadsThroughTheLossOfAZone(t *testing.T) {
	testenv.Slow(t)
	for _, zones := range [][]string{{"a", "b"}, {"a", "b", "c"}, {"a", "b", "c", "d", ""}} {
		for _, zoneless := range []int{0, 7} {
			t.Run(fmt.Sprint(zones, zoneless), func(t *testing.T) {
				r := newZonedRig(t, testenv.Seed(2), 20, zoneless, zones...)
				for _, n := range r.Nodes() {
					if n.Zone() == "b" {
						n.CutOff(time.Minute)
					}
				}
				r.write(0, setOp(0, 1))
				r.write(1, setOp(1, 1))
				// A zone is one stretch of a zone ring, so the rest of that ring needs no repair. The ID rings can.
				limit := time.Second
				if zoneless > 0 || slices.Contains(zones, "") {
					limit = time.Minute / 2
				}
				lacksIt := func(n *sim.Node) bool { return n.Zone() != "b" && !hasKey(r.stores[n], 0) }
				r.must(r.Until(func() bool { return !slices.ContainsFunc(r.Nodes(), lacksIt) }, limit))
				r.untilEqual(3 * time.Minute)
			})
		}
	}
}

func TestBlockedLinkAmongZonesIsNoDifference(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 2, func(t *testing.T, seed uint64) {
		for _, zoneless := range []int{0, 3, 6, 7} {
			r := newZonedRig(t, seed, 9, zoneless, "a", "b", "c")
			blocked := r.store(8).peers[r.Rand().IntN(len(r.store(8).peers))]
			r.Cut(r.node(8), r.Node(blocked.id))
			r.Cut(r.Node(blocked.id), r.node(8))
			r.write(8, setOp(0, 1))
			r.must(r.Run(3 * troubleSeconds * time.Second))
			r.untilEqual(time.Second)
			for i := range r.Nodes() {
				if problem := r.finding(i, "clusterstate-differs"); problem != "" {
					t.Errorf("beside %d stores without a zone, member %d: %s", zoneless, i, problem)
				}
			}
		}
	})
}

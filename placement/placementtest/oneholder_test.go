package placementtest_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/placementtest"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

var seedCount = flag.Int("holder-seeds", 1, "number of seeds for each size of a cluster with holders")

const heldShards = 16

// holders is a cluster whose members hold shards.
type holders struct {
	*sim.Cluster
	t      *testing.T
	rule   placementtest.OneHolder
	shards map[*sim.Node]*placement.Shards
	// latency is that of the links on which lose has dropped datagrams.
	latency time.Duration
}

// forSizes runs a test with clusters of all sizes from a least one, in which each shard has a holder.
func forSizes(t *testing.T, least int, test func(h *holders)) {
	forSizesOf(t, startHolders, least, test)
}

// forSizesOf is forSizes with a function that starts the cluster.
func forSizesOf(t *testing.T, start func(*testing.T, int, uint64) *holders, least int, test func(h *holders)) {
	for _, nodes := range []int{2, 3, 4, 5, 8, 20} {
		if nodes < least {
			continue
		}
		t.Run(fmt.Sprint("n", nodes), func(t *testing.T) {
			sim.Seeds(t, *seedCount, func(t *testing.T, seed uint64) { test(start(t, nodes, seed)) })
		})
	}
}

func startHolders(t *testing.T, nodes int, seed uint64) *holders {
	return openHolders(t, sim.Options{Nodes: nodes, Seed: seed})
}

// startHoldersInZones is startHolders with two or three zones of random sizes, up to 250 ms of round trip apart.
func startHoldersInZones(t *testing.T, nodes int, seed uint64) *holders {
	rng := rand.New(rand.NewPCG(seed, 0))
	zones := []string{"ab", "abc", "aaab", "aaaabc"}[rng.IntN(4)]
	latency := min(time.Duration(20+rng.IntN(150)), 120) * time.Millisecond
	h := openHolders(t, sim.Options{
		Nodes: nodes, Seed: seed, ZoneLink: sim.Link{Latency: latency, Spread: latency / 24},
		Config: func(node int) hearsay.Config {
			return hearsay.Config{Zone: string(zones[(node+len(zones)-1)%len(zones)])}
		},
	})
	h.latency = latency
	return h
}

func openHolders(t *testing.T, options sim.Options) *holders {
	h := &holders{t: t, shards: map[*sim.Node]*placement.Shards{}, latency: time.Millisecond}
	options.Main = func(n *sim.Node) (err error) {
		group, err := quorum.Start(n, quorum.Config{Expect: options.Nodes, Dir: "data"})
		if err != nil {
			return err
		}
		h.shards[n], err = placement.Start(n, placement.Config{Shards: heldShards, Quorum: group})
		h.rule.Add(n, h.shards[n])
		return err
	}
	var err error
	if h.Cluster, err = sim.New(options); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	next := time.Duration(0)
	h.Always("one holder", func() error {
		if options.Nodes > 8 && h.Now() < next { // the cost of a check at each instant grows with n²
			return nil
		}
		next = h.Now() + 20*time.Millisecond
		return h.rule.Check()
	})
	h.await(time.Minute, h.areAllHeld)
	h.run(10 * time.Second)
	return h
}

// holder returns the member that holds a shard, or nil.
func (h *holders) holder(shard int) *sim.Node {
	for _, n := range h.Nodes() {
		if s := h.shards[n]; s != nil && n.Running() && s.HoldsShard(shard) {
			return n
		}
	}
	return nil
}

func (h *holders) areAllHeld() bool {
	for shard := range heldShards {
		if h.holder(shard) == nil {
			return false
		}
	}
	return true
}

func (h *holders) run(d time.Duration) {
	h.t.Helper()
	if err := h.Run(d); err != nil {
		h.t.Fatal(err)
	}
}

// await returns the time until a condition holds.
func (h *holders) await(limit time.Duration, condition func() bool) time.Duration {
	h.t.Helper()
	since := h.Now()
	for !condition() {
		if h.Now()-since > limit {
			for _, n := range h.Nodes() {
				findings, _ := n.Findings()
				h.t.Logf("%v: %v", n, findings)
			}
			h.t.Fatalf("%v: no result after %v", h.Now(), limit)
		}
		h.run(20 * time.Millisecond)
	}
	return h.Now() - since
}

// slow makes a host stand still for most of a time.
func (h *holders) slow(n *sim.Node, d time.Duration) {
	stall := time.Duration(h.Rand().Int64N(int64(2 * time.Second)))
	for at := time.Duration(0); at < d; at += stall + 50*time.Millisecond {
		h.At(h.Now()+at, func() { n.Pause(stall) })
	}
}

// lose drops a part of the datagrams of a node in one direction.
func (h *holders) lose(n *sim.Node, d time.Duration) {
	from, to := n, (*sim.Node)(nil)
	if h.Rand().IntN(2) == 0 {
		from, to = to, from
	}
	h.SetLink(from, to, sim.Link{Latency: h.latency, Loss: h.Rand().Float64()})
	h.At(h.Now()+d, func() { h.SetLink(from, to, sim.Link{Latency: h.latency}) })
}

// drift makes the clock of a node up to 10 % too fast or too slow.
func (h *holders) drift(n *sim.Node, _ time.Duration) { n.SetClockRate(0.9 + 0.2*h.Rand().Float64()) }

// cutZone splits the zone of a node from the others.
func (h *holders) cutZone(n *sim.Node, d time.Duration) {
	zoneOf := func(n *sim.Node) string { m, _ := n.View().Get(n.ID()); return m.Zone }
	h.Split(slices.DeleteFunc(slices.Clone(h.Nodes()), func(other *sim.Node) bool { return zoneOf(other) != zoneOf(n) }))
	h.At(h.Now()+d, func() { h.Split() })
}

func TestRandomFaultsNeverCauseTwoHolders(t *testing.T) {
	testenv.Slow(t)
	forSizes(t, 2, func(h *holders) { h.disturb() })
}

func TestRandomFaultsNeverCauseTwoHoldersInDistantZones(t *testing.T) {
	testenv.Long(t)
	forSizesOf(t, startHoldersInZones, 2, func(h *holders) { h.disturb(h.cutZone) })
}

func TestRandomFaultsNeverCauseTwoHoldersWithQuickReturns(t *testing.T) {
	testenv.Long(t)
	start := func(t *testing.T, nodes int, seed uint64) *holders {
		config := func(int) hearsay.Config { return hearsay.Config{QuickReturn: true} }
		return openHolders(t, sim.Options{Nodes: nodes, Seed: seed, Config: config})
	}
	forSizesOf(t, start, 2, func(h *holders) { h.disturb() })
}

func TestRandomFaultsNeverCauseTwoHoldersWithReaping(t *testing.T) {
	testenv.Long(t)
	start := func(t *testing.T, nodes int, seed uint64) *holders {
		config := func(int) hearsay.Config { return hearsay.Config{ReapAfter: time.Second} }
		return openHolders(t, sim.Options{Nodes: nodes, Seed: seed, Config: config})
	}
	forSizesOf(t, start, 2, func(h *holders) { h.disturb() })
}

// disturb causes random faults, and waits until all shards are held again.
func (h *holders) disturb(more ...func(*sim.Node, time.Duration)) {
	faults := append(draw.Faults(h.slow, h.lose, h.drift), more...)
	for i, fault := range faults { // in a large cluster, most members hold nothing
		faults[i] = func(n *sim.Node, d time.Duration) {
			if holder := h.holder(h.Rand().IntN(heldShards)); holder != nil {
				n = holder
			}
			fault(n, d)
		}
	}
	h.Disturb(3*time.Minute, faults...)
	h.run(3 * time.Minute)
	h.await(10*time.Minute, h.areAllHeld) // more than the longest return delay
}

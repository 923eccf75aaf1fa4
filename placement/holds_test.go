package placement_test

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/system/rusage"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// holders is a simulated cluster with nodes that hold shards.
type holders struct {
	*sim.Cluster
	t *testing.T
	// shards are those of the latest process, by node ID.
	shards map[string]*placement.Shards
	groups map[string]placement.Quorum
	// last has the latest holder of each shard, with its fencing token.
	last []holder
}

type holder struct {
	id    string
	fence uint64
}

// startHolders starts a cluster, and opens a placement on each node. changed may be nil.
func startHolders(t *testing.T, options sim.Options, config placement.Config, changed func(*sim.Node, placement.Change)) *holders {
	t.Helper()
	h := &holders{t: t, shards: map[string]*placement.Shards{}, groups: map[string]placement.Quorum{}, last: make([]holder, config.Shards)}
	options.Main = func(n *sim.Node) (err error) {
		config := config
		if config.Quorum, err = quorum.Start(n, quorum.Config{Expect: options.Nodes}); err != nil {
			return err
		}
		h.groups[n.ID()] = config.Quorum
		h.shards[n.ID()], err = follow(n, config, func(c placement.Change) {
			if changed != nil {
				changed(n, c)
			}
		})
		return err
	}
	var err error
	if h.Cluster, err = sim.New(options); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	h.Always("one holder", h.check)
	return h
}

// inOrder iterates over the placements by node ID.
func (h *holders) inOrder() iter.Seq2[string, *placement.Shards] {
	ids := slices.Sorted(maps.Keys(h.shards))
	return func(yield func(string, *placement.Shards) bool) {
		for _, id := range ids {
			if !yield(id, h.shards[id]) {
				return
			}
		}
	}
}

// check returns an error if two members hold a shard, or if a new holder has no greater token.
func (h *holders) check() error {
	placements := h.inOrder()
	for shard := range h.last {
		now := holder{}
		for id, s := range placements {
			fence := uint64(0)
			if h.Node(id).Running() {
				fence = s.Fence(shard)
			}
			if fence > 0 && now.fence > 0 {
				return fmt.Errorf("%s and %s hold shard %d", now.id, id, shard)
			}
			if fence > 0 {
				now = holder{id, fence}
			}
		}
		if last := h.last[shard]; now.fence > 0 && now != last {
			if now.fence <= last.fence {
				return fmt.Errorf("shard %d: %v follows %v", shard, now, last)
			}
			h.last[shard] = now
		}
	}
	return nil
}

// held returns the number of shards that some members hold, or all members if there are no arguments.
func (h *holders) held(ids ...string) (count int) {
	for id, s := range h.inOrder() {
		for shard := range h.last {
			if h.Node(id).Running() && (len(ids) == 0 || slices.Contains(ids, id)) && s.HoldsShard(shard) {
				count++
			}
		}
	}
	return count
}

// await waits until a condition holds, and returns the time that this took.
func (h *holders) await(limit time.Duration, what string, condition func() bool) time.Duration {
	h.t.Helper()
	since := h.Now()
	if err := h.Until(condition, limit); err != nil {
		h.t.Fatalf("%s: %v, %d of %d shards have a holder", what, err, h.held(), len(h.last))
	}
	return h.Now() - since
}

func (h *holders) areAllHeld() bool { return h.held() == len(h.last) }

func (h *holders) run(d time.Duration) {
	h.t.Helper()
	if err := h.Run(d); err != nil {
		h.t.Fatal(err)
	}
}

// load reports each new shard as ready, as a service does that moves its data itself.
func (h *holders) load(n *sim.Node, c placement.Change) {
	if slices.Contains(c.To, n.ID()) && !slices.Contains(c.From, n.ID()) {
		n.After(10*time.Millisecond, func() { h.shards[n.ID()].SetReady(c.Shard) })
	}
}

func TestHandoverTakesMilliseconds(t *testing.T) {
	for _, copies := range []int{1, 2} {
		var h *holders
		config := placement.Config{Shards: 16, Copies: copies, Handover: time.Minute}
		h = startHolders(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, config, func(n *sim.Node, c placement.Change) { h.load(n, c) })
		h.await(10*time.Second, "start", h.areAllHeld)
		h.run(10 * time.Second)
		h.Add("new").Start()
		first := func() (count int) {
			for shard := range h.last {
				if h.shards["n0"].Table().OwnersOf(shard)[0] == "new" {
					count++
				}
			}
			return count
		}
		gap := time.Duration(0)
		h.await(2*time.Second, "the new member", func() bool {
			if h.areAllHeld() {
				gap = h.Now()
			} else if h.Now()-gap > 300*time.Millisecond {
				t.Fatalf("%d copies: no holder for %v", copies, h.Now()-gap)
			}
			return h.held("new") > 2 && h.held("new") == first()
		})
	}
}

func TestHandoverToMemberThatCrashes(t *testing.T) {
	h := startHolders(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, placement.Config{Shards: 4, Handover: time.Second}, nil)
	h.await(10*time.Second, "start", h.areAllHeld)
	h.run(10 * time.Second)
	h.Add("new").Start()
	h.await(5*time.Second, "a handover begins", func() bool {
		return slices.ContainsFunc([]int{0, 1, 2, 3}, func(shard int) bool { return h.shards["n0"].Table().OwnersOf(shard)[0] == "new" })
	})
	h.Node("new").Crash()
	h.await(10*time.Second, "after the crash", h.areAllHeld)
}

// With a pause tolerance above the pause, the view of the member stays the same.
func TestMemberHoldsAgainAfterAPauseWithoutDeath(t *testing.T) {
	tolerant := func(int) hearsay.Config { return hearsay.Config{PauseTolerance: 30 * time.Second} }
	h := startHolders(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1), Config: tolerant}, placement.Config{Shards: 16}, nil)
	h.await(10*time.Second, "start", h.areAllHeld)
	h.run(10 * time.Second)
	h.Node("n1").Pause(6 * time.Second)
	h.run(6 * time.Second)
	if h.areAllHeld() {
		t.Fatal("the paused member holds its shards")
	}
	h.await(5*time.Second, "after the pause", h.areAllHeld)
}

func TestNobodyHoldsAShardThatDoesNotExist(t *testing.T) {
	h := startHolders(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)}, placement.Config{Shards: 4}, nil)
	h.await(10*time.Second, "start", h.areAllHeld)
	if s := h.shards["n0"]; s.HoldsShard(4) || s.HoldsShard(-1) {
		t.Error("the member holds the shard 4 or -1")
	}
}

// slowNode holds back its views while hangs returns true.
type slowNode struct {
	*sim.Node
	hangs func() bool
}

func (n slowNode) Views(ctx context.Context) iter.Seq[*hearsay.View] {
	return func(yield func(*hearsay.View) bool) {
		for view := range n.Node.Views(ctx) {
			if n.Await(ctx, func() bool { return !n.hangs() }) != nil || !yield(view) {
				return
			}
		}
	}
}

// startSlow starts a cluster in which n0 does not notice changes from a time on, as if its program hung.
func startSlow(t *testing.T) (h *holders, isSlow *bool) {
	isSlow = new(bool)
	h = &holders{t: t, shards: map[string]*placement.Shards{}, last: make([]holder, 16)}
	var err error
	h.Cluster, err = sim.New(sim.Options{Nodes: 3, Seed: testenv.Seed(1), Main: func(n *sim.Node) (err error) {
		hangs := func() bool { return n.ID() == "n0" && *isSlow }
		group, err := quorum.Start(n, quorum.Config{Expect: 3})
		if err == nil {
			h.shards[n.ID()], err = placement.Start(slowNode{n, hangs}, placement.Config{Shards: 16, Quorum: group})
		}
		return err
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	h.Always("one holder", h.check)
	h.run(10 * time.Second)
	*isSlow = true
	return h, isSlow
}

// The locks of a member protect its shards from members with other tables.
func TestMemberWithOldTableKeepsItsShards(t *testing.T) {
	h, isSlow := startSlow(t)
	count := h.held("n0")
	h.Add("new").Start()
	h.run(20 * time.Second)
	if now := h.held("n0"); now != count || count == 0 || h.held("new") == 0 {
		t.Errorf("n0 holds %d shards, before %d. The new member holds %d", now, count, h.held("new"))
	}
	*isSlow = false
	h.await(time.Second, "after the update", func() bool { return h.areAllHeld() && h.held("n0") < count })
}

// While n0 was paused, others have taken its shards. When it returns, it must ask for their locks again, also if its
// placement does not know that yet. The rule of startSlow finds two holders, and an old token.
func TestPausedMemberWithOldTableAcquiresItsShardsAgain(t *testing.T) {
	h, isSlow := startSlow(t)
	h.Node("n0").Pause(20 * time.Second)
	h.await(20*time.Second, "takeover", func() bool { return h.held("n1", "n2") == 16 })
	h.run(40 * time.Second)
	*isSlow = false
	h.await(10*time.Second, "after the update", func() bool { return h.areAllHeld() && h.held("n0") > 0 })
}

// On a slow network, two members can both see themselves as the first owner, and ask for its lock.
func TestConcurrentFirstOwners(t *testing.T) {
	testenv.Slow(t)
	for seed := range uint64(3) {
		h := startHolders(t, sim.Options{Nodes: 5, Seed: testenv.Seed(seed), Link: sim.Link{Latency: 100 * time.Millisecond, Spread: 200 * time.Millisecond}}, placement.Config{Shards: 16}, nil)
		h.run(10 * time.Second)
		for range 50 {
			n := h.Nodes()[h.Rand().IntN(5)]
			_ = n.SetHealth([]hearsay.Health{hearsay.HealthHealthy, hearsay.HealthUnhealthy}[h.Rand().IntN(2)])
			h.run(time.Duration(h.Rand().IntN(500)) * time.Millisecond)
		}
	}
}

func TestCloseAndOpenAgain(t *testing.T) {
	config := placement.Config{Shards: 16}
	h := startHolders(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, config, nil)
	h.await(10*time.Second, "start", h.areAllHeld)
	h.run(10 * time.Second)
	h.shards["n0"].Close()
	if h.held("n0") > 0 {
		t.Error("the node holds shards after Close")
	}
	config.Quorum = h.groups["n0"]
	var err error
	if h.shards["n0"], err = placement.Start(h.Node("n0"), config); err != nil {
		t.Fatal(err)
	}
	h.await(10*time.Second, "open again", func() bool { return h.areAllHeld() && h.held("n0") > 0 })
}

// A member with other settings holds nothing. The others keep the shards that their table does not give to it.
func TestMemberWithOtherSettingsHoldsNothing(t *testing.T) {
	for _, other := range []placement.Config{{Shards: 32}, {Shards: 16, Copies: 2}} {
		config := placement.Config{Shards: 16}
		h := startHolders(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, config, nil)
		h.await(10*time.Second, "start", h.areAllHeld)
		h.run(10 * time.Second)
		h.shards["n0"].Close()
		h.await(10*time.Second, "two members", h.areAllHeld)
		other.Quorum = h.groups["n0"]
		shards, err := placement.Start(h.Node("n0"), other)
		if err != nil {
			t.Fatal(err)
		}
		h.shards["n0"] = shards
		h.run(20 * time.Second)
		for shard := range other.Shards {
			if other.Shards > 16 && shards.HoldsShard(shard) {
				t.Errorf("with %+v, n0 holds shard %d", other, shard)
			}
		}
		if held := h.held("n1", "n2"); held < 8 || held == 16 {
			t.Errorf("with %+v, the others hold %d of 16 shards", other, held)
		}
		shards.Close()
		h.await(10*time.Second, "after Close", h.areAllHeld)
	}
}

// BenchmarkHolds measures a real node.
func BenchmarkHolds(b *testing.B) {
	network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1)})
	if err != nil {
		b.Fatal(err)
	}
	go func() { _ = memory.Drive(b.Context(), network, time.Millisecond) }()
	node, err := hearsay.Start(b.Context(), hearsay.Config{NodeID: "a", Cluster: "test", Transport: memory.Config{Network: network}})
	if err != nil {
		b.Fatal(err)
	}
	defer node.Close()
	shards, err := placement.Start(node, placement.Config{Shards: 4096, Quorum: startGroup(b, node, 1)})
	if err != nil {
		b.Fatal(err)
	}
	key := []byte("user-17")
	for range shards.Tables(b.Context()) {
		if shards.Holds(key) {
			break
		}
	}
	b.ReportAllocs()
	before := rusage.CPU()
	for b.Loop() {
		shards.Holds(key)
	}
	b.ReportMetric(float64(rusage.CPU()-before)/float64(b.N), "cpu-ns/op")
}

// follow opens a placement, and calls changed for each change of its owners while the node runs.
func follow(n *sim.Node, config placement.Config, changed func(placement.Change)) (*placement.Shards, error) {
	shards, err := placement.Start(n, config)
	if err == nil {
		n.Go(func() {
			for change := range shards.Changes(context.Background()) {
				if n.Running() { // the last changes remove all owners
					changed(change)
				}
			}
		})
	}
	return shards, err
}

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
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// holders is a simulated cluster with nodes that hold shards.
type holders struct {
	*sim.Cluster
	t *testing.T
	// shards are those of the latest process, by node ID.
	shards map[string]*placement.Shards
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
	h := &holders{t: t, shards: map[string]*placement.Shards{}, last: make([]holder, config.Shards)}
	options.Main = func(n *sim.Node) (err error) {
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

// inOrder iterates over the placements by node ID. The first call of Fence starts a member's gossip lease, so the random order
// of a map would make a simulation unrepeatable.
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

// The longest times without a holder, for the default probe interval of a second.
const (
	// plannedTime has two views, of the old holder and the new one, and joinTime also Contact.Lag.
	plannedTime = 500 * time.Millisecond
	joinTime    = 3*time.Second + plannedTime
	// crashTime has three periods until an accusation, four until the death, and Contact.DeathLag.
	crashTime = (3+4+1)*time.Second + plannedTime
	// splitTime is crashTime if the accuser is lost, too. The next member takes its place after three periods, and
	// the members that are left can need as long for a second accusation.
	splitTime = crashTime + (3+3)*time.Second
)

// The times of planned changes are those in docs/reference/gossip-lease.md.
func TestSimulatedTimeWithoutHolder(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		name           string
		fault          func(h *holders)
		usual, longest time.Duration
	}{
		{"join", func(h *holders) { h.Add("new").Start() }, joinTime, joinTime},
		{"close", func(h *holders) { h.shards["n1"].Close() }, plannedTime, plannedTime},
		{"unhealthy", func(h *holders) { _ = h.Node("n1").SetHealth(hearsay.HealthUnhealthy) }, plannedTime, plannedTime},
		{"leave", func(h *holders) { h.Node("n1").Leave() }, plannedTime, plannedTime},
		{"crash", func(h *holders) { h.Node("n1").Crash() }, 7 * time.Second, crashTime},
		{"pause", func(h *holders) { h.Node("n1").Pause(time.Minute) }, 7 * time.Second, crashTime},
		{"split", func(h *holders) { h.Split(h.Nodes()[:2]) }, 8 * time.Second, splitTime},
	} {
		t.Run(c.name, func(t *testing.T) {
			times := []time.Duration{timeWithoutHolder(t, testenv.Seed(1), c.fault, c.longest)}
			for seed := uint64(2); seed <= 7 && c.usual < c.longest; seed++ {
				times = append(times, timeWithoutHolder(t, testenv.Seed(seed), c.fault, c.longest))
			}
			t.Logf("without a holder for %v", times)
			mean := time.Duration(0)
			for _, d := range times {
				mean += d / time.Duration(len(times))
			}
			if mean > c.usual || slices.Max(times) > c.longest {
				t.Errorf("without a holder for %v, want a mean of %v at most, and never more than %v", times, c.usual, c.longest)
			}
		})
	}
}

// timeWithoutHolder returns for how long a fault leaves a shard without a holder.
func timeWithoutHolder(t *testing.T, seed uint64, fault func(h *holders), limit time.Duration) (longest time.Duration) {
	t.Helper()
	h := startHolders(t, sim.Options{Nodes: 5, Seed: seed}, placement.Config{Shards: 16}, nil)
	h.await(5*time.Second, "start", h.areAllHeld)
	h.run(10 * time.Second)
	before, since := slices.Clone(h.last), h.Now()
	fault(h)
	h.await(limit+2*time.Second, "another holder", func() bool {
		if h.areAllHeld() {
			since = h.Now()
		}
		longest = max(longest, h.Now()-since)
		return h.areAllHeld() && !slices.Equal(h.last, before)
	})
	h.Heal()
	h.run(70 * time.Second)
	h.await(5*time.Second, "end", h.areAllHeld)
	return longest
}

// custody moves shards as a service does: a new owner loads a shard, and gets it from the previous holder.
func (h *holders) custody(n *sim.Node, c placement.Change) {
	self := h.shards[n.ID()]
	if slices.Contains(c.To, n.ID()) && !slices.Contains(c.From, n.ID()) {
		n.Go(func() {
			if n.Await(n.Context(time.Minute), func() bool { return n.Contact().Majority }) == nil {
				n.After(10*time.Millisecond, func() { self.SetReady(c.Shard) })
			}
		})
	}
	if len(c.To) == 0 || c.To[0] == n.ID() {
		return
	}
	if fence := self.Release(c.Shard, c.To[0]); fence > 0 {
		if again := self.Release(c.Shard, c.To[0]); again != fence {
			h.t.Errorf("a second Release returns %d, want %d", again, fence)
		}
		if other := self.Release(c.Shard, "other"); other != 0 {
			h.t.Errorf("Release for another member returns %d, want 0", other)
		}
		n.After(time.Millisecond, func() { h.shards[c.To[0]].Take(c.Shard, fence) })
	}
}

// A new member does not take shards by time in its first 3 seconds.
func TestCustodyTakesMilliseconds(t *testing.T) {
	for _, copies := range []int{1, 2} {
		var h *holders
		config := placement.Config{Shards: 16, Copies: copies, Handover: time.Minute}
		h = startHolders(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, config, func(n *sim.Node, c placement.Change) { h.custody(n, c) })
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

func TestReleaseToMemberThatCrashes(t *testing.T) {
	h := startHolders(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, placement.Config{Shards: 4, Handover: time.Second}, nil)
	h.await(10*time.Second, "start", h.areAllHeld)
	h.run(10 * time.Second)
	h.Add("new").Start()
	loading := -1
	h.await(5*time.Second, "a handover begins", func() bool {
		loading = slices.IndexFunc([]int{0, 1, 2, 3}, func(shard int) bool {
			return slices.Contains(h.shards["n0"].Table().OwnersOf(shard), "new") && h.held("new") == 0
		})
		return loading >= 0
	})
	previous := h.last[loading]
	if fence := h.shards[previous.id].Release(loading, "new"); fence != previous.fence {
		t.Fatalf("Release returns %d, want %d", fence, previous.fence)
	}
	if h.shards[previous.id].HoldsShard(loading) {
		t.Error("the member holds a shard that it has released")
	}
	h.Node("new").Crash()
	h.await(10*time.Second, "after the crash", h.areAllHeld)
}

func TestReleasedShardThatNobodyTakesIsHeldAgain(t *testing.T) {
	h := startHolders(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, placement.Config{Shards: 4, Copies: 2}, nil)
	h.await(10*time.Second, "start", h.areAllHeld)
	holder := h.shards[h.last[0].id]
	if holder.Release(0, holder.Table().OwnersOf(0)[1]) == 0 || h.areAllHeld() {
		t.Fatal("the shard was not released")
	}
	h.await(5*time.Second, "after Release", h.areAllHeld)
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

func TestTakeIgnoresInvalidTokens(t *testing.T) {
	h := startHolders(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, placement.Config{Shards: 4}, nil)
	h.await(10*time.Second, "start", h.areAllHeld)
	before := slices.Clone(h.last)
	for shard, holder := range h.last {
		for id, s := range h.inOrder() {
			s.Take(shard, 0)
			s.Take(shard, holder.fence) // an old message
			if id != holder.id {
				s.Take(shard, holder.fence+1)
			}
			s.Take(shard, 1<<63)
			s.Take(-1, 1)
			s.Take(4, 1)
			if s.HoldsShard(4) || s.HoldsShard(-1) || s.Release(4, "n0") > 0 || s.Release(shard, "") > 0 {
				t.Error("a shard that does not exist")
			}
		}
	}
	h.run(10 * time.Second)
	if !slices.Equal(h.last, before) {
		t.Errorf("the holders are %v, want %v", h.last, before)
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
		h.shards[n.ID()], err = placement.Start(slowNode{n, hangs}, placement.Config{Shards: 16})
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

// The claims of a member protect its shards from members with other tables.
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

// While n0 was paused, others have taken its shards. When it returns, it must claim them again, also if its
// placement does not know that yet. The rule of startSlow finds two holders, and an old token.
func TestPausedMemberWithOldTableClaimsItsShardsAgain(t *testing.T) {
	h, isSlow := startSlow(t)
	h.Node("n0").Pause(20 * time.Second)
	h.await(20*time.Second, "takeover", func() bool { return h.held("n1", "n2") == 16 })
	h.run(40 * time.Second)
	*isSlow = false
	h.await(10*time.Second, "after the update", func() bool { return h.areAllHeld() && h.held("n0") > 0 })
}

// Members that start together first see only each other. They must meet the others within Contact.Lag, or they
// are a cluster of their own. So the seeds restart without a leave: the others then keep probing them.
func TestNewMembersWaitUntilTheyKnowAll(t *testing.T) {
	h := startHolders(t, sim.Options{Nodes: 5, SeedNodes: 2, Seed: testenv.Seed(1)}, placement.Config{Shards: 16}, nil)
	h.await(10*time.Second, "start", h.areAllHeld)
	h.run(10 * time.Second)
	seeds := h.Nodes()[:2]
	h.Split(seeds)
	for _, n := range seeds {
		n.Restart()
	}
	h.run(seeds[0].Contact().Lag / 3)
	for _, n := range seeds {
		if n.View().Len() != len(seeds) || !n.Contact().Majority {
			t.Fatalf("%v sees %d members, and has %+v: want a majority of the seeds alone", n, n.View().Len(), n.Contact())
		}
	}
	h.Heal()
	h.run(20 * time.Second)
	h.await(5*time.Second, "end", h.areAllHeld)
}

// In a large cluster, some members happen to probe only their own side of a split. They must learn of it from the
// suspicions of the others.
func TestSimulatedLuckyProbesDoNotHideASplit(t *testing.T) {
	testenv.Slow(t)
	h := startHolders(t, sim.Options{Nodes: 41, Seed: testenv.Seed(1), Converged: true}, placement.Config{Shards: 4}, nil)
	h.await(10*time.Second, "start", h.areAllHeld)
	h.run(5 * time.Second)
	smaller := h.Nodes()[:20]
	h.Split(smaller)
	h.run(smaller[0].Contact().Lag)
	for _, n := range smaller {
		if n.Contact().Majority {
			t.Errorf("seed %d: %v has the majority on the smaller side", testenv.Seed(1), n)
		}
	}
}

// On a slow network, two members can both see themselves as the first owner, and claim a shard.
func TestConcurrentClaims(t *testing.T) {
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

// lateNode has Majority for as long as Contact allows: until DeathLag after the first of the others sees it as dead.
type lateNode struct {
	*sim.Node
	isDead func() bool
}

func (n lateNode) Contact() hearsay.Contact {
	contact := n.Node.Contact()
	contact.Majority = contact.Majority || !n.isDead()
	return contact
}

func TestShardsOfDeadMemberWait(t *testing.T) {
	h := &holders{t: t, shards: map[string]*placement.Shards{}, last: make([]holder, 16)}
	diedAt := time.Duration(0)
	isDead := func() bool {
		for _, other := range h.Nodes()[1:] {
			if m, _ := other.View().Get("n0"); m.Status == hearsay.StatusDead && diedAt == 0 {
				diedAt = h.Now()
			}
		}
		return diedAt > 0 && h.Now()-diedAt >= h.Node("n1").Contact().DeathLag
	}
	var err error
	h.Cluster, err = sim.New(sim.Options{Nodes: 3, Seed: testenv.Seed(1), Main: func(n *sim.Node) error {
		node := hearsay.AnyNode(n)
		if n.ID() == "n0" {
			node = lateNode{n, isDead}
		}
		shards, err := placement.Start(node, placement.Config{Shards: 16})
		h.shards[n.ID()] = shards
		return err
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	h.Always("one holder", h.check)
	h.await(10*time.Second, "start", h.areAllHeld)
	h.Split(h.Nodes()[:1])
	h.await(crashTime, "split", func() bool { return h.held("n1", "n2") == 16 })
}

func TestCloseAndOpenAgain(t *testing.T) {
	config := placement.Config{Shards: 16}
	h := startHolders(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, config, nil)
	h.await(10*time.Second, "start", h.areAllHeld)
	h.run(10 * time.Second)
	old := h.shards["n0"]
	old.Close()
	if h.held("n0") > 0 || old.Release(h.held()%16, "n1") > 0 {
		t.Error("the node holds shards after Close")
	}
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

func TestHoldWithoutMajority(t *testing.T) {
	testenv.Slow(t)
	for _, holds := range []bool{false, true} {
		h := startHolders(t, sim.Options{Nodes: 5, Seed: testenv.Seed(1)}, placement.Config{Shards: 16, HoldWithoutMajority: holds}, nil)
		h.await(10*time.Second, "start", h.areAllHeld)
		h.Nodes()[0].Crash()
		h.Nodes()[1].Crash()
		h.Nodes()[2].Crash()
		if err := h.Until(h.areAllHeld, 30*time.Second); (err == nil) != holds {
			t.Errorf("HoldWithoutMajority %v: the last 2 of 5 members hold %d of 16 shards", holds, h.held())
		}
	}
}

// BenchmarkHolds measures a real node: Contact and a look-up.
func BenchmarkHolds(b *testing.B) {
	for _, stage := range []placement.Stage{placement.StageGossip, placement.StageBoth, placement.StageQuorum} {
		b.Run(string(stage), func(b *testing.B) { benchmarkHolds(b, stage) })
	}
}

func benchmarkHolds(b *testing.B, stage placement.Stage) {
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
	config := placement.Config{Shards: 4096, KeepGossipLease: stage == placement.StageBoth}
	if stage != placement.StageGossip {
		config.Quorum = startGroup(b, node, 1)
	}
	shards, err := placement.Start(node, config)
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

// A releases a shard to B, which does not use the offer, and takes the shard back. If it could now offer the shard to C,
// both B and C might take it without waiting.
func TestNoSecondOfferWhileTheFirstMayBeOpen(t *testing.T) {
	h := startHolders(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, placement.Config{Shards: 1}, nil)
	h.await(5*time.Second, "start", h.areAllHeld)
	h.run(10 * time.Second)
	a := h.last[0].id
	others := slices.DeleteFunc([]string{"n0", "n1", "n2"}, func(id string) bool { return id == a })
	offer := h.shards[a].Release(0, others[0])
	h.run(900 * time.Millisecond)
	h.shards[others[0]].Take(0, offer)
	h.await(5*time.Second, "the first owner takes the shard back", h.areAllHeld)
	if second := h.shards[a].Release(0, others[1]); offer == 0 || second != 0 || h.held() > 0 {
		t.Errorf("the offers are %d and %d, and %d members hold the shard", offer, second, h.held())
	}
	h.await(5*time.Second, "the first owner takes the shard back again", h.areAllHeld)
	if h.run(5 * time.Second); h.shards[a].Release(0, others[1]) == 0 {
		t.Error("there is no offer after all earlier ones have expired")
	}
}

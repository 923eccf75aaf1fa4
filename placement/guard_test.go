package placement_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

// program is what a node of an upgrade runs.
type program int

const (
	withQuorum program = iota
	withoutQuorum
	// asksWithoutQuorum is the program of an oldHolder, built with this release.
	asksWithoutQuorum
	// The other programs publish what release 0.6 does.
	oldReader
	oldHolder
	oldHolderAtBoth
)

const (
	upgradeShards = 16
	// oldFence is far above the tokens that a quorum derives from its clock.
	oldFence = 1 << 50
)

// upgrade is a cluster on its way from release 0.6. Its first node is the only voter.
type upgrade struct {
	*sim.Cluster
	t *testing.T
	// programs has the program of the next process of each node.
	programs []program
	replicas map[*sim.Node]*hearsayv1.PlacementStateReplica
	shards   map[*sim.Node]*placement.Shards
	// mismatches has those of all nodes.
	mismatches []string
}

type upgradeOptions struct {
	link      sim.Link
	isSharded bool
	// expect replaces the one candidate for which the quorum waits.
	expect int
}

func forEachUpgrade(t *testing.T, o upgradeOptions, programs []program, test func(*testing.T, *upgrade)) {
	sim.Seeds(t, *quorumSeeds, func(t *testing.T, seed uint64) {
		u := &upgrade{
			t: t, programs: append([]program{}, programs...),
			replicas: map[*sim.Node]*hearsayv1.PlacementStateReplica{}, shards: map[*sim.Node]*placement.Shards{},
		}
		var err error
		u.Cluster, err = sim.New(sim.Options{
			Nodes: len(programs), SeedNodes: len(programs), Seed: seed, Link: o.link,
			Config: func(int) hearsay.Config { return hearsay.Config{DataDir: "data", ReapAfter: time.Minute} },
			Main:   func(n *sim.Node) error { return u.start(n, o) },
		})
		if err != nil {
			t.Fatal(err)
		}
		defer u.Close()
		u.run(20 * time.Second)
		test(t, u)
	})
}

func (u *upgrade) start(n *sim.Node, o upgradeOptions) (err error) {
	if u.replicas[n], err = hearsay.Attach(n, hearsayv1.NewPlacementStateReplica()); err != nil {
		return err
	}
	config := placement.Config{Shards: upgradeShards, OnMismatch: func(m placement.Mismatch) { u.mismatches = append(u.mismatches, m.String()) }}
	switch u.programs[n.Index()] {
	case withQuorum:
		expect := 0
		if n.Index() == 0 {
			expect = max(o.expect, 1)
		}
		if config.Quorum, err = quorum.Start(n, quorum.Config{Expect: expect}); err != nil {
			return err
		}
		if o.isSharded {
			private.Set(&config, inside.Options{Advert: []byte{1}})
		}
	case withoutQuorum, asksWithoutQuorum: // Config.Quorum stays nil
	default:
		return u.publishOld(n)
	}
	u.shards[n], err = placement.Start(n, config)
	if err == nil && u.programs[n.Index()] == asksWithoutQuorum {
		u.shards[n].HoldsShard(0)
	}
	return err
}

func (u *upgrade) publishOld(n *sim.Node) error {
	p := &hearsayv1.PlacementSettings{Rule: 1, Shards: upgradeShards, Copies: 1, Weight: placement.DefaultWeight}
	if u.programs[n.Index()] != oldReader {
		p.Claims, p.Fence = make([]byte, upgradeShards/8), oldFence // it claims nothing while a member is exclusive
	}
	if u.programs[n.Index()] == oldHolderAtBoth {
		p.Stage = hearsayv1.PlacementStageBoth
	}
	return u.replicas[n].SetPlacementsEntry("", p)
}

func (u *upgrade) run(d time.Duration) {
	u.t.Helper()
	if err := u.Run(d); err != nil {
		u.t.Fatal(err)
	}
}

func (u *upgrade) restartWith(p program, n *sim.Node) {
	u.programs[n.Index()] = p
	n.Restart()
}

func (u *upgrade) entry(n *sim.Node) *hearsayv1.PlacementSettings {
	return u.replicas[n].Own().Placements[""]
}

func (u *upgrade) held(n *sim.Node) (count int) {
	for shard := range upgradeShards {
		if u.shards[n].HoldsShard(shard) {
			count++
		}
	}
	return count
}

// wantHalted runs for a time in which nodes must neither hold a shard, nor bar a rival, nor become ready. They must then have a
// finding with a text.
func (u *upgrade) wantHalted(d time.Duration, text string, nodes ...*sim.Node) {
	u.t.Helper()
	goesOn := func() bool {
		for _, n := range nodes {
			if n.Running() && u.shards[n] != nil && (u.held(n) > 0 || u.entry(n).Exclusive || hearsay.Ready(n) == nil) {
				u.t.Errorf("at %v, %v holds %d shards, publishes %v, and Ready returns %v", u.Now(), n, u.held(n), u.entry(n), hearsay.Ready(n))
				return true
			}
		}
		return false
	}
	if u.Until(goesOn, d) == nil {
		u.t.FailNow()
	}
	for _, n := range nodes {
		if found := findingOf(n, "gossip_lease"); !strings.Contains(found, text) {
			u.t.Fatalf("%v has the finding %q, want %q", n, found, text)
		}
	}
}

// wantServing waits until nodes are ready, and hold their shards with tokens from least on.
func (u *upgrade) wantServing(least uint64, nodes ...*sim.Node) {
	u.t.Helper()
	u.run(repairLimit)
	for _, n := range nodes {
		if found := findingOf(n, "gossip_lease"); found != "" || u.held(n) == 0 || hearsay.Ready(n) != nil {
			u.t.Fatalf("%v holds %d shards, has the finding %q, and Ready returns %v", n, u.held(n), found, hearsay.Ready(n))
		}
		for shard := range upgradeShards {
			if s := u.shards[n]; s.Table().OwnersOf(shard)[0] == n.ID() && s.Fence(shard) < least {
				u.t.Errorf("%v has the token %d for shard %d, want %d or more", n, s.Fence(shard), shard, least)
			}
		}
	}
}

func TestSimulatedQuorumGivesWayToTheGossipLease(t *testing.T) {
	for name, c := range map[string]struct {
		upgradeOptions
		old program
	}{
		"holders":                  {upgradeOptions{}, oldHolder},
		"holders at both":          {upgradeOptions{}, oldHolderAtBoth},
		"a service without claims": {upgradeOptions{isSharded: true}, oldReader},
	} {
		t.Run(name, func(t *testing.T) {
			forEachUpgrade(t, c.upgradeOptions, []program{c.old, c.old, c.old}, func(t *testing.T, u *upgrade) {
				first := u.Node("n0")
				u.restartWith(withQuorum, first)
				u.wantHalted(time.Minute, "still use the gossip lease: n1, n2; start this member with 0.6 again", first)
				p := u.entry(first)
				if p.Stage != hearsayv1.PlacementStageQuorum || p.Session != hearsayv1.PlacementSessionNone || len(u.shards[first].Table().Members()) != 2 {
					t.Errorf("the member publishes %v, and has the owners %v", p, u.shards[first].Table().Members())
				}
				for _, n := range u.Nodes()[1:] {
					u.restartWith(withQuorum, n)
				}
				if !c.isSharded { // a service keeps the shards of others until it releases them
					u.wantServing(oldFence+1, first)
					u.wantServing(1, u.Nodes()...)
				}
				u.run(repairLimit)
				if held := u.held(first) + u.held(u.Node("n1")) + u.held(u.Node("n2")); held == 0 || hearsay.Ready(first) != nil {
					t.Errorf("the members hold %d shards, and Ready returns %v", held, hearsay.Ready(first))
				}
			})
		})
	}
}

// The new process must not go on before it has the entries of the others, also while its quorum cannot form.
func TestSimulatedQuorumGivesWayOnALossyNetwork(t *testing.T) {
	for _, expect := range []int{1, 3} {
		t.Run(fmt.Sprint("expect ", expect), func(t *testing.T) {
			o := upgradeOptions{link: sim.Link{Latency: 20 * time.Millisecond, Loss: 0.1}, expect: expect}
			forEachUpgrade(t, o, []program{oldHolder, oldHolder, oldHolder}, func(_ *testing.T, u *upgrade) {
				for range 5 {
					u.restartWith(withQuorum, u.Node("n0"))
					u.wantHalted(20*time.Second, "gossip lease", u.Node("n0"))
				}
			})
		})
	}
}

func TestSimulatedQuorumHoldsWhileTheViewStaysPending(t *testing.T) {
	forEachUpgrade(t, upgradeOptions{}, slices.Repeat([]program{withQuorum}, 5), func(t *testing.T, u *upgrade) {
		for _, n := range u.Nodes() {
			n.Crash()
		}
		voter, client := u.Node("n0"), u.Node("n1")
		voter.Start()
		client.Start()
		u.run(time.Minute)
		if held := u.held(voter) + u.held(client); voter.View().Freshness != hearsay.FreshnessPending || held != upgradeShards {
			t.Errorf("the view is %v, and the members hold %d shards", voter.View().Freshness, held)
		}
	})
}

func TestRolloutWithoutQuorumHaltsIfTheProgramWantsLeases(t *testing.T) {
	o := upgradeOptions{link: sim.Link{Latency: 20 * time.Millisecond, Loss: 0.1}}
	forEachUpgrade(t, o, []program{oldHolder, oldHolder, oldHolder}, func(t *testing.T, u *upgrade) {
		first := u.Node("n0")
		isReady := func() bool { return first.Running() && hearsay.Ready(first) == nil }
		u.restartWith(asksWithoutQuorum, first)
		if u.Until(isReady, time.Minute) == nil {
			t.Fatalf("the member is ready at %v", u.Now())
		}
		if err := hearsay.Ready(first); !strings.Contains(err.Error(), "n1, n2; start this member with 0.6 again") {
			t.Errorf("Ready returns %v", err)
		}
		u.restartWith(withoutQuorum, first)
		if err := u.Until(isReady, repairLimit); err != nil {
			t.Errorf("a member that only reads owners is not ready: %v", err)
		}
	})
}

func TestSimulatedQuorumIgnoresMembersThatOnlyReadOwners(t *testing.T) {
	forEachUpgrade(t, upgradeOptions{}, []program{withQuorum, oldReader, withoutQuorum}, func(t *testing.T, u *upgrade) {
		// Release 0.6 takes only the stage 0 for the gossip lease alone.
		if p := u.entry(u.Node("n2")); p.Stage != hearsayv1.PlacementStageNone || p.Exclusive || u.held(u.Node("n2")) > 0 {
			t.Errorf("the member without a quorum publishes %v", p)
		}
		if want := `placement "": n2 has Quorum unset, and this node has set`; !slices.Contains(u.mismatches, want) {
			t.Errorf("the mismatches are %q", u.mismatches)
		}
		u.wantServing(1, u.Node("n0"))
		u.Node("n1").Crash()
		u.Node("n2").Crash()
		u.run(time.Minute)
		u.wantServing(1, u.Node("n0"))
	})
}

func TestSimulatedQuorumIsAddedInARollingRestart(t *testing.T) {
	forEachUpgrade(t, upgradeOptions{}, []program{withoutQuorum, withoutQuorum, withoutQuorum}, func(_ *testing.T, u *upgrade) {
		for i, n := range u.Nodes() {
			u.restartWith(withQuorum, n)
			u.wantServing(1, u.Nodes()[:i+1]...)
		}
	})
}

func TestSimulatedQuorumGivesWayToAReaderThatBeginsToHold(t *testing.T) {
	forEachUpgrade(t, upgradeOptions{}, []program{withQuorum, oldReader, withQuorum}, func(t *testing.T, u *upgrade) {
		first, old := u.Node("n0"), u.Node("n1")
		if p := u.entry(first); !p.Exclusive || p.Fence == 0 {
			t.Errorf("a holder publishes %v", p)
		}
		u.Node("n2").CutOff(time.Hour)
		u.run(repairLimit)
		u.programs[old.Index()] = oldHolder
		if err := u.publishOld(old); err != nil {
			t.Fatal(err)
		}
		if u.run(time.Second); u.held(first) > 0 || u.entry(first).Exclusive || !u.entry(first).MissesQuorum {
			t.Errorf("the member holds %d shards, and publishes %v", u.held(first), u.entry(first))
		}
		if u.run(repairLimit); len(u.shards[first].Table().Members()) != 1 {
			t.Errorf("the owners are %v", u.shards[first].Table().Members())
		}
	})
}

// The voter is on the smaller side, so that each side could hold by its own lease. Its members restart in turn, until none
// has seen a rival itself.
func TestSimulatedQuorumGivesWayBehindAPartition(t *testing.T) {
	forEachUpgrade(t, upgradeOptions{}, []program{oldHolder, oldHolder, oldHolder, oldHolder, oldHolder}, func(_ *testing.T, u *upgrade) {
		smaller := u.Nodes()[:2]
		u.Split(smaller)
		u.run(20 * time.Second)
		for range 2 {
			for _, n := range smaller {
				u.restartWith(withQuorum, n)
				u.wantHalted(30*time.Second, "gossip lease", n)
			}
		}
		u.wantHalted(time.Minute, "hearsay forget n2 n3 n4", smaller...)
	})
}

func TestSimulatedQuorumWaitsForADeadRival(t *testing.T) {
	forEachUpgrade(t, upgradeOptions{}, []program{oldHolder, oldHolder, withoutQuorum}, func(t *testing.T, u *upgrade) {
		first := u.Node("n0")
		u.restartWith(withQuorum, first)
		u.run(repairLimit)
		u.Split(u.Nodes()[1:2])
		u.wantHalted(3*time.Minute, "hearsay forget n1", first) // by then it has been reaped
		u.Heal()
		u.restartWith(withoutQuorum, u.Node("n1"))
		if err := u.Until(func() bool { return findingOf(first, "gossip_lease") == "" }, settleLimit); err != nil {
			t.Fatal(err)
		}
		if u.run(2 * time.Second); u.held(first) > 0 {
			t.Error("the member holds shards while the lease of a rival may still run")
		}
		u.wantServing(oldFence+1, first)
	})
}

func TestSimulatedQuorumHoldsAfterAStopOfAllRivals(t *testing.T) {
	for name, stop := range map[string]func(*sim.Node){"leave": (*sim.Node).Leave, "crash": (*sim.Node).Crash} {
		t.Run(name, func(t *testing.T) {
			forEachUpgrade(t, upgradeOptions{}, []program{oldHolder, oldHolder, oldHolder}, func(_ *testing.T, u *upgrade) {
				for _, n := range u.Nodes() {
					stop(n)
				}
				u.run(repairLimit)
				for _, n := range u.Nodes() {
					u.programs[n.Index()] = withQuorum
					n.Start()
				}
				u.wantServing(1, u.Nodes()...)
			})
		})
	}
}

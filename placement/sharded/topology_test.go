package sharded

import (
	"bytes"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/synthetic"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
	"github.com/hearsay-gossip/hearsay/quorum"
)

// startNonVoter starts the quorum on a node that does not vote.
func startNonVoter(t *testing.T, node hearsay.AnyNode) *quorum.Group {
	t.Helper()
	group, err := quorum.Start(node, quorum.Config{})
	if err != nil {
		t.Fatal(err)
	}
	return group
}

func TestTopologyEqualsOneFromScratch(t *testing.T) {
	const members, shards = 12, 64
	testenv.Virtual(t, func(t *testing.T) {
		random, node := rand.New(rand.NewPCG(testenv.Seed(1), 1)), synthetic.Start(t, members)
		config := Config{Placement: placement.Config{Shards: shards, Quorum: startNonVoter(t, node), OnMismatch: func(placement.Mismatch) {}}}
		placed, err := placement.Start(node, config.Placement)
		if err != nil {
			t.Fatal(err)
		}
		newReader := func() *Service {
			s := &Service{config: config, starters: starters{}, budgets: newBudgets(), node: node, shards: placed, placement: inside.Attach(placed, func() {}), all: make([]*shard, shards)}
			return s
		}
		someShards := func() shardSet {
			set := newShardSet(shards)
			set.Add(random.IntN(1 + random.IntN(2)*(shards-1)))
			return set
		}
		publish := func(m hearsay.Member) {
			p := &hearsayv1.PlacementSettings{Shards: shards + random.Uint32N(8)/7, Ready: someShards()}
			if random.IntN(4) > 0 {
				p.Annex = (&advert{Store: random.Uint64N(2), Copies: someShards(), TellsTime: random.IntN(4) > 0}).AppendTo(nil)
			}
			r := hearsayv1.NewPlacementStateReplica()
			if random.IntN(8) > 0 {
				_ = r.SetPlacementsEntry("", p)
			}
			node.Publish(m, r)
		}
		isSame := func(a, b *member) bool {
			return a == b || a != nil && b != nil && a.Equal(b.Member.Member) && a.isTooOld == b.isTooOld && a.store() == b.store() && bytes.Equal(a.replicas, b.replicas)
		}
		s := newReader()
		last := s.newTopology(nil)
		for range 500 {
			lastOthers := slices.Clone(last.others)
			for range 1 << random.IntN(7) >> random.IntN(7) {
				node.Disturb(random, members, publish)
			}
			synctest.Wait()
			got, want := s.newTopology(last), newReader().newTopology(nil)
			if !slices.EqualFunc(got.others, want.others, isSame) || !bytes.Equal(got.replicas, want.replicas) ||
				!slices.Equal(last.others, lastOthers) {
				t.Fatalf("the topology is %+v, want %+v, and the last one unchanged", got, want)
			}
			for i := range members {
				if id := synthetic.Member(i).ID; !isSame(got.member(id), last.member(id)) && !slices.Contains(got.changed, id) {
					t.Fatalf("%s is not among the changed members %v", id, got.changed)
				}
			}
			last = got
		}
	})
}

// counting counts the members that are read.
type counting struct {
	inside.Shards
	reads *int
}

func (c counting) Member(view *hearsay.View, id string) (inside.Member, bool) {
	*c.reads++
	return c.Shards.Member(view, id)
}

func TestTopologyReadsOnlyTheMembersThatHaveChanged(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node, reads := synthetic.Start(t, 1000), 0
		config := Config{Placement: placement.Config{Shards: 8, Quorum: startNonVoter(t, node)}}
		placed, err := placement.Start(node, config.Placement)
		if err != nil {
			t.Fatal(err)
		}
		s := &Service{config: config, starters: starters{}, budgets: newBudgets(), node: node, shards: placed, placement: counting{inside.Attach(placed, func() {}), &reads}, all: make([]*shard, 8)}
		synctest.Wait()
		w := s.newTopology(nil)
		reads = 0
		if node.Restart(7, nil, func() { w = s.newTopology(w) }); reads != 5 {
			t.Errorf("5 changes read %d members", reads)
		}
	})
}

func TestChangesOfOtherMembersCauseNoCheck(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := synthetic.Start(t, 10000)
		placed := placement.Config{Shards: 256, Copies: 1, Quorum: startNonVoter(t, node)}
		s, err := Start(node, Config{Placement: placed, Logger: slog.New(slog.DiscardHandler)}, store{})
		if err != nil {
			t.Fatal(err)
		}
		<-time.After(10 * time.Second)
		node.Churn(t, nil)
		checks, last := 0, s.topology.Load()
		for i := range 10 { // within one tickInterval
			node.Restart(i, nil, func() {
				if <-time.After(tickInterval / 100); s.topology.Load() != last {
					checks, last = checks+1, s.topology.Load()
				}
			})
		}
		if checks > 1 {
			t.Errorf("%d checks", checks)
		}
		for _, id := range []string{"m00001", "m00002"} { // a tick can come by chance only once
			node.Set(hearsay.Member{ID: id, Generation: 9, Status: hearsay.StatusDead})
			if <-time.After(tickInterval / 50); s.topology.Load().view != node.View() {
				t.Error("a death causes no check")
			}
		}
	})
}

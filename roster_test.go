package hearsay_test

import (
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/synthetic"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

type (
	rosterView   = hearsay.RosterView[hearsay.Metadata]
	rosterMember = hearsay.RosterMember[hearsay.Metadata]
)

// publishVersions returns a function that gives a member other state with each call.
func publishVersions(node *synthetic.Node) func(hearsay.Member) {
	version := 0
	return func(m hearsay.Member) {
		version++
		r := hearsayv1.NewMetadataReplica()
		_ = r.SetVersion(fmt.Sprint(version))
		node.Publish(m, r)
	}
}

// startWithState returns a node whose members all have state.
func startWithState(tb testing.TB, members int) (*synthetic.Node, func(hearsay.Member)) {
	node := synthetic.Start(tb, members)
	publish := publishVersions(node)
	for i := range members {
		publish(synthetic.Member(i))
	}
	return node, publish
}

func rostersOf(tb testing.TB, node hearsay.AnyNode, r hearsay.RosterReplica[hearsay.Metadata]) iter.Seq[*rosterView] {
	tb.Helper()
	rosters, err := hearsay.Rosters(tb.Context(), node, r)
	if err != nil {
		tb.Fatal(err)
	}
	return rosters
}

// wrappedReplica hides the journal of a replica, and its node accepts it.
type wrappedReplica struct {
	hearsay.RosterReplica[hearsay.Metadata]
}

// countingReplica counts the members whose state is read.
type countingReplica struct {
	*hearsay.MetadataReplica
	reads atomic.Int64
}

func (r *countingReplica) Shared(member string, generation uint64) *hearsay.Metadata {
	r.reads.Add(1)
	return r.MetadataReplica.Shared(member, generation)
}

// acceptingNode takes each replica for attached.
type acceptingNode struct{ hearsay.AnyNode }

func (acceptingNode) AttachReplica(r hearsay.Replica) (hearsay.Replica, error) { return r, nil }

func isSameMember(a, b rosterMember) bool {
	return a.Equal(b.Member) && a.State.Version == b.State.Version
}

func TestRostersEqualThoseFromScratch(t *testing.T) {
	testenv.Slow(t)
	const members = 300
	for _, hasJournal := range []bool{true, false} {
		testenv.Virtual(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(testenv.Seed(1), 1))
			node, publish := startWithState(t, members/2)
			var r hearsay.RosterReplica[hearsay.Metadata] = node.Metadata()
			if !hasJournal {
				r = wrappedReplica{r}
			}
			var last *rosterView
			var lastMembers []rosterMember
			followed, rounds := map[string]rosterMember{}, 0
			for roster := range rostersOf(t, acceptingNode{node}, r) {
				var want []rosterMember
				for m := range node.Members() {
					state := r.Shared(m.ID, uint64(m.Generation))
					if state == nil {
						state = &hearsay.Metadata{}
					}
					want = append(want, rosterMember{m, state})
				}
				if got := slices.Collect(roster.Members()); roster.Len() != len(want) || !slices.EqualFunc(got, want, isSameMember) {
					t.Fatalf("the roster is %v, want %v", got, want)
				}
				if last != nil && !slices.EqualFunc(slices.Collect(last.Members()), lastMembers, isSameMember) {
					t.Fatal("the previous roster has changed")
				}
				last, lastMembers = roster, want
				for _, id := range roster.Changed() {
					before, wasThere := followed[id]
					m, ok := roster.Get(id)
					if ok == wasThere && m.Equal(before.Member) && m.State == before.State {
						t.Fatalf("%s has not changed", id)
					}
					if followed[id] = m; !ok {
						delete(followed, id)
					}
				}
				if len(followed) != len(want) || slices.ContainsFunc(want, func(m rosterMember) bool { return !isSameMember(m, followed[m.ID]) }) {
					t.Fatalf("the changes add up to %v, want %v", slices.Sorted(maps.Keys(followed)), want)
				}
				if rounds++; rounds == 150 {
					return
				}
				for range 1 << random.IntN(10) { // up to more than the journal keeps
					node.Disturb(random, members, publish)
				}
				node.Set(hearsay.Member{ID: "round", Status: hearsay.StatusUp, Version: uint32(rounds)})
			}
			t.Error("the loop has ended")
		})
	}
}

func TestChangesOfViewsEqualThoseFromScratch(t *testing.T) {
	const members = 300
	testenv.Virtual(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(testenv.Seed(1), 1))
		node, views := synthetic.Start(t, members/2), []*hearsay.View{}
		for range 100 {
			for range 1 << random.IntN(8) {
				node.Disturb(random, members, func(hearsay.Member) {})
			}
			views = append(views, node.View())
			since, view := views[random.IntN(len(views))], views[random.IntN(len(views))]
			var got, want []hearsay.Member
			for before, after := range view.Changes(since) {
				got = append(got, before, after)
			}
			for i := range members {
				id := synthetic.Member(i).ID
				before, _ := since.Get(id)
				after, _ := view.Get(id)
				if before.ID, after.ID = id, id; !before.Equal(after) {
					want = append(want, before, after)
				}
			}
			if !slices.EqualFunc(got, want, hearsay.Member.Equal) {
				t.Fatalf("the changes are %v, want %v", got, want)
			}
		}
	})
}

func TestRostersCostAsMuchAsTheChanges(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node, publish := startWithState(t, 10000)
		r := &countingReplica{MetadataReplica: node.Metadata()}
		rosters := rostersOf(t, acceptingNode{node}, r)
		var latest atomic.Pointer[rosterView]
		go func() {
			for roster := range rosters {
				latest.Store(roster)
			}
		}()
		synctest.Wait()
		r.reads.Store(0)
		if bytes := node.Churn(t, publish); bytes > 400_000 || r.reads.Load() > 600 {
			t.Errorf("600 changes read %d members, and allocate %d bytes a second", r.reads.Load(), bytes)
		}

		r.reads.Store(0)
		busy := synthetic.Member(7)
		for range 1000 {
			publish(busy)
			synctest.Wait()
			if m, _ := latest.Load().Get(busy.ID); m.State != r.MetadataReplica.Shared(busy.ID, 1) {
				t.Fatal("a change has not come at once")
			}
		}
		if r.reads.Load() > 1000 {
			t.Errorf("1,000 changes of a member read %d members", r.reads.Load())
		}
	})
}

// BenchmarkRosters follows a restart, which has six changes.
func BenchmarkRosters(b *testing.B) {
	for _, members := range []int{100, 10000} {
		b.Run(fmt.Sprint("members=", members), func(b *testing.B) {
			node, publish := startWithState(b, members)
			next, stop := iter.Pull(rostersOf(b, node, node.Metadata()))
			defer stop()
			next()
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				node.Restart(i*37%members, publish, func() { next() })
			}
		})
	}
}

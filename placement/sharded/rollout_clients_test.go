package sharded

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

// tiers is a rollout in which some members only vote. The three hosts of the map have it in memory, and have no vote and no file.
type tiers struct {
	*rollout
	voters []*sim.Node
}

func newTiers(t *testing.T, voters, copies int) tiers {
	t.Helper()
	r := &rollout{maps: map[*sim.Node]*wordMap{}, deployment: &deployment{cluster: &cluster{t: t}}}
	main := func(n *sim.Node) error {
		if n.Index() < voters {
			_, err := quorum.Start(n, quorum.Config{Expect: voters, Dir: "data"})
			return err
		}
		if n.ID() == "founder" {
			return nil
		}
		group, err := quorum.Start(n, quorum.Config{})
		r.check(err)
		config := Config{Placement: placement.Config{Shards: 4, Copies: copies, Quorum: group}, WaitForData: true}
		r.maps[n], err = StartMap[word](n, config, store{})
		return err
	}
	var err error
	r.Cluster, err = sim.New(sim.Options{Nodes: voters + 3, SeedNodes: voters + 3, Seed: testenv.Seed(1), Main: main})
	r.check(err)
	t.Cleanup(r.Close)
	r.hosts = slices.Clone(r.Nodes()[voters:])
	r.run(12 * time.Second)
	r.putKeys(r.hosts[0])
	return tiers{r, slices.Clone(r.Nodes()[:voters])}
}

func TestServiceInMemoryStartsAgainIfItsVotersStoppedFirst(t *testing.T) {
	testenv.Slow(t)
	for _, voters := range []int{1, 3} {
		for _, together := range []int{1, 3, 6} {
			t.Run(fmt.Sprint(voters, "/", together), func(t *testing.T) {
				r := newTiers(t, voters, 3)
				for batch := range slices.Chunk(r.Nodes(), together) {
					r.check(r.stopWithin(promptly, batch...))
				}
				forAll(r.Nodes(), (*sim.Node).Start)
				r.run(2 * promptly)
				r.putKeys(r.hosts[0])
				r.expectWaitAfterCrashOfAll()
			})
		}
	}
}

func TestServiceInMemoryStartsOnNewHostsAfterAStopOfAll(t *testing.T) {
	r := newTiers(t, 3, 3)
	r.check(r.stopWithin(promptly, r.Nodes()...))
	forAll(r.voters, (*sim.Node).Start)
	added := r.join("p0", "p1", "p2")
	r.run(2 * promptly)
	r.putKeys(added[0])
}

func TestRestartOfAllVotersDiscardsNothing(t *testing.T) {
	testenv.Slow(t)
	r := newTiers(t, 3, 3)
	r.check(r.stopWithin(promptly, r.voters...))
	r.Split(r.hosts)
	forAll(r.voters, (*sim.Node).Start)
	added := r.join("p0")[0]
	r.run(30 * time.Second)
	if err := r.get(added, 0); err == nil || !strings.Contains(err.Error(), "waits for the data") {
		t.Errorf("without the hosts, a read returns %v", err)
	}
	r.Heal()
	r.run(time.Minute)
	r.expectKeys(added)
}

func TestCrashOfAllIsNoticedAfterARestartOfTheVoters(t *testing.T) {
	testenv.Slow(t)
	r := newTiers(t, 1, 3)
	r.check(r.stopWithin(promptly, r.voters...))
	r.voters[0].Start()
	r.run(2 * promptly)
	r.expectKeys(r.hosts[0])
	r.expectWaitAfterCrashOfAll()
}

func TestStopWithTheOnlyCopiesWaitsForTheVoters(t *testing.T) {
	r := newTiers(t, 1, 2)
	r.check(r.stopWithin(promptly, r.voters...))
	r.hosts[0].After(promptly, r.voters[0].Start)
	r.check(r.stopWithin(gracePeriod, r.hosts[1:]...))
	r.expectKeys(r.hosts[0])
}

func TestClientsWithDataStayWithTheirSilentGroup(t *testing.T) {
	testenv.Slow(t)
	r := newTiers(t, 3, 3)
	founder := r.join("founder")[0]
	r.run(3 * time.Second)
	r.Split([]*sim.Node{founder})
	r.run(30 * time.Second)
	second, err := quorum.Start(founder, quorum.Config{Expect: 1, Dir: "data"})
	r.check(err)
	r.maps[founder], err = StartMap[word](founder, Config{Placement: placement.Config{Shards: 4, Quorum: second}}, store{})
	r.check(err)
	r.run(5 * time.Second)
	r.in(founder, func() { err = second.Recover(founder.Context(time.Minute)) })
	r.check(err)
	r.run(30 * time.Second)
	forAll(r.voters, (*sim.Node).Crash)
	r.Heal()
	r.run(2 * time.Minute)
	if r.finding(r.hosts[0], "quorum_conflict") == "" {
		t.Error("a client does not report the second group")
	}
	forAll(r.voters, (*sim.Node).Start)
	r.run(30 * time.Second)
	r.check(hearsay.Ready(r.hosts[0]))
	r.expectKeys(r.hosts[0])
}

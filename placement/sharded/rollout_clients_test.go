package sharded

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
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
	return newTiersWith(t, voters, copies, "data", "")
}

// newTiersWith gives the quorum a directory on the voters, and one on the hosts. Either can be "".
func newTiersWith(t *testing.T, voters, copies int, voterDir, hostDir string) tiers {
	t.Helper()
	r := &rollout{maps: map[*sim.Node]*wordMap{}, deployment: &deployment{cluster: &cluster{t: t}}}
	main := func(n *sim.Node) error {
		if n.Index() < voters {
			_, err := quorum.Start(n, quorum.Config{Expect: voters, Dir: voterDir, Ephemeral: voterDir == ""})
			return err
		}
		if n.ID() == "founder" {
			return nil
		}
		group, err := quorum.Start(n, quorum.Config{Dir: hostDir})
		r.check(err)
		config := Config{Placement: placement.Config{Shards: 4, Copies: copies, Quorum: group}}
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
	testenv.Long(t)
	t.Parallel()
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
	t.Parallel()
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
	t.Parallel()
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

func TestWholeClusterStopsInAnyOrder(t *testing.T) {
	t.Parallel()
	sim.Seeds(t, testenv.Size(2, 16), func(t *testing.T, seed uint64) {
		random := rand.New(rand.NewPCG(seed, 0))
		voterDir := []string{"data", ""}[seed%2]
		r := newTiersWith(t, 1+2*random.IntN(2), 1+random.IntN(3), voterDir, "")
		r.run(time.Minute) // until then, the last host waits for the voters as newcomers, which may still start the map
		order := slices.Clone(r.Nodes())
		random.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
		if seed%4 < 2 { // few random orders begin with most voters
			isVoter := func(n *sim.Node) bool { return slices.Contains(r.voters, n) }
			order = slices.Concat(r.voters, slices.DeleteFunc(order, isVoter))
		}
		for batch := range slices.Chunk(order, 1+random.IntN(3)) {
			r.check(r.stopWithin(promptly, batch...))
		}
	})
}

func TestReplicasMoveWhileTheVotersAreStopped(t *testing.T) {
	t.Parallel()
	for _, row := range []struct{ copies, together int }{{1, 1}, {2, 1}, {1, 2}, {2, 2}} {
		t.Run(fmt.Sprint(row.copies, "/", row.together), func(t *testing.T) {
			if row.copies+row.together > 2 {
				testenv.Slow(t)
			}
			r := newTiers(t, 3, row.copies)
			r.check(r.stopWithin(promptly, r.voters...))
			for batch := range slices.Chunk(r.hosts[1:], row.together) {
				r.check(r.stopWithin(promptly, batch...))
			}
			forAll(r.voters, (*sim.Node).Start)
			r.run(2 * promptly)
			r.expectKeys(r.hosts[0])
			if found := r.finding(r.hosts[0], kindBeganWithout); found != "" {
				t.Error(found)
			}
		})
	}
}

func TestEmptyShardsAndLargeOnesMoveWhileTheVotersAreStopped(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newTiers(t, 1, 2)
	n, large := r.hosts[0], &word{Value: strings.Repeat("x", batchBytes/2)}
	isKept := func(i int) bool { return r.maps[n].s.shardOf(fmt.Sprint("k", i)).number < 2 }
	r.in(n, func() {
		for i := range deployedKeys {
			if isKept(i) {
				r.check(r.maps[n].Put(context.Background(), fmt.Sprint("k", i), large, 0))
			} else {
				r.check(r.maps[n].Delete(context.Background(), fmt.Sprint("k", i)))
			}
		}
	})
	r.run(5 * time.Minute) // the tombstones go
	r.check(r.stopWithin(promptly, r.voters...))
	added := r.join("p0")[0]
	r.check(r.stopWithin(promptly, r.hosts...))
	r.voters[0].Start()
	r.run(2 * promptly)
	for i := range deployedKeys {
		if err := r.get(added, i); isKept(i) && err != nil || !isKept(i) && !errors.Is(err, ErrNotFound) {
			t.Fatalf("k%d: %v", i, err)
		}
	}
}

// The voters return at any moment of the stop of two hosts, while the third one writes.
func TestReturnOfTheVotersDuringAnEvacuationLosesNothing(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	sim.Seeds(t, 8, func(t *testing.T, seed uint64) {
		random := rand.New(rand.NewPCG(seed, 0))
		r := newTiers(t, 1, 1+random.IntN(2))
		n, value := r.hosts[0], &word{Value: strings.Repeat("x", batchBytes/8)}
		var confirmed []int
		isWriting := true
		n.Go(func() {
			for i := deployedKeys; isWriting; i++ {
				if r.maps[n].Put(n.Context(time.Second), fmt.Sprint("k", i), value, 0) == nil {
					confirmed = append(confirmed, i)
				}
				sleep(n, 50*time.Millisecond)
			}
		})
		r.run(3 * time.Second)
		r.check(r.stopWithin(promptly, r.voters...))
		n.After(time.Duration(random.Int64N(int64(4*time.Second))), r.voters[0].Start)
		r.check(r.stopWithin(gracePeriod, r.hosts[1:]...))
		r.run(promptly)
		isWriting = false
		r.run(promptly)
		r.expectKeys(n)
		for _, key := range confirmed {
			r.check(r.get(n, key))
		}
	})
}

// The recorded sets name a member that has restarted empty, and not the one that has its replicas.
func TestEvacuatedReplicasAreAwaited(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newTiers(t, 1, 1)
	r.check(r.stopWithin(promptly, r.voters...))
	r.check(r.stopWithin(promptly, r.hosts[1:]...))
	forAll(r.hosts[1:], (*sim.Node).Start)
	r.run(promptly)
	r.Split(r.hosts[:1])
	r.voters[0].Start()
	r.run(time.Minute)
	r.Heal()
	r.run(time.Minute)
	r.expectKeys(r.hosts[0])
}

func TestStopFailsIfTheLastReplicaCannotMove(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, fault := range map[string]func(r tiers){
		"the voters crash": func(r tiers) { forAll(r.voters, (*sim.Node).Crash) },
		"the others hang": func(r tiers) {
			r.check(r.stopWithin(promptly, r.voters...))
			forAll(r.hosts[1:], func(n *sim.Node) { n.Pause(time.Minute) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTiers(t, 3, 1)
			fault(r)
			r.expectError(r.stopWithin(gracePeriod+time.Second, r.hosts[0]), "some data is still on this member only")
		})
	}
}

// A member that was cut off has missed writes, and the one that stays has none.
func TestStaleReplicaDoesNotStandInForTheLastOne(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, stays := range []int{0, 2} {
		r := newTiers(t, 1, 3)
		stale := r.hosts[2]
		r.Split([]*sim.Node{stale})
		r.run(30 * time.Second)
		n := r.hosts[0]
		r.in(n, func() { r.check(r.maps[n].Put(context.Background(), "k100", &word{}, 0)) })
		r.check(r.stopWithin(promptly, r.voters...))
		r.Heal()
		r.until(func() bool { return r.Agreed() })
		r.run(promptly)
		for i, n := range r.hosts {
			if i != stays {
				r.check(r.stopWithin(promptly, n))
			}
		}
		r.voters[0].Start()
		r.run(2 * promptly)
		r.check(r.get(r.hosts[stays], 100))
	}
}

// newHostsOnOldVolumes starts the voters, and members with other IDs that have the files of the stopped hosts.
func (r tiers) newHostsOnOldVolumes() (added []*sim.Node) {
	for i, old := range r.hosts {
		n := r.Add(fmt.Sprint("p", i))
		r.run(0)
		n.Crash()
		nodeapi.Of(n).SimulatedDisk.Files = nodeapi.Of(old).SimulatedDisk.Files
		added = append(added, n)
	}
	forAll(slices.Concat(r.voters, added), (*sim.Node).Start)
	r.run(2 * promptly)
	return added
}

func TestServiceInMemoryResumesUnderNewIDsIfItsVotersStoppedFirst(t *testing.T) {
	t.Parallel()
	for _, row := range []struct{ copies, together int }{{1, 1}, {3, 1}, {1, 3}} {
		t.Run(fmt.Sprint(row.copies, "/", row.together), func(t *testing.T) {
			if row.copies+row.together > 2 {
				testenv.Slow(t)
			}
			r := newTiersWith(t, 3, row.copies, "data", "data")
			for batch := range slices.Chunk(r.Nodes(), row.together) {
				r.check(r.stopWithin(promptly, batch...))
			}
			r.hosts = r.newHostsOnOldVolumes()
			r.putKeys(r.hosts[0])
			r.expectWaitAfterCrashOfAll() // the files say nothing about later data
		})
	}
}

func TestCrashAfterTheStopOfTheVotersWaivesNothing(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newTiersWith(t, 3, 3, "data", "data")
	r.check(r.stopWithin(promptly, r.voters...))
	r.check(r.stopWithin(promptly, r.hosts[1:]...))
	r.hosts[0].Crash()
	r.expectError(r.get(r.newHostsOnOldVolumes()[0], 0), "waits for the data")
}

func TestUnusableFileOfDiscardsWaivesNothing(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, change := range map[string]func(string) string{
		"cut":         func(text string) string { return text[:len(text)/2] },
		"newer":       func(text string) string { return strings.Replace(text, `"version":1`, `"version":2`, 1) },
		"other group": func(text string) string { return regexp.MustCompile(`"group":\d+`).ReplaceAllString(text, `"group":7`) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newTiersWith(t, 1, 3, "data", "data")
			for _, n := range r.Nodes() {
				r.check(r.stopWithin(promptly, n))
			}
			file := nodeapi.Of(r.hosts[2]).SimulatedDisk.Files["data/quorum.discards"]
			file.Bytes = []byte(change(string(file.Bytes)))
			r.expectError(r.get(r.newHostsOnOldVolumes()[0], 0), "waits for the data")
		})
	}
}

func TestVoterThatStopsLastRemembersTheStopOfAll(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newTiers(t, 3, 1)
	r.run(time.Minute) // the voters are no newcomers any more
	r.check(r.stopWithin(promptly, r.voters[:2]...))
	for _, n := range append(r.hosts, r.voters[2]) {
		r.check(r.stopWithin(promptly, n))
	}
	forAll(r.voters, (*sim.Node).Start)
	added := r.join("p0", "p1", "p2")
	r.run(2 * promptly)
	r.putKeys(added[0])
}

func TestClientsWithDataStayWithTheirSilentGroup(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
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

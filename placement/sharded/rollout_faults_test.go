package sharded

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/discard"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/sim"
)

// ask returns what a member says about the volumes of others within a time.
func (r *rollout) ask(at *sim.Node, limit time.Duration, about []*sim.Node, abandoned ...string) (err error) {
	var ids []string
	for _, n := range about {
		ids = append(ids, n.ID())
	}
	r.in(at, func() { err = hearsay.WaitSafeToDiscard(at.Context(limit), at, ids, abandoned...) })
	return err
}

func (r *rollout) expectError(err error, parts ...string) {
	r.t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			r.t.Fatalf("got the error %v, want one with %q", err, part)
		}
	}
}

// addReady adds members, and returns as soon as they are ready.
func (r *rollout) addReady(ids ...string) []*sim.Node {
	r.t.Helper()
	added := r.join(ids...)
	r.allReady(added...)
	return added
}

func (r *rollout) allReady(nodes ...*sim.Node) {
	r.t.Helper()
	for _, n := range nodes {
		r.readyWithin(time.Minute, n)
	}
}

func TestStopFailsIfItsSuccessorsFallSilent(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(r *rollout, green []*sim.Node){
		"split":     func(r *rollout, green []*sim.Node) { r.Split(green) },
		"two crash": func(_ *rollout, green []*sim.Node) { forAll(green[1:], (*sim.Node).Crash) },
		"freeze": func(_ *rollout, green []*sim.Node) {
			forAll(green, func(n *sim.Node) { n.Pause(gracePeriod + 5*time.Second) })
		},
		"restart without the map": func(r *rollout, green []*sim.Node) {
			r.delay = time.Hour
			forAll(green, (*sim.Node).Restart)
		},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "split" {
				testenv.Slow(t)
			}
			r := newRollout(t, 3, batched)
			green := r.addReady("p0", "p1", "p2")
			fault(r, green)
			r.expectError(r.stopWithin(gracePeriod+time.Second, r.hosts...), " to take the ", "keep this member's volume")

			r.Heal()
			r.delay = 0
			r.run(10 * time.Second)
			forAll(green, (*sim.Node).Restart)
			r.run(20 * time.Second)
			if r.ask(green[0], promptly, r.hosts) == nil { // most votes may have been on the new members
				r.expectKeys(green[0])
				return
			}
			forAll(r.hosts, (*sim.Node).Start)
			r.allReady(r.Nodes()...)
			r.run(promptly)
			r.check(r.stopWithin(gracePeriod, r.hosts...))
			r.check(r.ask(green[0], promptly, r.hosts))
			r.expectKeys(green[0])
		})
	}
}

func TestStopWaitsForSuccessorsThatReturn(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 3, batched)
	green := r.addReady("p0", "p1", "p2")
	forAll(green, func(n *sim.Node) { n.Pause(12 * time.Second) })
	var results []error
	for _, n := range r.hosts {
		n.Go(func() {
			err := errors.Join(n.Drain(n.Context(time.Minute)), n.LeaveAndWait(n.Context(time.Minute)))
			results = append(results, err)
		})
	}
	r.until(func() bool { return len(results) == len(r.hosts) })
	r.check(errors.Join(results...))
	r.check(r.ask(green[0], promptly, r.hosts))
	r.expectKeys(green[0])
}

// The new members have their votes, so only the replicas are at stake.
func TestStopFailsIfItsSuccessorsCannotStore(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 3, batched)
	green := r.addReady("p0", "p1", "p2")
	for _, n := range green {
		r.disks[n.ID()].err = syscall.ENOSPC
	}
	r.expectError(r.stopWithin(gracePeriod+time.Second, r.hosts...), "p0, p1, p2 were to take the replicas")
	r.expectError(r.ask(green[0], promptly, r.hosts), "keep the volumes", "shards of placement/")
}

func TestStopSucceedsBesideMembersThatWereDeadBefore(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 3, batched)
	green := r.addReady("p0", "p1")
	forAll(green, (*sim.Node).Crash)
	r.run(time.Minute)
	r.check(r.stopWithin(promptly, r.hosts...))
}

func TestNewMemberWithAFullDiskIsNotReady(t *testing.T) {
	for _, kind := range []storeKind{plain, batched} {
		t.Run(string(kind), func(t *testing.T) {
			r := newRollout(t, 3, kind)
			r.check(r.stopWithin(promptly, r.hosts[2]))
			disk := &simDisk{store: store{}, notes: store{}, capacity: deployedKeys / 2}
			r.disks["p0"] = disk
			n := r.Add("p0")
			for range 60 {
				r.run(time.Second)
				if hearsay.Ready(n) == nil {
					t.Fatalf("the member is ready with %d keys", len(disk.store))
				}
			}
			r.expectError(hearsay.Ready(n), "the member is new, and cannot store its replicas")
			disk.capacity, disk.err = 0, nil
			r.readyWithin(time.Minute, n)
			if has := len(disk.store); has != deployedKeys {
				t.Errorf("after the repair, the member is ready with %d of %d keys", has, deployedKeys)
			}
		})
	}
}

// The member has seen the quorum work, so an outage during its copy may be short.
func TestOutageDuringTheCopyMakesNoMemberReady(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, fault := range map[string]func(r *rollout, n *sim.Node){
		"of the quorum": func(r *rollout, _ *sim.Node) { r.hosts[1].Pause(13 * time.Second); r.hosts[2].Pause(13 * time.Second) },
		"of its lease":  func(_ *rollout, n *sim.Node) { n.CutOff(13 * time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRollout(t, 3, plain)
			r.loadTime = 3 * time.Second
			n := r.Add("p0")
			r.until(func() bool { return r.disks["p0"] != nil && len(r.disks["p0"].store) > 0 })
			fault(r, n)
			r.readyWithin(3*time.Minute, n)
			if service := r.maps[n].s; !service.placement.InContact() || len(service.lackingShards()) > 0 {
				t.Errorf("the member is ready with %d keys, and lacks the shards %v", len(r.disks["p0"].store), service.lackingShards())
			}
		})
	}
}

func TestMemberWithItsOwnDataIsReadyDespiteAFullDisk(t *testing.T) {
	r := newRollout(t, 3, plain)
	n := r.hosts[2]
	r.check(r.stopWithin(promptly, r.hosts[1:]...))
	r.disks[n.ID()].err = syscall.ENOSPC
	forAll(r.hosts[1:], (*sim.Node).Start)
	r.readyWithin(20*time.Second+promptly, n)
}

func TestNewMemberWaitsForALostQuorum(t *testing.T) {
	r := newRollout(t, 3, plain)
	r.check(r.stopWithin(promptly, r.hosts[2]))
	r.hosts[1].Crash()
	n := r.Add("p0")
	r.run(time.Minute)
	r.expectError(hearsay.Ready(n), "the member is new, and has no lease")
	r.expectError(r.ask(r.hosts[0], promptly, r.hosts[2:]), "the quorum has no leader")

	r.hosts[1].Start()
	r.readyWithin(time.Minute, n)
	if has := len(r.disks["p0"].store); has != deployedKeys {
		t.Errorf("the member is ready with %d of %d keys", has, deployedKeys)
	}
	r.check(r.ask(n, promptly, r.hosts[2:]))
}

func TestRecoveryEndsTheWaitOfANewMember(t *testing.T) {
	r := newRollout(t, 3, plain)
	forAll(r.hosts[1:], (*sim.Node).Crash)
	n := r.Add("p0")
	r.run(time.Minute)
	r.expectError(hearsay.Ready(n), "the member is new")
	r.in(r.hosts[0], func() { r.check(r.groups["n0"].Recover(context.Background())) })
	r.readyWithin(time.Minute, n)
	// The new quorum has no record of the shards, and they wait for their data.
	r.expectError(r.ask(n, promptly, r.hosts[1:]), "keep the volumes", "shards of placement/")
}

func TestVoterIsReadyWithoutItsQuorum(t *testing.T) {
	r := newRollout(t, 3, plain)
	for _, n := range r.hosts[1:] {
		nodeapi.Of(n).SimulatedDisk.File("data/" + logfile.QuorumName).Err = syscall.ENOSPC
	}
	r.hosts[0].Restart()
	r.readyWithin(20*time.Second+promptly, r.hosts[0])
	r.expectError(r.get(r.hosts[0], 0), "quorum")
}

func TestRestoredMemberIsReadyWithoutItsQuorum(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 3, plain)
	file := func(n *sim.Node) *logfile.Memory {
		return nodeapi.Of(n).SimulatedDisk.File("data/" + logfile.QuorumName)
	}
	r.hosts[0].Crash()
	file(r.hosts[0]).Bytes = nil // a backup leaves it out
	file(r.hosts[1]).Err = syscall.ENOSPC
	r.hosts[1].Restart()
	r.hosts[0].Start()
	r.readyWithin(20*time.Second+promptly, r.hosts[0])
	r.expectError(r.get(r.hosts[0], 0), "quorum")
}

func TestNewMemberThatCannotStoreItsVoteIsNotReady(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 3, plain)
	n := r.Add("p0")
	file := nodeapi.Of(n).SimulatedDisk.File("data/" + logfile.QuorumName)
	file.Err = syscall.ENOSPC
	r.run(time.Minute)
	r.expectError(hearsay.Ready(n), "the member is new, and cannot store its vote")
	r.expectError(r.stopWithin(gracePeriod+time.Second, r.hosts[0]), "p0 was to take the vote")
	file.Err = nil
	r.readyWithin(promptly, n)
}

func TestVolumeMayGoBeforeItsReplacementStarts(t *testing.T) {
	r := newRollout(t, 3, batched)
	r.expectError(r.ask(r.hosts[0], time.Second, r.hosts[2:]), "shows n2 as running")
	r.check(r.stopWithin(promptly, r.hosts[2]))
	r.check(r.ask(r.hosts[0], time.Second, r.hosts[2:]))

	r.check(r.stopWithin(promptly, r.hosts[1]))
	err := r.ask(r.hosts[0], promptly, r.hosts[1:2])
	r.expectError(err, "keep the volumes", "quorum")
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("%v does not match the cause of the context", err)
	}
}

func TestStoppingMembersDoNotCountForADiscard(t *testing.T) {
	r := newRollout(t, 3, batched)
	r.check(r.stopWithin(promptly, r.hosts[2]))
	r.in(r.hosts[1], func() { r.check(r.hosts[1].Drain(r.hosts[1].Context(promptly))) })
	r.expectError(r.ask(r.hosts[0], promptly, r.hosts[2:]), "only 1 of the quorum's 3 voters stay")
}

func TestVolumeIsNeededWhileTooFewReplicasStay(t *testing.T) {
	r := newRollout(t, 3, batched)
	r.check(r.stopWithin(promptly, r.hosts[2]))
	r.disks["n1"].err = syscall.ENOSPC
	r.in(r.hosts[0], func() { _ = r.maps[r.hosts[0]].Put(r.hosts[0].Context(time.Second), "k0", &word{}, 0) }) // it shows the fault
	r.expectError(r.ask(r.hosts[0], promptly, r.hosts[2:]), "are not safe on the members that stay")
}

func TestVolumeOfAnUnknownMemberIsKept(t *testing.T) {
	r := newRollout(t, 3, plain)
	var err error
	n := r.hosts[0]
	r.in(n, func() { err = hearsay.WaitSafeToDiscard(n.Context(time.Second), n, []string{"n22"}) })
	r.expectError(err, "no running member knows of n22")
	r.in(n, func() { err = hearsay.WaitSafeToDiscard(context.Background(), n, nil) })
	r.expectError(err, "0 members are named")
}

// The link fails when the new members have the list of members, but not their state.
func TestNewMembersFoundNoQuorumWhileStateIsMissing(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 3, batched)
	green := []*sim.Node{r.Add("p0"), r.Add("p1"), r.Add("p2")}
	for _, n := range green {
		for _, old := range r.hosts {
			r.SetLink(old, n, sim.Link{Latency: 30 * time.Millisecond})
			r.SetLink(n, old, sim.Link{Latency: 30 * time.Millisecond})
		}
	}
	r.run(4 * 30 * time.Millisecond) // the list takes three trips, and the state two more
	r.Split(green)
	r.run(time.Minute)
	for _, n := range green {
		r.expectError(hearsay.Ready(n), "the member is new")
	}
	findings, _ := green[0].Findings()
	r.expectError(fmt.Errorf("%v", findings), "their state has not arrived: n0, n1, n2", "hearsay forget n0")
	r.expectError(r.ask(green[0], promptly, r.hosts), "keep the volumes")

	r.Heal()
	r.allReady(green...)
	r.check(r.stopWithin(gracePeriod, r.hosts...))
	r.check(r.ask(green[0], promptly, r.hosts))
	r.expectKeys(green[0])
}

func TestVolumeOfAnotherQuorumIsKeptAfterRestarts(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 3, batched)
	green := []*sim.Node{r.Add("p0"), r.Add("p1"), r.Add("p2")}
	r.Split(green)
	private.Of(r.Cluster).SetSeedNodes([]int{0, 1, 2, 3, 4, 5})
	forAll(green, (*sim.Node).Restart)
	r.allReady(green...)
	r.Heal()
	r.check(r.Until(func() bool { return r.Agreed() }, 5*time.Minute))
	r.run(promptly)
	_ = r.stopWithin(gracePeriod+time.Second, r.hosts...) // an orchestrator may not see the result
	private.Of(r.Cluster).SetSeedNodes([]int{3, 4, 5})
	for _, n := range green {
		r.expectError(r.ask(n, promptly, r.hosts), "n0 was in another quorum", "-abandon volume/n0")
		r.check(r.stopWithin(promptly, n))
		n.Start()
		r.allReady(n)
	}
	r.expectError(r.ask(green[0], promptly, r.hosts), "n0 was in another quorum")
	forAll(green, (*sim.Node).Restart)
	r.run(2 * promptly)
	r.expectError(r.ask(green[0], promptly, r.hosts, "volume/n0"), "n1 was in another quorum")
	r.check(r.ask(green[0], promptly, r.hosts, "volume/n0", "volume/n1", "volume/n2"))
}

func TestVolumeOfACrashedMemberMayGoAfterRestarts(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 4, batched)
	r.hosts[3].Crash()
	r.run(time.Minute)
	forAll(r.hosts[:3], (*sim.Node).Restart)
	r.run(2 * promptly)
	r.check(r.ask(r.hosts[0], promptly, r.hosts[3:]))
}

// Nobody passes on the state of a member that has stopped.
func TestVolumeIsKeptIfNoSurvivorHasSeenItsState(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 3, plain)
	r.delay = time.Hour
	worker := r.join("worker")[0]
	r.run(2 * time.Minute)
	r.check(r.stopWithin(promptly, r.hosts...))
	private.Of(r.Cluster).SetSeedNodes([]int{worker.Index()})
	r.delay = 0
	green := r.addReady("p0", "p1", "p2")
	r.expectError(r.ask(green[0], promptly, r.hosts), "n0 was in another quorum") // only the worker knows that
	worker.Crash()
	r.run(time.Minute)
	r.expectError(r.ask(green[0], promptly, r.hosts), "no running member ", "-abandon volume/n")
	r.check(r.ask(green[0], promptly, []*sim.Node{worker}))
}

func TestMapThatNoSurvivorHasStartedKeepsItsVolumes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, kind := range []storeKind{batched, inMemory} {
		t.Run(string(kind), func(t *testing.T) {
			r := newRollout(t, 3, kind)
			r.config.Placement.Name = "renamed"
			green := r.addReady("p0", "p1", "p2")
			r.run(time.Minute)
			r.check(r.stopWithin(gracePeriod, r.hosts...))
			if kind == inMemory {
				r.check(r.ask(green[0], time.Second, r.hosts))
				return
			}
			r.expectError(r.ask(green[0], promptly, r.hosts), "4 shards of placement/, which no running member has started", "-abandon placement/")
			r.check(r.ask(green[0], time.Second, r.hosts, "placement/"))
		})
	}
}

func TestMapThatHasMovedToMemoryKeepsItsVolumes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 3, batched)
	r.kind = inMemory
	green := r.addReady("p0", "p1", "p2")
	r.check(r.stopWithin(gracePeriod, r.hosts...))
	r.expectError(r.ask(green[0], promptly, r.hosts), "they were on disk", "-abandon placement/")
	r.check(r.ask(green[0], time.Second, r.hosts, "placement/"))
}

// A new map needs a second member, and in this deployment that starts only when a volume may go.
func TestNewMapDoesNotHoldUpAReplacement(t *testing.T) {
	r := newRollout(t, 3, batched)
	n := r.hosts[0]
	n.Go(func() {
		config := Config{Placement: placement.Config{Name: "added", Shards: 4, Quorum: r.groups["n0"]}}
		_, err := StartMap[word](n, config, &simDisk{store: store{}, notes: store{}})
		r.check(err)
	})
	r.run(promptly)
	r.check(r.stopWithin(promptly, r.hosts[2]))
	r.check(r.ask(n, promptly, r.hosts[2:]))
}

func TestMemberWithoutPartsKnowsThatTheQuorumIsMissing(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 3, plain)
	r.delay = time.Hour
	worker := r.join("worker")[0]
	r.run(2 * time.Minute)
	r.check(r.stopWithin(promptly, r.hosts[2]))
	r.check(r.ask(worker, time.Second, r.hosts[2:]))
	r.check(r.stopWithin(promptly, r.hosts[:2]...))
	r.expectError(r.ask(worker, promptly, r.hosts), "no running member has started the quorum")
}

func TestQuorumReadsTheInSyncSets(t *testing.T) {
	for storage, isOnVolume := range map[shardedv1.Storage]bool{
		shardedv1.StorageDisk: true, shardedv1.StorageUnspecified: true, shardedv1.StorageMemory: false,
	} {
		set := &shardedv1.InSyncSet{Format: setFormat, Epoch: epoch{1, 2, 3, 0}.encode(), Members: []string{"a", "b"}, Storage: storage}
		encoded := set.AppendTo(nil)
		if discard.IsOnVolumes(encoded, []string{"c", "b"}) != isOnVolume || discard.IsOnVolumes(encoded, []string{"c"}) {
			t.Errorf("the set %v is misread", set)
		}
		if !discard.IsOnVolumes(encoded[:3], []string{"c"}) {
			t.Error("an invalid set counts as harmless")
		}
	}
}

// Stored sets without the field Storage do not say where their replicas are.
func TestMapOnDiskNeverTakesOlderSetsForMemory(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 3, plain)
	for _, n := range r.hosts {
		s := r.maps[n].s
		for _, sh := range s.all {
			if sh.tenure != nil {
				older := sh.tenure.recordedSet
				older.StoredType, older.Storage = 0, shardedv1.StorageUnspecified
				r.in(n, func() { r.check(sh.tenure.writeSet(sh.epochs+1, &older)) })
			}
		}
	}
	r.check(r.stopWithin(promptly, r.hosts...))
	clear(r.disks) // as if the Stores were in another directory
	for range 2 {
		forAll(r.hosts, (*sim.Node).Start)
		r.run(2 * promptly)
		for key := range 6 {
			r.expectError(r.get(r.hosts[0], key), "waits for the data")
		}
		for _, n := range r.hosts {
			top := *r.maps[n].s.topology.Load()
			top.discardedFence, top.shutdownFence = 1<<62, 1<<62 // as a member without a file would report
			for _, sh := range r.maps[n].s.all {
				if sh.tenure != nil && sh.tenure.hasEndedInStopOfAll(&top) {
					t.Fatalf("%v gives up the data of shard %d", n, sh.number)
				}
			}
		}
		r.check(r.stopWithin(promptly, r.hosts...))
	}
}

func TestMembersAreReadyAfterGrowthOnlyWithTheirVotes(t *testing.T) {
	t.Parallel()
	sim.Seeds(t, testenv.Size(2, 10), func(t *testing.T, seed uint64) {
		r := &rollout{maps: map[*sim.Node]*wordMap{}, config: Config{Placement: placement.Config{Shards: 4, Copies: 1}}}
		r.deployment = newDeployment(t, batched, setup{})
		r.candidates = 1
		r.start(1, seed)
		first := r.hosts[0]
		r.check(r.stopWithin(promptly, first))
		r.candidates, r.config.Placement.Copies = 3, 3
		first.Start()
		r.run(promptly)
		added := []*sim.Node{r.Add("p0"), r.Add("p1")}
		isUnready := func(n *sim.Node) bool { return r.maps[n] == nil || hearsay.Ready(n) != nil }
		for len(slices.DeleteFunc(slices.Clone(r.Nodes()), isUnready)) < 3 {
			r.run(10 * time.Millisecond)
			if r.Now() > 2*time.Minute {
				t.Fatalf("not ready: %v, %v", hearsay.Ready(added[0]), hearsay.Ready(added[1]))
			}
		}
		first.Crash()
		r.run(promptly)
		r.expectKeys(added[0])
	})
}

package sharded

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// startWithoutStores stops all members of a map on disk, and starts them as a cache. The map must then
// take writes. The result has the disks.
func (r *rollout) startWithoutStores() (disks map[string]*simDisk) {
	r.t.Helper()
	r.check(r.stopWithin(promptly, r.hosts...))
	disks = maps.Clone(r.disks)
	r.kind, r.config.Cache = inMemory, true
	forAll(r.hosts, (*sim.Node).Start)
	r.run(promptly)
	n := r.hosts[0]
	for i := range deployedKeys {
		r.in(n, func() { r.check(r.maps[n].Put(context.Background(), fmt.Sprint("later", i), &word{}, 0)) })
	}
	return disks
}

// restartWith stops a member, and starts it with a disk.
func (r *rollout) restartWith(n *sim.Node, kind storeKind, disk *simDisk) {
	r.t.Helper()
	r.check(r.stopWithin(gracePeriod, n))
	r.kind, r.disks[n.ID()] = kind, disk
	r.config.Cache = kind == inMemory
	n.Start()
	r.run(promptly)
}

// findingOfAny returns a finding of a kind that one of the hosts has, or "".
func (r *rollout) findingOfAny(kind string) string {
	for _, n := range r.running() {
		if found := r.finding(n, kind); found != "" {
			return found
		}
	}
	return ""
}

// The owners of the only shard miss a write, except for the first. One of the stale ones then goes on without it.
func TestAcceptedLossOverwritesNoReplicaThatReturns(t *testing.T) {
	for _, kind := range []storeKind{inMemory, batched} {
		t.Run(string(kind), func(t *testing.T) {
			d := &deployment{kind: kind, disks: map[string]*simDisk{}}
			d.cluster = simulate(t, setup{seed: testenv.Seed(1), nodes: 5, copies: 3, shards: 1, prepare: d.openStore})
			nodes := d.roles("a")
			keeper, survivor, stale := nodes[0], nodes[1], nodes[2]
			d.must(http.MethodPut, keeper, "a", "old")
			d.Split([]*sim.Node{survivor, stale})
			d.run(30 * time.Second)
			d.must(http.MethodPut, keeper, "a", "only here")

			d.Heal()
			d.Split([]*sim.Node{keeper, nodes[3], nodes[4]}, []*sim.Node{stale})
			d.hosts = []*sim.Node{survivor, d.Add("spare")}
			d.run(2 * time.Minute)
			d.paste(d.expectFinding(kindDataMissing, "accept-loss"))
			d.expectValue(survivor, "a", "old")
			d.must(http.MethodPut, survivor, "a", "later")

			d.Heal()
			d.run(2 * time.Minute)
			if kind != inMemory {
				keeper.Restart()
				d.run(30 * time.Second)
			}
			d.expectValue(keeper, "a", "later")
			if kept := string(d.stores[keeper.ID()]["a"]); kept != "only here" {
				t.Fatalf("the replica that has returned has %q", kept)
			}
			if err := hearsay.Ready(keeper); err == nil || !strings.Contains(err.Error(), "hearsay replicas export '' "+keeper.ID()) {
				t.Errorf("its member's readiness is %v", err)
			}
			err := d.drain(keeper, time.Minute)
			if kind == inMemory && (err == nil || !strings.Contains(err.Error(), "hearsay replicas export")) || kind != inMemory && err != nil {
				t.Errorf("its member's drain has returned %v", err)
			}
			if err := keeper.SetHealth(hearsay.HealthHealthy); err != nil {
				t.Fatal(err)
			}
			if found := d.finding(stale, kindAbandoned); found != "" {
				t.Errorf("a replica without any write of its own is kept: %s", found)
			}

			for _, n := range nodes {
				if found := d.finding(n, kindAbandoned); found != "" {
					d.paste(found)
				}
			}
			d.run(30 * time.Second)
			d.until(d.isSettled)
			d.checkCopies()
			d.expectValue(keeper, "a", "later")
			if err := hearsay.Ready(keeper); err != nil {
				t.Errorf("after the discard: %v", err)
			}
		})
	}
}

func TestAcceptedLossKeepsAStoreFromBeforeTheQuorum(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	all := disksFromBeforeTheQuorum(t)
	late := all["n2"]
	late.store["only here"] = []byte("old")
	d := deployOn(t, setup{seed: testenv.Seed(1), nodes: 2}, plain, all)
	d.hosts = append(d.hosts, d.Add("spare"))
	d.run(2 * time.Minute)
	d.paste(d.expectFinding(kindDataMissing, "accept-loss"))
	d.expectAll("old")
	n := d.Add("n2")
	d.run(time.Minute)
	if late.store["only here"] == nil || d.finding(n, kindAbandoned) == "" {
		t.Errorf("the Store has %q, and the finding is %q", late.store["only here"], d.finding(n, kindAbandoned))
	}
}

func TestRollingRestartOntoAbandonedStoresKeepsTheirData(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		nodes int
		kind  storeKind
	}{{3, batched}, {3, plain}, {6, batched}} {
		t.Run(fmt.Sprint(row.nodes, "/", row.kind), func(t *testing.T) {
			if row.nodes > 3 || row.kind == plain {
				testenv.Slow(t)
			}
			r := newRollout(t, row.nodes, row.kind)
			disks := r.startWithoutStores()
			r.check(r.stopWithin(promptly, r.hosts[1])) // the next leaseholders know of the beginning too
			r.hosts[1].Start()
			r.run(promptly)
			for _, n := range r.hosts { // whether they become ready or not
				before := maps.Clone(disks[n.ID()].store)
				r.restartWith(n, row.kind, disks[n.ID()])
				for key := range before {
					if _, has := disks[n.ID()].store[key]; !has {
						t.Fatalf("the Store of %v has lost %s", n, key)
					}
				}
			}
			r.check(r.stopWithin(gracePeriod, r.hosts...))
			forAll(r.hosts, (*sim.Node).Start)
			r.run(2 * promptly)
			if found := r.findingOfAny(kindDataMissing); found != "" {
				r.paste(found)
			}
			r.allReady(r.hosts...)
			r.expectKeys(r.hosts[0])
			r.run(promptly)
			if found := r.findingOfAny(kindAbandoned); found != "" {
				t.Errorf("a member still reports: %s", found)
			}
		})
	}
}

func TestAbandonedStoreHaltsARolloutUntilItIsGivenUp(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 3, batched)
	disks := r.startWithoutStores()
	for _, n := range r.hosts[:2] {
		r.restartWith(n, batched, disks[n.ID()])
		r.run(30 * time.Second)
		r.expectError(hearsay.Ready(n), "have gone on without the replicas of")
		r.paste(r.finding(n, kindAbandoned))
		r.readyWithin(promptly, n)
	}
	r.restartWith(r.hosts[2], batched, nil) // an empty Store needs no command
	r.readyWithin(promptly, r.hosts[2])
	r.restartWith(r.hosts[0], batched, disks["n0"])
	r.readyWithin(promptly, r.hosts[0])
	n := r.hosts[0]
	if err := r.get(n, 0); !errors.Is(err, ErrNotFound) {
		t.Errorf("a key that was given up reads as %v", err)
	}
	r.in(n, func() {
		_, err := r.maps[n].Get(context.Background(), "later0")
		r.check(err)
	})
}

func TestAbandonedStoresCountForMoreThanAStaleCopyFromMemory(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 3, batched)
	disks := r.startWithoutStores()
	r.restartWith(r.hosts[0], batched, nil)
	r.readyWithin(promptly, r.hosts[0])
	disks["n0"] = r.disks["n0"]
	r.check(r.stopWithin(promptly, r.hosts[0]))
	r.check(r.stopWithin(gracePeriod, r.hosts[1:]...))
	r.disks = disks
	forAll(r.hosts, (*sim.Node).Start)
	r.run(2 * promptly)
	r.paste(r.findingOfAny(kindDataMissing))
	r.allReady(r.hosts...)
	r.expectKeys(r.hosts[0])
}

func TestRollingMoveToMemoryAndBackNeedsNoOperator(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 3, batched)
	disks := maps.Clone(r.disks)
	for _, kind := range []storeKind{inMemory, batched} {
		for _, n := range r.hosts {
			r.restartWith(n, kind, disks[n.ID()])
			r.readyWithin(promptly, n)
		}
		r.expectKeys(r.hosts[0])
	}
}

// The leaseholders have given their first epochs to other members, and the quorum still has the sets of the disks.
func TestStoresAreKeptIfTheFirstLeaseholderInMemoryCrashes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 3, batched)
	r.check(r.stopWithin(promptly, r.hosts...))
	disks := maps.Clone(r.disks)
	r.kind, r.config.Cache = inMemory, true
	forAll(r.hosts, (*sim.Node).Start)
	var holder *sim.Node
	r.until(func() bool {
		for _, n := range r.hosts {
			if m := r.maps[n]; m != nil && m.s.all[0].tenure != nil && m.s.all[0].tenure.set.state == epochRecording {
				holder = n
			}
		}
		return holder != nil
	})
	holder.Restart()
	r.run(3 * promptly)
	r.restartWith(holder, batched, disks[holder.ID()])
	if has := len(disks[holder.ID()].store); has != deployedKeys {
		t.Errorf("the Store has %d of %d keys", has, deployedKeys)
	}
	for _, n := range r.hosts {
		if tenure := r.maps[n].s.all[0].tenure; tenure != nil && tenure.recordedSet.Epoch.Origin == 0 {
			t.Error("the set of the shard has no origin")
		}
	}
}

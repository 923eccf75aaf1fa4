package sharded

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/sim"
)

// expectLost checks that a key neither has a value nor reads as absent.
func (c damagedMap) expectLost(key string) {
	c.t.Helper()
	get := func() error { _, err := c.words.Get(c.ctx, key); return err }
	for _, err := range []error{c.try(get), c.update(appendWord, key), c.export()} {
		if !errors.Is(err, hearsay.ErrNotCalled) || !strings.Contains(err.Error(), damageRemedy) {
			c.t.Fatalf("the error for a lost value is %v", err)
		}
	}
}

// replaceDisk stops a member cleanly, and starts it with an empty store. It returns the old one.
func (c damagedMap) replaceDisk(n *sim.Node) *simDisk {
	c.t.Helper()
	c.stop(n)
	old := c.disks[n.ID()]
	delete(c.disks, n.ID())
	n.Start()
	c.settle()
	return old
}

func TestLostValueDoesNotPinItsShard(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onDamagedMaps(t, 4, func(c damagedMap) {
		overwritten, deleted, expiring, sound := c.keys[0], c.keys[1], c.keys[2], c.keys[3]
		c.check(c.put(expiring, "brief", 10*time.Minute))
		expiry := c.Now() + 10*time.Minute
		for _, key := range c.keys[:3] {
			c.damage(key, c.owners...)
		}
		for _, n := range c.owners {
			c.replaceDisk(n)
		}
		c.expectLost(overwritten)

		forAll(c.owners, (*sim.Node).Crash)
		forAll(c.owners, (*sim.Node).Start)
		c.settle()
		c.run(30 * time.Second)
		c.expectFinding(kindKeyFailed, "3 keys are damaged")
		c.expectLost(expiring)
		c.want(sound, sound)

		c.check(c.put(overwritten, "new", 0))
		c.check(c.remove(deleted))
		c.run(expiry - c.Now() + 10*time.Second)
		c.roll()
		c.want(overwritten, "new")
		c.want(deleted, absent)
		c.want(expiring, absent)
		c.expectNoFinding()
	})
}

func TestLostValueReplacesAnOlderOne(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDamagedMaps(t, 1, func(c damagedMap) {
		key, stale := c.keys[0], c.owners[2]
		c.stop(stale)
		c.check(c.put(key, "new", 0))
		c.damage(key, c.owners[:2]...)
		stale.Start()
		c.settle()
		c.replaceDisk(c.owners[0])
		c.replaceDisk(c.owners[1])
		c.expectLost(key)
	})
}

func TestMemberThatReturnsRepairsALostValue(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDamagedMaps(t, 1, func(c damagedMap) {
		key := c.keys[0]
		c.damage(key, c.owners...)
		old := c.replaceDisk(c.owners[2])
		c.replaceDisk(c.owners[0])
		c.replaceDisk(c.owners[1])
		c.stop(c.owners[2])
		clear(old.damaged)
		c.disks[c.owners[2].ID()] = old
		c.owners[2].Start()
		c.settle()
		c.run(30 * time.Second)
		forAll(c.owners, c.expectIntact)
		c.roll()
		c.want(key, key)
		c.expectNoFinding()
	})
}

func TestSpareReplicaGivesALostValueBeforeItIsDropped(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := damagedMap{mapCluster: deployMapOfShards(t, 4, batched, 1), keys: []string{"k"}}
	c.check(c.put("k", "k", 0))
	for _, id := range c.words.Shards().Table().OwnersOf(0) {
		c.owners = append(c.owners, c.Node(id))
	}
	spare := c.hosts[slices.IndexFunc(c.hosts, func(n *sim.Node) bool { return !slices.Contains(c.owners, n) })]
	c.stop(spare)
	intact := c.disks[c.owners[2].ID()].clone()
	own := c.disks[spare.ID()]
	intact.notes[memberNoteName] = own.notes[memberNoteName]
	maps.Copy(own.store, intact.store)
	maps.Copy(own.notes, intact.notes)

	c.damage("k", c.owners...)
	c.expectLost("k")
	for _, n := range c.owners { // so that no attempt finds the value by luck
		c.services[n.ID()].all[0].repairs.retryAt = c.services[n.ID()].node.Now().Add(time.Hour)
	}
	spare.Start()
	c.until(func() bool { return own.store["k"] == nil })
	c.want("k", "k")
}

func TestValueIsNotLostWhileACurrentReplicaIsAbsent(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDamagedMaps(t, 1, func(c damagedMap) {
		key, damaged, emptied, absent := c.keys[0], c.owners[0], c.owners[1], c.owners[2]
		forAll(c.owners, (*sim.Node).Crash)
		c.damage(key, damaged)
		delete(c.disks, emptied.ID())
		damaged.Start()
		emptied.Start()
		c.run(3 * time.Minute)
		if note := c.disks[emptied.ID()].notes[keyNotePrefix+key]; note != nil {
			c.t.Fatal("the key was copied without its value")
		}
		absent.Start()
		c.settle()
		c.want(key, key)
	})
}

func TestValueThatANewStoreRejectsIsNotLost(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := deployMap(t, 3, plain)
	c.check(c.put("k", "k", 0))
	picky := c.hosts[0]
	c.stop(picky)
	c.disks[picky.ID()] = &simDisk{store: store{}, notes: store{}, unwritable: "k"}
	picky.Start()
	c.run(time.Minute)
	if sh := c.services[picky.ID()].shardOf("k"); sh.Has("k") || sh.epoch != (epoch{}) {
		t.Error("a replica that lacks a readable value counts as current")
	}
	c.want("k", "k")
}

func TestValueIsNotLostWhileACurrentReplicaReadsItsConfirmedVersion(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDamagedMaps(t, 1, func(c damagedMap) {
		key, holder, intact, emptied := c.keys[0], c.owners[0], c.owners[1], c.owners[2]
		c.writeUnconfirmed(key, holder)
		c.damage(key, holder)
		delete(c.disks, emptied.ID())
		forAll(c.owners, (*sim.Node).Start)
		for range 120 {
			c.run(time.Second)
			var note shardedv1.KeyNote
			c.check(note.Unmarshal(c.disks[emptied.ID()].notes[keyNotePrefix+key]))
			if note.IsLost {
				c.t.Fatal("the key was copied without its value")
			}
		}
		c.expectIntact(intact)
	})
}

func TestValueThatOnlyTheLeaseholderCannotReadIsNotLost(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := deployMap(t, 3, batched)
	c.check(c.put("k", "k", 0))
	owners := c.words.Shards().Table().OwnersOf(c.words.s.shardOf("k").number)
	c.disks[owners[0]].unreadable = "k" // even after a repair
	emptied := c.Node(owners[2])
	c.stop(emptied)
	delete(c.disks, emptied.ID())
	emptied.Start()
	c.run(time.Minute)
	if d := c.services[owners[0]].shardOf("k").repairs.damaged["k"]; d == nil || d.failure == errNoIntactValue {
		t.Errorf("the mark of a value that a follower can read is %+v", d)
	}
}

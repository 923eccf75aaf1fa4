package sharded

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/semaphore"
	"github.com/hearsay-gossip/hearsay/sim"
)

// damagedMap is a map on three hosts. All its keys are in one shard, and have their names as values.
type damagedMap struct {
	*mapCluster
	keys []string
	// owners begins with the leaseholder.
	owners []*sim.Node
}

func onDamagedMaps(t *testing.T, keys int, test func(c damagedMap)) {
	for _, kind := range []storeKind{plain, batched} {
		t.Run(string(kind), func(t *testing.T) {
			c := damagedMap{mapCluster: deployMap(t, 3, kind)}
			for i := 0; len(c.keys) < keys; i++ {
				if key := fmt.Sprint("k", i); placement.ShardOf([]byte(key), c.shards) == 0 {
					c.keys = append(c.keys, key)
					c.check(c.put(key, key, 0))
				}
			}
			for _, id := range c.words.Shards().Table().OwnersOf(0) {
				c.owners = append(c.owners, c.Node(id))
			}
			test(c)
		})
	}
}

func (d *deployment) damage(key string, hosts ...*sim.Node) {
	for _, n := range hosts {
		disk := d.disks[n.ID()]
		if disk.damaged == nil {
			disk.damaged = map[string]bool{}
		}
		disk.damaged[key] = true
	}
}

func (c damagedMap) export() error {
	return c.try(func() error {
		keys, err := c.words.Export(c.ctx, io.Discard)
		if err == nil && keys != len(c.keys) {
			return fmt.Errorf("the export has %d of %d keys", keys, len(c.keys))
		}
		return err
	})
}

func (c damagedMap) expectNoFinding() {
	c.t.Helper()
	c.run(2 * time.Second)
	for _, n := range c.running() {
		if found := c.finding(n, kindKeyFailed) + c.finding(n, kindStoreFailed); found != "" {
			c.t.Errorf("%v: %s", n, found)
		}
	}
}

func (c damagedMap) expectIntact(n *sim.Node) {
	c.t.Helper()
	disk := c.disks[n.ID()]
	for _, key := range c.keys {
		if disk.damaged[key] || !bytes.Contains(disk.store[key], []byte(key)) {
			c.t.Fatalf("%v has %s as %q, damaged: %v", n, key, disk.store[key], disk.damaged[key])
		}
	}
}

func TestRequestsWaitForTheRepairOfAValue(t *testing.T) {
	onDamagedMaps(t, 3, func(c damagedMap) {
		for i, key := range c.keys {
			c.damage(key, c.owners[0], c.owners[1+i%2])
		}
		c.want(c.keys[0], c.keys[0])
		c.check(c.update(appendWord, c.keys[1]))
		c.want(c.keys[1], c.keys[1]+"+")
		c.check(c.export())
		c.expectNoFinding()
		forAll(c.owners, c.expectIntact)
	})
}

func TestRepairDoesNotWaitForAMemberThatHangs(t *testing.T) {
	onDamagedMaps(t, 1, func(c damagedMap) {
		c.damage(c.keys[0], c.owners[0])
		c.services[c.owners[1].ID()].all[0].access.TryAcquire(exclusive, semaphore.FirstRank)
		began := c.Now()
		c.want(c.keys[0], c.keys[0])
		if took := c.Now() - began; took > time.Second {
			c.t.Errorf("the read took %v", took)
		}
	})
}

func TestThousandsOfValuesAreRepaired(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onDamagedMaps(t, 2000, func(c damagedMap) {
		for i, key := range c.keys {
			c.damage(key, c.owners[i%3], c.owners[(i+1)%3])
		}
		began := c.Now()
		c.check(c.export())
		if took := c.Now() - began; took > time.Second {
			c.t.Errorf("the export took %v, as if each key needed a round trip", took)
		}

		// Each of the two that are left can read half of the keys. They fill an empty disk.
		c.run(time.Second)
		c.owners[0].Crash()
		delete(c.disks, c.owners[0].ID())
		clear(c.disks[c.owners[1].ID()].damaged)
		clear(c.disks[c.owners[2].ID()].damaged)
		for i, key := range c.keys {
			c.damage(key, c.owners[1+i%2])
		}
		c.owners[0].Start()
		c.settle()
		c.check(c.export())
		c.expectIntact(c.owners[0])
		c.expectNoFinding()
	})
}

func TestEmptyLeaseholderFetchesFromDamagedReplicas(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDamagedMaps(t, 6, func(c damagedMap) {
		forAll(c.owners, (*sim.Node).Crash)
		delete(c.disks, c.owners[0].ID())
		for i, key := range c.keys {
			c.damage(key, c.owners[1+i%2])
		}
		forAll(c.owners, (*sim.Node).Start)
		c.settle()
		c.check(c.export())
		c.expectIntact(c.owners[0])
		c.expectNoFinding()
	})
}

func TestRepairTakesOnlyTheRightValueFromAStaleReplica(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDamagedMaps(t, 2, func(c damagedMap) {
		changed, unchanged := c.keys[0], c.keys[1]
		c.stop(c.owners[2])
		c.check(c.put(changed, "new", 0))
		c.damage(changed, c.owners[:2]...)
		c.damage(unchanged, c.owners[:2]...)
		c.owners[2].Start()
		c.want(unchanged, unchanged)
		if err := c.update(appendWord, changed); !errors.Is(err, hearsay.ErrNotCalled) {
			c.t.Errorf("the update of a value that is only left in an older version: %v", err)
		}
		c.check(c.put(changed, "newer", 0))
		c.settle()
		c.want(changed, "newer")
	})
}

func TestValueThatIsDamagedEverywhereFailsAlone(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDamagedMaps(t, 4, func(c damagedMap) {
		overwritten, deleted, expiring, sound := c.keys[0], c.keys[1], c.keys[2], c.keys[3]
		c.check(c.put(expiring, "brief", 5*time.Second))
		for _, key := range c.keys[:3] {
			c.damage(key, c.owners...)
		}
		get := func() error { _, err := c.words.Get(c.ctx, overwritten); return err }
		for _, err := range []error{c.try(get), c.update(appendWord, deleted), c.export()} {
			if !errors.Is(err, hearsay.ErrNotCalled) || !strings.Contains(err.Error(), damageRemedy) {
				c.t.Errorf("the error is %v", err)
			}
		}
		c.expectFinding(kindKeyFailed, "2 keys are damaged")
		c.check(c.update(appendWord, sound))
		c.check(c.put(overwritten, overwritten, 0))
		c.check(c.remove(deleted))
		c.want(overwritten, overwritten)
		c.want(deleted, absent)
		c.want(expiring, absent)
		c.expectNoFinding()
	})
}

func TestValueThatWasUnreadableAtTheStartStillExpires(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDamagedMaps(t, 1, func(c damagedMap) {
		key := c.keys[0]
		c.check(c.put(key, key, time.Minute))
		c.stop(c.owners[2])
		forAll(c.owners[:2], (*sim.Node).Crash)
		c.damage(key, c.owners[:2]...)
		forAll(c.owners[:2], (*sim.Node).Start)
		c.run(20 * time.Second)
		c.owners[2].Start()
		c.want(key, key)
		c.run(time.Minute)
		for id, disk := range c.disks {
			if disk.store[key] != nil {
				c.t.Errorf("%s still has the key", id)
			}
		}
	})
}

func TestValueThatWasUnreadableAtTheStartIsRepairedTwice(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDamagedMaps(t, 1, func(c damagedMap) {
		key := c.keys[0]
		c.stop(c.owners[2])
		forAll(c.owners[:2], (*sim.Node).Crash)
		c.damage(key, c.owners[:2]...)
		forAll(c.owners[:2], (*sim.Node).Start)
		c.run(20 * time.Second)
		c.owners[2].Start()
		c.want(key, key)
		c.settle()

		c.damage(key, c.owners[:2]...)
		c.want(key, key)
		c.expectNoFinding()
	})
}

func TestValueThatAStoreLosesSilentlyIsRepaired(t *testing.T) {
	onDamagedMaps(t, 1, func(c damagedMap) {
		key := c.keys[0]
		c.check(c.services[c.owners[0].ID()].store.Load(key, nil))
		c.want(key, key)
		c.expectNoFinding()
	})
}

func TestValueThatIsLostCanBeDeletedBesideStaleReplicas(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for emptied := 1; emptied <= 2; emptied++ {
		onDamagedMaps(t, 2, func(c damagedMap) {
			lost, sound := c.keys[0], c.keys[1]
			forAll(c.owners, (*sim.Node).Crash)
			c.damage(lost, c.owners...)
			for _, n := range c.owners[:emptied] {
				delete(c.disks, n.ID())
			}
			forAll(c.owners, (*sim.Node).Start)
			c.run(30 * time.Second)
			c.want(sound, sound)
			c.expectFinding(kindKeyFailed, lost)
			c.check(c.remove(lost))
			c.settle()
			c.want(lost, absent)
			c.want(sound, sound)
		})
	}
}

// The absent member may have the value, so the emptied one cannot copy the key as lost, and does not join the in-sync set.
func TestDamagedKeyCanBeMendedWithTooFewReplicas(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for want, mend := range map[string]func(c damagedMap, key string) error{
		absent: func(c damagedMap, key string) error { return c.remove(key) },
		"new":  func(c damagedMap, key string) error { return c.put(key, "new", 0) },
	} {
		onDamagedMaps(t, 2, func(c damagedMap) {
			damaged, sound := c.keys[0], c.keys[1]
			forAll(c.owners, (*sim.Node).Crash)
			c.damage(damaged, c.owners[0])
			delete(c.disks, c.owners[1].ID())
			forAll(c.owners[:2], (*sim.Node).Start)
			c.run(30 * time.Second)
			wantErrorText(c.t, c.put(sound, "refused", 0), "too few replicas")
			c.check(mend(c, damaged))
			c.want(damaged, want)
			c.owners[2].Start()
			c.settle()
			c.want(damaged, want)
			c.want(sound, sound)
		})
	}
}

func TestDrainedMemberGivesTheLastIntactValue(t *testing.T) {
	onDamagedMaps(t, 1, func(c damagedMap) {
		key := c.keys[0]
		c.check(c.drain(c.owners[2], 20*time.Second))
		c.run(5 * time.Second)
		c.damage(key, c.owners[:2]...)
		c.want(key, key)
	})
}

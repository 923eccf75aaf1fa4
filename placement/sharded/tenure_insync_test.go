package sharded

import (
	"io/fs"
	"net/http"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestTwoOfThreeServeAfterAPowerCut(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDisks(t, 3, func(d *deployment) {
		value := "old"
		for i, missing := range d.hosts {
			forAll(d.hosts, (*sim.Node).Crash)
			forAll(slices.Delete(slices.Clone(d.hosts), i, i+1), (*sim.Node).Start)
			began := d.Now()
			d.run(10 * time.Second)
			d.expectAll(value)
			value = "without " + missing.ID()
			if d.putAll(value); d.Now()-began > 15*time.Second {
				d.t.Errorf("it took %v", d.Now()-began)
			}
		}
	})
}

func TestRollingRestartMovesNoValues(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, nodes := range []int{3, 6} {
		onDisks(t, nodes, func(d *deployment) {
			before := d.loads()
			if d.roll(); d.loads() != before {
				d.t.Errorf("%d members have written %d values", nodes, d.loads()-before)
			}
			d.expectAll("old")
			d.checkCopies()
		})
	}
}

func TestOrderlyStopKeepsAllDisks(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDisks(t, 3, func(d *deployment) {
		forAll(d.hosts, d.stop)
		for id, disk := range d.disks {
			if len(disk.store) != deployedKeys {
				d.t.Errorf("%s has %d keys", id, len(disk.store))
			}
		}
		forAll(d.hosts[:2], (*sim.Node).Start)
		d.settle()
		d.expectAll("old")
	})
}

func TestReplicasOfAMemberThatStaysAwayAreReplaced(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDisks(t, 4, func(d *deployment) {
		d.stop(d.hosts[0])
		d.putAll("new")
		d.settle()
		d.checkCopies()
	})
}

func TestStaleDiskRevivesNoKey(t *testing.T) {
	testenv.Long(t)
	onDisks(t, 3, func(d *deployment) {
		stale := d.hosts[2]
		stale.Crash()
		d.each(http.MethodDelete, d.hosts[0], deployedKeys, "")
		if d.run(70 * time.Minute); d.services["n0"].countData().entries > 0 {
			d.t.Fatal("the deletions are not forgotten")
		}
		forAll(d.hosts, (*sim.Node).Crash)
		forAll(d.hosts[1:], (*sim.Node).Start)
		d.settle()
		d.expectAll("")
		if left := d.disks[stale.ID()].store; len(left) > 0 {
			d.t.Errorf("the stale disk still has %d keys", len(left))
		}
	})
}

// The backup is from the same in-sync set, and no other member knows better.
func TestBackupAndEmptyDiskWaitForACurrentReplica(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDisks(t, 3, func(d *deployment) {
		backup := d.disks["n0"].clone()
		d.putAll("new")
		d.run(epochLifetime + time.Second)
		forAll(d.hosts, (*sim.Node).Crash)
		d.disks["n0"], d.disks["n1"] = backup, nil
		forAll(d.hosts[:2], (*sim.Node).Start)
		d.run(time.Minute)
		d.expect(http.MethodGet, d.hosts[0], "k0", "", http.StatusServiceUnavailable, "n2")
		d.expectFinding(kindDataMissing, "n2")
		d.hosts[2].Start()
		d.settle()
		d.expectAll("new")
		d.checkCopies()
	})
}

func TestOperatorGoesOnWithTheLatestBackup(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDisks(t, 3, func(d *deployment) {
		backups := map[string]*simDisk{}
		for _, id := range []string{"n0", "n1"} {
			backups[id] = d.disks[id].clone()
			d.putAll("after " + id)
			d.run(epochLifetime + time.Second)
		}
		forAll(d.hosts, (*sim.Node).Crash)
		d.disks = backups
		forAll(d.hosts, (*sim.Node).Start)
		d.run(30 * time.Second)
		d.paste(d.expectFinding(kindDataMissing, "accept-loss"))
		d.settle()
		d.expectAll("after n0")
		for _, sh := range d.services["n0"].all { // a backup stays current while nothing changes
			if slices.Contains(d.begun, sh.number) != (sh.Len() > 0) {
				d.t.Errorf("shard %d has %d keys, and OnMissingData has named %v", sh.number, sh.Len(), d.begun)
			}
		}
	})
}

func TestFullDisksCostOnlyTheirReplicas(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDisks(t, 3, func(d *deployment) {
		fill := func(id string) {
			d.disks[id].err = syscall.ENOSPC
			d.do(http.MethodPut, d.hosts[0], "other", id)
			d.run(20 * time.Second)
			d.expectFinding(kindStoreFailed, syscall.ENOSPC.Error())
		}
		fill("n2")
		d.putAll("new")
		fill("n1")
		d.expect(http.MethodPut, d.hosts[0], "k0", "refused", http.StatusServiceUnavailable, "only n0 has an in-sync replica")
		d.expectFinding(kindTooFew, "missing: n1")
		d.disks["n1"].err, d.disks["n2"].err = nil, nil
		d.settle()
		d.expectAll("new")
		d.checkCopies()
	})
}

func TestStoreWithoutFileDescriptorsDoesNotBlameTheDisk(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDisks(t, 3, func(d *deployment) {
		d.disks["n2"].err = &fs.PathError{Op: "open", Path: "data", Err: syscall.EMFILE}
		d.do(http.MethodPut, d.hosts[0], "other", "value")
		d.run(20 * time.Second)
		d.expectFinding(kindStoreFailed, "raise the limit of open files")
	})
}

func TestWritesGoOnWithoutAReplicaBehindABlockedLink(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDisks(t, 3, func(d *deployment) {
		roles := d.roles("k0")
		d.Cut(roles[0], roles[1])
		d.Cut(roles[1], roles[0])
		d.must(http.MethodPut, roles[0], "k0", "new")
		roles[0].Crash()
		d.Heal()
		d.settle()
		d.expectValue(roles[1], "k0", "new")
	})
}

func TestStoreInMemoryReportsOnlyALossOfAllReplicas(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := deploy(t, setup{seed: testenv.Seed(1), nodes: 4, copies: 2}, inMemory)
	d.roll()
	for _, n := range d.hosts {
		n.Restart()
		d.settle()
	}
	if d.expectAll("old"); len(d.begun) > 0 {
		t.Errorf("OnMissingData has named %v", d.begun)
	}
	forAll(d.hosts, d.stop)
	forAll(d.hosts, (*sim.Node).Start)
	d.settle()
	if d.expectAll(""); len(d.begun) != d.shards {
		t.Errorf("OnMissingData has named %v", d.begun)
	}
}

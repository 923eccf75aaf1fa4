package sharded

import (
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/semaphore"
	"github.com/hearsay-gossip/hearsay/sim"
)

// rollBack writes "new" to all keys, cuts the power, and gives some members their disks from just before the writes.
func (d *deployment) rollBack(nodes ...*sim.Node) {
	backups := map[string]*simDisk{}
	for _, n := range nodes {
		backups[n.ID()] = d.disks[n.ID()].clone()
	}
	d.putAll("new")
	forAll(d.hosts, (*sim.Node).Crash)
	for id, backup := range backups {
		d.disks[id] = backup
	}
}

// startMute starts a member that responds for no shard until release is called.
func (d *deployment) startMute(n *sim.Node) (release func()) {
	n.Start()
	d.run(0)
	all := d.services[n.ID()].all
	for _, sh := range all {
		sh.access.TryAcquire(exclusive, semaphore.FirstRank)
	}
	return func() {
		d.in(n, func() {
			for _, sh := range all {
				sh.access.Release(exclusive)
			}
		})
	}
}

// startWithoutService starts a node that stays at the stage Silent or Loading until open is called.
func (d *deployment) startWithoutService(n *sim.Node, stage inside.Stage) (open func()) {
	name, withdraw := d.services[n.ID()].config.Placement.Name, func() {}
	d.postponed = n
	n.Start()
	d.run(0)
	d.postponed = nil
	check := func(err error) {
		if err != nil {
			d.t.Fatal(err)
		}
	}
	if stage == inside.Loading {
		var err error
		withdraw, err = inside.AdvertiseLoading(n, name)
		check(err)
	}
	return func() {
		withdraw()
		check(d.start(n))
	}
}

func TestRecentBackupsWaitForARunningReplica(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	losses := map[string]func(*deployment){
		"two backups": func(d *deployment) { d.rollBack(d.hosts[:2]...) },
		"backup and empty disk": func(d *deployment) {
			d.rollBack(d.hosts[0])
			d.disks["n1"] = nil
		},
	}
	for name, lose := range losses {
		for _, late := range []struct {
			name  string
			delay time.Duration
			start func(*deployment, *sim.Node) func()
		}{
			{"slow", 30 * time.Second, (*deployment).startMute},
			{"opening", 30 * time.Second, func(d *deployment, n *sim.Node) func() { return d.startWithoutService(n, inside.Silent) }},
			{"loading", 90 * time.Second, func(d *deployment, n *sim.Node) func() { return d.startWithoutService(n, inside.Loading) }},
		} {
			t.Run(name+"/"+late.name, func(t *testing.T) {
				onDisks(t, 3, func(d *deployment) {
					lose(d)
					forAll(d.hosts[:2], (*sim.Node).Start)
					finish := late.start(d, d.hosts[2])
					d.run(late.delay)
					finding := d.finding(d.hosts[0], kindNotBegun) + d.finding(d.hosts[1], kindNotBegun)
					finish()
					d.settle()
					d.expectAll("new")
					d.checkCopies()
					if !strings.Contains(finding, "may lack writes that are on n2") {
						d.t.Errorf("the finding was %q", finding)
					}
				})
			})
		}
	}
}

func TestReplicaThatRespondsAfterTheFirstOfferIsMerged(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := deploy(t, setup{seed: testenv.Seed(1), nodes: 3}, batched)
	d.rollBack(d.hosts[:2]...)
	for _, n := range d.hosts[:2] {
		d.disks[n.ID()].epochDelay = 2 * time.Second
		n.Start()
	}
	d.run(0)
	d.until(func() bool {
		return slices.ContainsFunc(d.services["n0"].all, func(sh *shard) bool { return sh.epochs > 0 })
	})
	d.hosts[2].Start()
	d.run(time.Second)
	d.disks["n0"].epochDelay, d.disks["n1"].epochDelay = 0, 0
	d.settle()
	d.expectAll("new")
}

func TestBackupOfAnyAgeRevivesNoKey(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, age := range []time.Duration{0, 5 * time.Minute} {
		onDisks(t, 3, func(d *deployment) {
			backup := d.disks["n0"].clone()
			d.each(http.MethodDelete, d.hosts[0], deployedKeys, "")
			d.run(age)
			if isForgotten := d.services["n1"].countData().entries == 0; isForgotten != (age > 0) {
				d.t.Fatalf("after %v, the tombstones are forgotten: %v", age, isForgotten)
			}
			forAll(d.hosts, (*sim.Node).Crash)
			d.disks["n0"] = backup
			forAll(d.hosts, (*sim.Node).Start)
			d.settle()
			d.expectAll("")
		})
	}
}

func TestWitnessWaitsForNoOtherReplica(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDisks(t, 3, func(d *deployment) {
		backup := d.disks["n1"].clone()
		d.putAll("new")
		forAll(d.hosts[1:], (*sim.Node).Crash)
		d.disks["n1"] = backup
		d.hosts[1].Start()
		d.startWithoutService(d.hosts[2], inside.Loading)
		d.run(10 * time.Second)
		d.expectAll("new")
	})
}

func TestWaitForARunningReplicaEnds(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, fail := range map[string]func(*deployment){
		"no service": func(d *deployment) {
			d.startWithoutService(d.hosts[2], inside.Silent)
			d.run(timing{}.startPatience())
		},
		"full disk": func(d *deployment) {
			d.disks["n2"].err = syscall.ENOSPC
			d.hosts[2].Start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			onDisks(t, 3, func(d *deployment) {
				d.rollBack(d.hosts[0])
				forAll(d.hosts[:2], (*sim.Node).Start)
				fail(d)
				d.run(10 * time.Second)
				d.expectAll("new")
			})
		})
	}
}

package sharded

import (
	"fmt"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
	"github.com/hearsay-gossip/hearsay/sim"
)

// fewestReplicas returns the least number of running members that have a key with a value on their disks.
func (d *deployment) fewestReplicas(value string) int {
	fewest := len(d.hosts)
	for i := range deployedKeys {
		count := 0
		for _, n := range d.running() {
			if string(d.disks[n.ID()].store[fmt.Sprint("k", i)]) == value {
				count++
			}
		}
		fewest = min(fewest, count)
	}
	return fewest
}

func TestShortCrashMovesNoValues(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDisks(t, 5, func(d *deployment) {
		before := d.loads()
		d.hosts[2].CrashFor(15 * time.Second)
		d.run(16 * time.Second)
		d.settle()

		d.hosts[3].Crash() // this one is back before anybody has missed it, but is slow to read its disk
		open := d.startWithoutService(d.hosts[3], inside.Loading)
		d.run(15 * time.Second)
		open()
		d.settle()
		if d.loads() != before {
			d.t.Errorf("%d values were written", d.loads()-before)
		}
		d.expectAll("old")
		d.checkCopies()
	})
}

func TestTwoReplicasRemainWhileACrashedMemberIsAwaited(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for name, lose := range map[string]func(*deployment, *sim.Node){
		"drain": (*deployment).stop,
		"crash": func(d *deployment, n *sim.Node) {
			n.Crash()
			d.run(20 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := deploy(t, setup{seed: testenv.Seed(1), nodes: 5}, batched)
			d.run(time.Minute) // all five become voters
			d.hosts[4].Crash()
			d.run(30 * time.Second)
			d.putAll("new")
			lose(d, d.hosts[3])
			if fewest := d.fewestReplicas("new"); fewest != 2 {
				t.Fatalf("during the wait, a key has %d replicas\n%s", fewest, d.describe())
			}
			d.putAll("newer")
			d.run(timing{}.restartPatience())
			if fewest := d.fewestReplicas("newer"); fewest != 3 {
				t.Errorf("after the wait, a key has %d replicas\n%s", fewest, d.describe())
			}
		})
	}
}

func TestOnlyReplicaWaitsForNoCrashedMember(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := deploy(t, setup{seed: testenv.Seed(1), nodes: 4, copies: 2}, batched)
	d.hosts[3].Crash()
	d.run(20 * time.Second)
	if fewest := d.fewestReplicas("old"); fewest != 2 {
		t.Errorf("a key has %d replicas", fewest)
	}
}

package sharded

import (
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// deployThree returns a deployment, and the owners of k0 in their order.
func deployThree(t *testing.T, kind storeKind) (*deployment, []*sim.Node) {
	d := deploy(t, setup{seed: testenv.Seed(1), nodes: 3}, kind)
	return d, d.roles("k0")
}

// All have the same version, and the holder cannot take the data of the others at first.
func TestReplicasThatAreTornDifferentlyBecomeEqual(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, torn := range [][]string{{"a", "b", "b"}, {"b", "a", "a"}} {
		d, owners := deployThree(t, plain)
		forAll(owners, (*sim.Node).Crash)
		for i, n := range owners {
			d.disks[n.ID()].store["k0"] = []byte(torn[i])
		}
		d.disks[owners[0].ID()].unwritable = "k0"
		forAll(owners, (*sim.Node).Start)
		d.run(20 * time.Second)
		d.disks[owners[0].ID()].unwritable = ""
		d.run(5 * time.Second)
		d.checkCopies()
	}
}

func TestTornValueIsNotReadWhileAnEvictedReplicaCanReplaceIt(t *testing.T) {
	d, owners := deployThree(t, plain)
	holder, follower := d.disks[owners[0].ID()], d.disks[owners[1].ID()]
	forAll(owners, (*sim.Node).Crash)
	holder.store["k0"], holder.unwritable = []byte("torn"), "k0"
	forAll(owners[:2], (*sim.Node).Start)
	d.run(20 * time.Second)
	follower.err = syscall.ENOSPC
	d.do(http.MethodPut, owners[0], "k1", "new")
	d.expect(http.MethodGet, owners[0], "k0", "", http.StatusServiceUnavailable, "cannot be replicated")
	holder.unwritable, follower.err = "", nil
	d.settle()
	d.must(http.MethodGet, owners[0], "k0", "")
}

func TestFormerHolderCommitsTheWriteThatItCouldNotSave(t *testing.T) {
	d, owners := deployThree(t, batched)
	owners[2].Crash()
	d.settle()
	former := d.disks[owners[0].ID()]
	former.unreadable = "k0"
	d.do(http.MethodPut, owners[0], "k0", "new")
	if err := d.drain(owners[0], time.Second); err != nil { // it stays in the set
		t.Fatal(err)
	}
	d.run(5 * time.Second)
	former.unreadable = ""
	if d.expectValue(owners[1], "k0", "new"); string(former.store["k0"]) != "new" {
		t.Errorf("a client has read a value, but the second disk of the set has %q", former.store["k0"])
	}
}

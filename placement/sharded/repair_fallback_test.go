package sharded

import (
	"bytes"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// The damaged replica is the leaseholder's or a follower's. The others have crashed between the data of a write and its note.
func TestTornWriteReplacesAValueThatNoReplicaCanRead(t *testing.T) {
	for damaged, value := range []string{"later", "later", ""} { // "" is a deletion
		t.Run(fmt.Sprint(damaged), func(t *testing.T) {
			d, owners := deployThree(t, plain)
			forAll(owners, (*sim.Node).Crash)
			for i, n := range owners {
				switch disk := d.disks[n.ID()]; {
				case i == damaged:
					d.damage("k0", n)
				case value == "":
					delete(disk.store, "k0")
				default:
					disk.store["k0"] = []byte(value)
				}
			}
			forAll(owners, (*sim.Node).Start)
			d.run(30 * time.Second)
			if status, body := d.do(http.MethodGet, owners[0], "k0", ""); body != value || status > http.StatusNotFound {
				t.Fatalf("the key reads as %d %q", status, body)
			}
			d.checkCopies()
		})
	}
}

// Only the leaseholder has the write. After the restart, it holds the shard again, or follows the first owner.
func TestConfirmedValueReplacesAnUnconfirmedWriteThatIsDamaged(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, holdsAgain := range []bool{true, false} {
		onDamagedMaps(t, 1, func(c damagedMap) {
			key, writer := c.keys[0], c.owners[0]
			if !holdsAgain {
				writer = c.owners[1]
				c.check(c.drain(c.owners[0], 20*time.Second))
			}
			c.writeUnconfirmed(key, writer)
			c.damage(key, writer)
			forAll(c.owners, (*sim.Node).Start)
			c.run(30 * time.Second)
			c.want(key, key)
			c.expectIntact(writer)
		})
	}
}

// writeUnconfirmed lets all members crash when only the leaseholder has a write.
func (c damagedMap) writeUnconfirmed(key string, holder *sim.Node) {
	for _, follower := range c.owners {
		if follower != holder {
			c.Cut(holder, follower)
		}
	}
	c.client.Go(func() { _ = c.words.Put(c.client.Context(time.Second), key, &word{Value: "unconfirmed"}, 0) })
	c.until(func() bool { return bytes.Contains(c.disks[holder.ID()].store[key], []byte("unconfirmed")) })
	forAll(c.owners, (*sim.Node).Crash)
	c.Heal()
}

func TestNoFallbackOnAStaleReplica(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d, owners := deployThree(t, plain)
	d.stop(owners[2])
	d.must(http.MethodPut, owners[0], "k0", "new")
	d.damage("k0", owners[:2]...)
	owners[2].Start()
	d.run(time.Minute)
	d.expect(http.MethodGet, owners[0], "k0", "", http.StatusServiceUnavailable, damageRemedy)
}

func TestNoFallbackWhileAFollowerCanReadTheLatestVersion(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d, owners := deployThree(t, plain)
	forAll(owners, (*sim.Node).Crash)
	d.disks[owners[0].ID()].store["k0"] = []byte("torn")
	d.damage("k0", owners[1])
	d.setUnwritable("k0", owners[:2]) // so they stay as they are
	forAll(owners, (*sim.Node).Start)
	d.run(time.Minute)
	d.setUnwritable("", owners)
	d.expectValue(owners[0], "k0", "old")
}

func TestNoFallbackWhileTheWriteAwaitsItsConfirmation(t *testing.T) {
	outlastFallback := func(c *Config) { c.Timeout = 14 * time.Second }
	d := deploy(t, setup{seed: testenv.Seed(1), nodes: 3, configure: outlastFallback}, plain)
	owners := d.roles("k0")
	d.setUnwritable("k0", owners[1:])
	status := 0
	d.client.Go(func() { status, _, _ = d.send(http.MethodPut, owners[0].ID(), "k0", "new") })
	d.until(func() bool { return string(d.disks[owners[0].ID()].store["k0"]) == "new" })
	d.damage("k0", owners[0])
	d.run(12 * time.Second)
	d.setUnwritable("", owners)
	d.until(func() bool { return status != 0 })
	if status < http.StatusInternalServerError {
		t.Errorf("the write has got %d, although no replica has it", status)
	}
}

func (d *deployment) setUnwritable(key string, hosts []*sim.Node) {
	for _, n := range hosts {
		d.disks[n.ID()].unwritable = key
	}
}

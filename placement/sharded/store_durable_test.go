package sharded

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/sim"
)

var errDisk = errors.New("the disk has failed")

// diskStore is a DurableStore.
type diskStore struct {
	store
	notes   store
	problem error // of SetNote
}

func (d *diskStore) Keys() ([]string, error)           { return slices.Collect(maps.Keys(d.store)), nil }
func (d *diskStore) Notes() (map[string][]byte, error) { return maps.Clone(d.notes), nil }

func (d *diskStore) SetNote(name string, note []byte) error {
	if d.problem != nil {
		return d.problem
	}
	return d.notes.Load(name, note)
}

// disks has the store of each node, over its restarts.
type disks map[string]*diskStore

func (all disks) wrap(n *sim.Node, data store) Store {
	d := &diskStore{store: data, notes: store{}}
	if last := all[n.ID()]; last != nil {
		maps.Copy(d.store, last.store)
		maps.Copy(d.notes, last.notes)
	}
	all[n.ID()] = d
	return d
}

func TestDurableStoreSurvivesARestartOfAll(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	forCopies(t, 2, func(t *testing.T, seed uint64, copies int) {
		const keys = 100
		c := simulate(t, setup{seed: seed, nodes: 3, copies: copies, wrap: disks{}.wrap})
		nodes := c.Nodes()[:3]
		c.each(http.MethodPut, nodes[0], 2*keys, "old")
		if copies > 1 { // it returns with old values, and with keys that were deleted
			nodes[2].Crash()
			c.run(15 * time.Second)
		}
		c.each(http.MethodPut, nodes[0], 2*keys, "new")
		c.each(http.MethodDelete, nodes[0], keys, "")
		elsewhere := keys // a key of which the first member to return lacks the last value
		for string(c.stores["n2"][fmt.Sprint("k", elsewhere)]) == "new" {
			elsewhere++
		}
		key := fmt.Sprint("k", elsewhere)
		for _, n := range nodes {
			n.Crash()
		}
		nodes[2].Start()
		added := c.Add("n9")
		c.run(20 * time.Second)
		if status, body := c.do(http.MethodGet, nodes[2], key, ""); status != http.StatusServiceUnavailable {
			t.Errorf("before the others are back: %d %s", status, body)
		}
		nodes[0].Start()
		nodes[1].Start()
		c.until(func() bool { return len(c.services["n2"].shards.Table().Members()) == 4 && c.isSettled() })
		isUsed := func(sh *shard) bool { return sh.hasReplica || sh.Len() > 0 && !sh.isParked }
		if err := c.stop(nodes[1]); err != nil || slices.ContainsFunc(c.services["n1"].all, isUsed) {
			t.Errorf("Stop returns %v, or leaves a replica that is not parked", err)
		}
		c.run(c.services["n0"].timing.restartPatience())
		c.until(c.isSettled)
		c.expectValue(added, key, "new")
		if found := c.each(http.MethodGet, added, 2*keys, ""); found != keys || len(c.begun) > 0 {
			t.Errorf("%d keys, want %d; begun without data: %v", found, keys, c.begun)
		}
		c.checkCopies()
	})
}

func TestDataWithoutNotesIsKept(t *testing.T) {
	all := disks{"n0": {store: store{"a": []byte("from before")}}}
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 2, wrap: all.wrap})
	if err := c.stop(c.Node("n0")); err != nil {
		t.Error(err)
	}
	c.expectValue(c.Node("n1"), "a", "from before")
}

// A disk has lost a change of the data, but not its note, or the other way round.
func TestDataThatDoesNotMatchItsNoteIsReplaced(t *testing.T) {
	for _, damaged := range [][]byte{nil, []byte("torn")} {
		all := disks{}
		c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 2, shards: 1, wrap: all.wrap})
		nodes := c.roles("a")
		c.must(http.MethodPut, nodes[0], "a", "confirmed")
		nodes[0].Crash()
		_ = all[nodes[0].ID()].Load("a", damaged)
		nodes[0].Start()
		c.run(15 * time.Second)
		c.until(c.isSettled)
		c.expectValue(nodes[0], "a", "confirmed")
		c.checkCopies()
	}
}

func TestChangeWithoutItsNoteIsNotConfirmed(t *testing.T) {
	all := disks{}
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 2, shards: 1, wrap: all.wrap})
	holder := c.member("a", true)
	all[holder.ID()].problem = errDisk
	c.expect(http.MethodPost, holder, "a", "x", http.StatusGatewayTimeout, errDisk.Error())
	all[holder.ID()].problem = nil
	c.must(http.MethodPost, holder, "a", "y")
	c.checkCopies()
}

func TestFollowerWithoutTheNoteOfAChangeIsNotInSync(t *testing.T) {
	all := disks{}
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 2, shards: 1, wrap: all.wrap})
	nodes := c.roles("a")
	all[nodes[1].ID()].problem = errDisk
	c.must(http.MethodPost, nodes[0], "a", "x")
	nodes[0].Crash()
	all[nodes[1].ID()].problem = nil
	c.run(30 * time.Second)
	c.expect(http.MethodGet, nodes[1], "a", "", http.StatusServiceUnavailable, "waits for the data")
	nodes[0].Start()
	c.must(http.MethodPost, nodes[1], "a", "y")
	c.until(c.isSettled)
	c.expectValue(nodes[1], "a", "xy")
	c.checkCopies()
}

func TestStartRefusesNotesOfAnotherFormat(t *testing.T) {
	for want, note := range map[string][]byte{"run the version": (&shardedv1.MemberNote{Format: quorumNoteFormat + 1}).AppendTo(nil), "is damaged": {0xff}} {
		all := disks{"n0": {notes: store{memberNoteName: note}}}
		_, err := newCluster(t, setup{seed: testenv.Seed(1), nodes: 1, copies: 1, wrap: all.wrap})
		if err == nil || !strings.Contains(err.Error(), want) || string(all["n0"].notes[memberNoteName]) != string(note) {
			t.Errorf("got %v, want %q and an unchanged note", err, want)
		}
	}
}

func TestTimeInWhichNoMemberRunsForgetsNoDeletion(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 3, shards: 1, wrap: disks{}.wrap})
	nodes := c.Nodes()[:3]
	c.must(http.MethodPut, nodes[0], "a", "x")
	nodes[2].Crash()
	c.run(15 * time.Second)
	c.must(http.MethodDelete, nodes[0], "a", "")
	for _, n := range c.Nodes() {
		n.Crash()
	}
	c.run(2 * time.Hour)
	for _, n := range append([]*sim.Node{c.client}, nodes...) {
		n.Start()
		c.run(5 * time.Minute)
	}
	c.expect(http.MethodGet, nodes[2], "a", "", http.StatusNotFound, "")
}

package state

import (
	"fmt"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// largeStores contains functions that create a store with the given number of
// slots. DeltaSince(since) must skip most of these slots.
var largeStores = map[string]func(t *testing.T, slots int) (c *Store, since uint64){
	"other priorities": withPriorities,
	"overwritten":      withOverwrites,
	"unconfirmed":      withUnconfirmed,
}

// withPriorities returns a store with one slot of high priority, written first.
func withPriorities(t *testing.T, slots int) (*Store, uint64) {
	c := NewStore(Config{})
	urgent := set(1, "", "urgent")
	urgent.Priority = PriorityHigh
	write(t, c, urgent)
	for i := range slots {
		ch := set(2, fmt.Sprint(i), "some value")
		ch.Priority = [2]Priority{PriorityNormal, PriorityLow}[i%2]
		write(t, c, ch)
	}
	return c, 0
}

// withOverwrites returns a store in which half of the slots were overwritten
// repeatedly.
func withOverwrites(t *testing.T, slots int) (*Store, uint64) {
	c, _ := withPriorities(t, slots)
	since := c.LatestVersion()
	for i := range 2 * slots {
		write(t, c, set(2, fmt.Sprint(i%(slots/2)), fmt.Sprint("another value ", i)))
	}
	return c, since
}

// withUnconfirmed returns a store in which all slots but one are unconfirmed.
func withUnconfirmed(t *testing.T, slots int) (*Store, uint64) {
	owner, _ := withPriorities(t, slots)
	c := NewStore(Config{})
	var d Delta
	owner.DeltaSince(0, 1<<30, &d)
	c.Apply(&d, nil)
	gcVersion := c.LatestVersion() + 10
	recent := set(3, "", "recent")
	recent.Version = gcVersion + 1
	// Some of the unconfirmed contents are below the contiguous version.
	c.Apply(&Delta{GCVersion: gcVersion, To: gcVersion / 2, Changes: []Change{recent}}, nil)
	return c, 0
}

// TestDeltaCostIsIndependentOfStoreSize counts the registers that DeltaSince
// and Fill visit. A hundred times as many slots must not need more visits.
func TestDeltaCostIsIndependentOfStoreSize(t *testing.T) {
	testenv.Slow(t)
	for name, makeStore := range largeStores {
		t.Run(name, func(t *testing.T) {
			for _, slots := range []int{300, 30_000} {
				c, since := makeStore(t, slots)
				var d Delta
				c.visitCount = 0
				if !c.DeltaSince(since, 500, &d) || len(d.Changes) == 0 {
					t.Fatalf("no delta of %d slots", slots)
				}
				checkVisits(t, "DeltaSince", int(c.visitCount), len(d.Changes), slots)
				c.visitCount = 0
				cur := c.Begin(Request{From: since, GCVersion: c.GCVersion()})
				c.Fill(&cur, 500, 500, &d)
				checkVisits(t, "Fill", int(c.visitCount), len(d.Changes), slots)
			}
		})
	}
}

// checkVisits fails if a call has visited too many registers. Each sent change
// may be visited three times: to check whether all changes fit, to add it, and
// to find the range that the delta covers. Changes that did not fit are visited
// once.
func checkVisits(t *testing.T, call string, visits, sent, slots int) {
	t.Helper()
	t.Logf("%s of %d slots: %d sent, %d visited", call, slots, sent, visits)
	if most := 3*(sent+1) + rankCount*maxMisses; visits > most {
		t.Errorf("%s of %d slots visits %d to send %d, want at most %d", call, slots, visits, sent, most)
	}
}

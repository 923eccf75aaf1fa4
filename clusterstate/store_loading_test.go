package clusterstate

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// forbidEmptyStores writes an entry, and from then on ends the run if a store is loaded without it.
func (r *rig) forbidEmptyStores() {
	r.write(0, setOp(1, 1))
	r.must(r.Run(2 * time.Second))
	r.Always("loaded stores have the state", func() error {
		for n, s := range r.stores {
			if s.IsLoaded() && !hasKey(s, 1) {
				return fmt.Errorf("%v is loaded and empty", n)
			}
		}
		return nil
	})
}

func TestRestartedSeedsAreNeverLoadedAndEmpty(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 12, func(t *testing.T, seed uint64) {
		seeds := 1 + int(seed%2)
		r := newRig(t, sim.Options{Nodes: 3 + int(seed*5%18), SeedNodes: seeds, Seed: seed}, nil)
		r.forbidEmptyStores()
		stop := []func(*sim.Node){(*sim.Node).Crash, (*sim.Node).Leave}[r.Rand().IntN(2)]
		for i := range seeds {
			stop(r.node(i))
		}
		r.must(r.Run(time.Second << r.Rand().IntN(7)))
		for i := range seeds {
			r.node(i).Restart()
		}
		r.untilEqual(time.Minute)
	})
}

// Only n0 has a file, and most members are not its neighbours.
func TestEmptyMembersWaitForAFile(t *testing.T) {
	testenv.Slow(t)
	for name, c := range map[string]struct{ beforeOpen, reading time.Duration }{
		"slow disk": {0, 20 * time.Second}, "late announcement": {time.Second, 0},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
				r := newRig(t, sim.Options{Nodes: 12, Seed: seed}, withFilesOn(1))
				r.forbidEmptyStores()
				for i := len(r.Nodes()) - 1; i >= 0; i-- {
					_, err := r.do(i, time.Minute, closeStore)
					r.must(err)
				}
				r.must(r.Run(5 * time.Second))
				for _, n := range r.Nodes()[1:] {
					r.reopen(n)
				}
				n := r.node(0)
				n.Go(func() {
					_ = n.WaitSignal(n.Context(c.beforeOpen), nil)
					s, err := open(n, nodeapi.Of(n), Config{File: "state.db"}, func(_ string, header logfile.Header, read logfile.Reader) (logfile.Log, error) {
						_ = n.WaitSignal(n.Context(c.reading), nil)
						return r.disks[n].Open(header, read)
					})
					r.must(err)
					r.stores[n] = s
				})
				r.untilEqual(time.Minute)
			})
		})
	}
}

func TestNobodyWaitsForAFileThatCannotBeRead(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, func(int) (Config, bool) { return Config{}, false })
	if _, err := openInMemory(r.node(0), Config{File: "state.db"}, &logfile.Memory{Bytes: []byte("this is no file of cluster state")}); !errors.Is(err, ErrDamaged) {
		t.Fatalf("Open gives %v", err)
	}
	r.reopen(r.node(1))
	r.untilEqual(time.Minute)
}

func TestNewMemberWaitsForAStoreThatCloses(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, func(i int) (Config, bool) { return Config{}, i == 0 })
	r.forbidEmptyStores()
	r.Cut(r.node(0), r.node(1))
	r.reopen(r.node(1))
	r.must(r.Run(time.Second))
	r.At(r.Now()+5*time.Second, r.Heal)
	_, err := r.do(0, time.Minute, closeStore)
	r.must(err)
	r.untilEqual(time.Second)
}

func TestIsolatedMemberIsNotLoadedByItself(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, func(i int) (Config, bool) { return Config{}, i != 2 })
	r.forbidEmptyStores()
	r.node(2).CutOff(2 * time.Minute)
	r.reopen(r.node(2))
	r.untilEqual(3 * time.Minute)
}

func TestWaitForAllNeedsACurrentView(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 6, func(t *testing.T, seed uint64) {
		r := newRig(t, sim.Options{Nodes: 3 + int(seed%6), Seed: seed}, nil)
		r.Split(r.Nodes()[:len(r.Nodes())/3])
		r.write(0, setOp(1, 1))
		for range 2 { // the first one begins while the view is current
			if _, err := r.do(0, time.Minute, waitFor(All)); !errors.Is(err, ErrUnconfirmed) {
				t.Fatalf("Wait gives %v", err)
			}
		}
		if s := r.store(0); r.node(0).View().Freshness != hearsay.FreshnessStale || !s.IsLoaded() || !hasKey(s, 1) {
			t.Error("the view is not stale, or the store has stopped answering")
		}
		r.At(r.Now()+time.Second, r.Heal)
		_, err := r.do(0, 2*time.Minute, waitFor(All))
		r.must(err)
		for n, s := range r.stores {
			if !hasKey(s, 1) {
				t.Errorf("%v lacks the confirmed write", n)
			}
		}
	})
}

func TestStoreWithAnOldFileIsLoadedWithThatOfItsNeighbour(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, withFiles)
	for i := range 2 {
		r.fill(i, 1+99*i, 10_000)
		_, err := r.do(i, time.Minute, closeStore)
		r.must(err)
		r.must(r.Run(time.Second))
	}
	for _, n := range r.Nodes() {
		s, err := openInMemory(n, Config{File: "state.db"}, r.disks[n])
		r.must(err)
		r.stores[n] = s
	}
	if r.must(r.Until(r.store(0).IsLoaded, time.Minute)); r.store(0).snapshot().Len() != 100 {
		t.Errorf("the member is loaded with %d entries", r.store(0).snapshot().Len())
	}
}

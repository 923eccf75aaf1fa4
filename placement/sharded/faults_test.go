package sharded

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

type fault = func(*sim.Node, time.Duration)

// faults causes faults of the members under a load, and tells the load what they can lose.
type faults struct {
	*load
	// endsAt is the end of all faults that have begun.
	endsAt time.Duration
	// stopping is the node of the last planned restart, and stopped its service at that time.
	stopping *sim.Node
	stopped  *Service
	// wasAlone has the services that held shards while no other member could take a copy.
	wasAlone map[*Service]bool
}

func startFaults(t *testing.T, seed uint64, copies int, maxGap time.Duration, configure func(*Config)) *faults {
	c := simulate(t, setup{seed: seed, nodes: 5, copies: copies, link: wideLink, configure: configure})
	f := &faults{load: c.load(10, maxGap), wasAlone: map[*Service]bool{}}
	c.Always("lone holders are noted", func() error {
		for _, s := range c.services {
			if copies > 1 && len(s.shards.Table().OwnersOf(0)) == 1 && s.shards.HoldsShard(0) {
				f.wasAlone[s] = true
			}
		}
		return nil
	})
	return f
}

// isOver reports whether the cluster has recovered from all faults.
func (f *faults) isOver() bool { return f.Now() > f.endsAt && !f.isRestarting() && f.isCalm() }

func (f *faults) isRestarting() bool {
	return f.stopping != nil && (f.services[f.stopping.ID()] == f.stopped || !f.stopping.Joined())
}

// ofMember makes a fault spare the client. Two copies hide it, unless it meets another fault.
func (f *faults) ofMember(begin fault) fault {
	return func(n *sim.Node, d time.Duration) {
		if n == f.client {
			return
		}
		if f.isForgetful = false; f.copies == 1 || !f.isOver() {
			f.forget()
		}
		f.endsAt = max(f.endsAt, f.Now()+d)
		begin(n, d)
	}
}

// split can take both copies away.
func (f *faults) split(n *sim.Node, d time.Duration) {
	f.forget()
	n.SplitOff(d)
}

// restart is a planned restart. As in a rolling restart, the next member stops when the last one is back.
func (f *faults) restart(n *sim.Node, d time.Duration) {
	s := f.services[n.ID()]
	if !n.Running() || f.isRestarting() {
		return
	}
	f.stopping, f.stopped = n, s
	generation := n.Generation()
	n.Go(func() {
		if err := n.Drain(n.Context(10 * time.Minute)); err == nil {
			_ = n.LeaveAndWait(context.Background())
			f.At(f.Now()+min(d, 10*time.Second), n.Start)
		} else if n.Generation() == generation {
			_ = n.SetHealth(hearsay.HealthHealthy)
		}
	})
}

func hasSession(f *follower) bool { return f.session != 0 }

// crash crashes a node. The data of which it has the only copy is lost.
func (f *faults) crash(n *sim.Node, d time.Duration) {
	if s := f.services[n.ID()]; n.Running() {
		for _, sh := range s.all {
			for e := range sh.All() { // also the deleted ones
				key := e.Key
				if key[0] == 'k' && (f.copies == 1 || f.wasAlone[s] && (sh.tenure == nil || !slices.ContainsFunc(sh.tenure.followers, hasSession))) {
					f.writes.Lose(key)
				}
			}
		}
	}
	n.CrashFor(d)
}

func TestFaultsLoseOnlyCrashedData(t *testing.T) {
	testenv.Slow(t)
	forCopies(t, 1, overlappingFaults)
}

func TestFaultsLoseOnlyCrashedDataWithManySeeds(t *testing.T) {
	testenv.Long(t)
	forCopies(t, *seeds, overlappingFaults)
}

// With one copy, the members crash at any time. With two, one of them crashes once. Only a cache goes on after such a loss.
func overlappingFaults(t *testing.T, seed uint64, copies int) {
	f := startFaults(t, seed, copies, 10*time.Second, asCache)
	all := []fault{(*sim.Node).Pause, (*sim.Node).Sleep, (*sim.Node).CutOff, (*sim.Node).CutOffOneWay, f.split, f.restart}
	if copies == 1 {
		all = append(all, f.crash)
	} else {
		f.At(f.Now()+draw.Below(f.Rand(), *disturbed), func() { f.ofMember(f.crash)(f.Nodes()[f.Rand().IntN(5)], 10*time.Second) })
	}
	for i := range all {
		all[i] = f.ofMember(all[i])
	}
	f.Disturb(*disturbed, all...)
	f.run(*disturbed)
	f.settle()
}

func TestSingleFaultsLoseNothingWithTwoCopies(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 1, singleFaults)
}

func TestSingleFaultsLoseNothingWithManySeeds(t *testing.T) {
	testenv.Long(t)
	sim.Seeds(t, *seeds, singleFaults)
}

// Each fault begins when the cluster has recovered from the last one. So no read may ever miss a confirmed change.
func singleFaults(t *testing.T, seed uint64) {
	f := startFaults(t, seed, 2, time.Second, nil)
	all := []fault{(*sim.Node).Pause, (*sim.Node).Sleep, (*sim.Node).CutOff, (*sim.Node).CutOffOneWay, f.restart, f.crash}
	for end := f.Now() + *disturbed; f.Now() < end; {
		f.run(draw.Below(f.Rand(), time.Second))
		if f.isOver() {
			f.ofMember(draw.One(f.Rand(), all...))(f.Nodes()[f.Rand().IntN(5)], draw.Below(f.Rand(), 15*time.Second))
		}
	}
	f.settle()
	if f.forgotten > 0 || len(f.appended[0]) == 0 {
		t.Errorf("%d faults have met another one, and %d appends were confirmed", f.forgotten, len(f.appended[0]))
	}
}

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
	// lost has the shards whose only in-sync replica has crashed.
	lost map[int]bool
}

func startFaults(t *testing.T, seed uint64, copies int, maxGap time.Duration) *faults {
	c := simulate(t, setup{seed: seed, nodes: 5, copies: copies, link: wideLink})
	return &faults{load: c.load(10, maxGap), lost: map[int]bool{}}
}

// isOver reports whether the cluster has recovered from all faults.
func (f *faults) isOver() bool { return f.Now() > f.endsAt && !f.isRestarting() && f.isCalm() }

func (f *faults) isRestarting() bool {
	return f.stopping != nil && (f.services[f.stopping.ID()] == f.stopped || !f.stopping.Joined())
}

// ofMember makes a fault spare the client.
func (f *faults) ofMember(begin fault) fault {
	return func(n *sim.Node, d time.Duration) {
		if n == f.client {
			return
		}
		f.endsAt = max(f.endsAt, f.Now()+d)
		begin(n, d)
	}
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

// crash crashes a node. The shards of which it has the only in-sync replica are lost.
func (f *faults) crash(n *sim.Node, d time.Duration) {
	s := f.services[n.ID()]
	for _, sh := range s.all {
		isInSync := func(other *sim.Node) bool {
			return other != n && other != f.client && other.Running() && !f.services[other.ID()].all[sh.number].epoch.isBefore(sh.epoch)
		}
		if n.Running() && sh.epoch != (epoch{}) && !slices.ContainsFunc(f.Nodes(), isInSync) {
			f.lost[sh.number] = true
			f.lose(func(key string) bool { return s.shardOf(key) == sh })
		}
	}
	n.CrashFor(d)
}

// acceptLosses lets the shards that wait go on without their data, once all members are back.
func (f *faults) acceptLosses() {
	// A drain can still be waiting, because a shard that goes on without its data continues from a stale replica, maybe of that member.
	f.awaitLong(f.isUnited)
	f.run(defaultTimeout) // the leaseholders find the replicas that have returned
	f.awaitLong(func() bool {
		for _, n := range f.Nodes() {
			if n != f.client {
				_, _ = f.services[n.ID()].acceptLoss(context.Background()) // it fails while the member sees too few others
			}
		}
		return !f.isRestarting() && f.isSettled()
	})
	for _, shard := range f.begun {
		if !f.lost[shard] {
			f.t.Errorf("shard %d has begun without its data, although an in-sync replica has outlasted the faults", shard)
		}
	}
}

func TestFaultsLoseOnlyCrashedData(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	forCopies(t, 1, overlappingFaults)
}

func TestFaultsLoseOnlyCrashedDataWithManySeeds(t *testing.T) {
	testenv.Long(t)
	forCopies(t, *seeds, overlappingFaults)
}

// With one copy, the members crash at any time. With two, one of them crashes once. Pauses and partitions alone lose nothing.
func overlappingFaults(t *testing.T, seed uint64, copies int) {
	f := startFaults(t, seed, copies, 10*time.Second)
	all := []fault{(*sim.Node).Pause, (*sim.Node).Sleep, (*sim.Node).CutOff, (*sim.Node).CutOffOneWay, (*sim.Node).SplitOff, f.restart}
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
	f.acceptLosses()
	f.settle()
}

func TestSingleFaultsLoseNothingWithTwoCopies(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	sim.Seeds(t, 1, singleFaults)
}

func TestSingleFaultsLoseNothingWithManySeeds(t *testing.T) {
	testenv.Long(t)
	sim.Seeds(t, *seeds, singleFaults)
}

// Each fault begins when the cluster has recovered from the last one. So no read may ever miss a confirmed change.
func singleFaults(t *testing.T, seed uint64) {
	f := startFaults(t, seed, 2, time.Second)
	all := []fault{(*sim.Node).Pause, (*sim.Node).Sleep, (*sim.Node).CutOff, (*sim.Node).CutOffOneWay, f.restart, (*sim.Node).CrashFor}
	for end := f.Now() + *disturbed; f.Now() < end; {
		f.run(draw.Below(f.Rand(), time.Second))
		if f.isOver() {
			f.ofMember(draw.One(f.Rand(), all...))(f.Nodes()[f.Rand().IntN(5)], draw.Below(f.Rand(), 15*time.Second))
		}
	}
	f.settle()
	if len(f.appended[0]) == 0 {
		t.Error("no append was confirmed")
	}
}

package snippets_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

func runBilling(ctx context.Context, node hearsay.AnyNode, db *database) error {
	group, err := quorum.Start(node, quorum.Config{Expect: 3})
	if err != nil {
		return err
	}
	return group.Lead(ctx, "billing", func(ctx context.Context, token uint64) error {
		return billPeriodically(ctx, node, db, token) // on one member, until ctx ends
	})
}

func billPeriodically(ctx context.Context, node hearsay.AnyNode, db *database, token uint64) error {
	for ctx.Err() == nil {
		last, err := db.LastRun(ctx)
		if now := node.Now(); err == nil && now.Sub(last) >= interval {
			err = db.Bill(ctx, now, token) // stores now as the last run, in the same transaction
		}
		if err != nil {
			node.Logger().Warn("billing failed, and will be retried", "error", err)
		}
		pause, cancel := node.WithTimeout(ctx, 10*time.Second)
		_ = node.WaitSignal(pause, nil) // sleeps, on a real or simulated node
		cancel()
	}
	return nil
}

const (
	interval = time.Minute
	// maxDelay is the job's pause, and the time in which a quorum grants all locks again.
	maxDelay = 10*time.Second + 15*time.Second
)

// billing is a simulated cluster of the guide's program, with the contents of its database.
type billing struct {
	*sim.Cluster
	t    *testing.T
	runs []billingRun
	// failures is the number of runs that the database will reject.
	failures int
	// leader is the context of the latest query.
	leader context.Context
}

type billingRun struct {
	node  *sim.Node
	at    time.Time
	token uint64
}

// database is the connection of one process. It works on both sides of a partition, and checks no token.
type database struct {
	*billing
	node *sim.Node
}

func (db *database) LastRun(ctx context.Context) (time.Time, error) {
	if db.leader != nil && db.leader != ctx && db.leader.Err() == nil {
		db.t.Errorf("%v: %s is a second leader", db.Now(), db.node)
	}
	db.leader = ctx
	return db.last().at, nil
}

func (db *database) Bill(_ context.Context, now time.Time, token uint64) error {
	if db.failures > 0 {
		db.failures--
		return errors.New("the database is down")
	}
	db.runs = append(db.runs, billingRun{db.node, now, token})
	return nil
}

// startBilling returns after the first run.
func startBilling(t *testing.T, seed uint64) *billing {
	b := &billing{t: t}
	var err error
	b.Cluster, err = sim.New(sim.Options{Nodes: 3, Seed: seed, Config: withDataDir, Main: b.main})
	b.check(err)
	t.Cleanup(b.Close)
	b.check(b.Until(func() bool { return len(b.runs) == 1 }, maxDelay))
	return b
}

func withDataDir(int) hearsay.Config { return hearsay.Config{DataDir: "data"} }

func (b *billing) main(n *sim.Node) error {
	n.Go(func() {
		err := runBilling(context.Background(), n, &database{b, n})
		if err != nil && !errors.Is(err, quorum.ErrDraining) && !errors.Is(err, hearsay.ErrClosed) {
			b.t.Errorf("%s: %v", n, err)
		}
	})
	return nil
}

func (b *billing) check(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *billing) last() billingRun {
	if len(b.runs) == 0 {
		return billingRun{}
	}
	return b.runs[len(b.runs)-1]
}

// across returns the runs before and after an event. The second must be on time.
func (b *billing) across(event func()) (before, after billingRun) {
	b.t.Helper()
	before, count := b.last(), len(b.runs)
	event()
	b.check(b.Until(func() bool { return len(b.runs) > count }, interval+maxDelay))
	after = b.runs[count]
	if gap := after.at.Sub(before.at); gap < interval || gap > interval+maxDelay {
		b.t.Fatalf("run %d follows after %v, want %v", count+1, gap, interval)
	}
	return before, after
}

// wantNewTerm requires that the run after an event has a higher token.
func (b *billing) wantNewTerm(event func()) {
	b.t.Helper()
	if before, after := b.across(event); after.token <= before.token {
		b.t.Fatalf("%s has the token %d, after %s had %d", after.node, after.token, before.node, before.token)
	}
}

func (b *billing) stop(n *sim.Node) {
	n.Go(func() {
		if err := n.Drain(n.Context(time.Minute)); err != nil {
			b.t.Error(err)
		}
		n.Leave()
	})
	b.check(b.Until(func() bool { return !n.Running() }, time.Minute))
}

func (b *billing) restartEach() {
	for _, n := range b.Nodes() {
		b.stop(n)
		n.Start()
		b.check(b.Until(n.Joined, time.Minute))
	}
}

// replaceEach gives each process a successor with another ID and an empty disk.
func (b *billing) replaceEach() {
	for _, n := range slices.Clone(b.Nodes()) {
		if n.Running() {
			b.check(b.Until(b.Add(fmt.Sprint("new-", n.ID())).Joined, time.Minute))
			b.check(b.Run(5 * time.Second))
			b.stop(n)
		}
	}
}

// No process lives as long as the interval.
func TestSimulatedJobRunsWithADeploymentBetweenRuns(t *testing.T) {
	sim.Seeds(t, 1, func(t *testing.T, seed uint64) {
		b := startBilling(t, seed)
		for range 7 {
			b.wantNewTerm(func() {
				b.restartEach()
				b.check(b.Run(interval / 2))
				b.restartEach()
			})
		}
		b.wantNewTerm(b.replaceEach)
	})
}

func TestSimulatedJobRunsThroughRestartsAndAPartition(t *testing.T) {
	sim.Seeds(t, 1, func(t *testing.T, seed uint64) {
		b := startBilling(t, seed)
		b.wantNewTerm(func() { b.last().node.CrashFor(time.Second) })
		b.wantNewTerm(func() { b.last().node.Pause(interval / 2) })
		b.wantNewTerm(func() { b.Split([]*sim.Node{b.last().node}) })
		b.across(b.Heal)
		b.wantNewTerm(func() { // two hosts return from a power cut
			b.Node("n0").Crash()
			b.Node("n1").CrashFor(interval / 2)
			b.Node("n2").CrashFor(interval / 2)
		})
	})
}

func TestSimulatedJobKeepsItsLeaderThroughJoinsAndAFailedRun(t *testing.T) {
	sim.Seeds(t, 1, func(t *testing.T, seed uint64) {
		b := startBilling(t, seed)
		before, after := b.across(func() {
			b.failures = 1
			for _, id := range []string{"a", "b", "c"} {
				b.Add(id)
			}
		})
		if after.node != before.node || after.token != before.token {
			t.Errorf("%+v follows %+v", after, before)
		}
	})
}

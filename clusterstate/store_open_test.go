package clusterstate

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestOpenRefusesWhatCannotWork(t *testing.T) {
	options := sim.Options{Nodes: 4, Seed: testenv.Seed(1), SeedNodes: 1, Config: func(i int) hearsay.Config { return hearsay.Config{Observer: i == 3} }}
	c, err := sim.New(options)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Run(time.Second); err != nil {
		t.Fatal(err)
	}
	nodes := c.Nodes()
	nodes[2].Crash()
	if _, err := Open(nodes[0], Config{}); err != nil {
		t.Fatal(err)
	}
	for i, want := range map[int]error{0: hearsay.ErrOpen, 2: hearsay.ErrClosed, 3: hearsay.ErrObserver} {
		if _, err := Open(nodes[i], Config{}); !errors.Is(err, want) {
			t.Errorf("node %d: the error is %v, want %v", i, err, want)
		}
	}
	for _, memory := range []int{-1, 256} {
		if _, err := Open(nodes[1], Config{Memory: memory}); err == nil || !strings.Contains(err.Error(), "at least 65536") {
			t.Errorf("memory of %d: %v", memory, err)
		}
	}
}

func TestClosedStoreReadsAndAnotherCanFollow(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, nil)
	r.write(0, setOp(1, 1))
	for range 2 {
		_, err := r.do(0, time.Second, closeStore)
		r.must(err)
	}
	_, waitErr := r.do(0, time.Second, waitFor(1))
	if err := writeOps(r.store(0), setOp(2, 1)); !errors.Is(err, hearsay.ErrClosed) || !errors.Is(waitErr, hearsay.ErrClosed) || !hasKey(r.store(0), 1) {
		t.Errorf("a write gives %v, and Wait %v", err, waitErr)
	}
	next, err := Open(r.node(0), Config{})
	r.must(err)
	r.stores[r.node(0)] = next
	if r.untilEqual(time.Second); !hasKey(next, 1) {
		t.Error("the second store lacks the entry")
	}
}

func TestWritesFailUntilALoadedMemberHasSentAll(t *testing.T) {
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		r := newRig(t, sim.Options{Nodes: 3, Seed: seed}, func(i int) (Config, bool) { return Config{}, i != 1 })
		r.write(0, setOp(1, 1))
		r.untilEqual(time.Second)
		r.Cut(r.node(0), r.node(2)) // node 1 keeps both in the cluster
		r.node(2).Restart()
		_, err := r.do(2, 40*time.Second, func(ctx context.Context, s *Store) error { return s.WaitLoaded(ctx) })
		if !errors.Is(err, ErrNotLoaded) || !errors.Is(err, context.DeadlineExceeded) || !errors.Is(writeOps(r.store(2), setOp(2, 1)), ErrNotLoaded) {
			t.Fatalf("WaitLoaded gives %v", err)
		}
		if r.finding(2, "clusterstate-not-loaded") == "" || !strings.Contains(r.finding(0, "clusterstate-differs"), "that of n2") {
			t.Error("a finding is missing")
		}
		r.Heal()
		r.untilEqual(10 * time.Second)
		r.must(r.Run(2 * time.Second))
		if !hasKey(r.store(2), 1) || r.finding(2, "clusterstate-not-loaded")+r.finding(0, "clusterstate-differs") != "" {
			t.Error("after the repair, the entry is missing or a finding stays")
		}
	})
}

// Every second node takes no part.
func TestRollingRestartWithoutFilesKeepsTheState(t *testing.T) {
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		r := newRig(t, sim.Options{Nodes: 4 + 4*int(seed%3), Seed: seed}, func(i int) (Config, bool) { return Config{}, i%2 == 0 })
		r.fill(0, 300, 100)
		r.untilEqual(time.Second)
		for i := 0; i < len(r.Nodes()); i += 2 {
			r.node(i).Restart()
			r.must(r.Until(r.store(i).IsLoaded, time.Minute))
			if got := r.store(i).snapshot().Len(); got != 300 {
				t.Fatalf("node %d is loaded with %d entries", i, got)
			}
		}
	})
}

func TestRunsWithOneSeedAreEqual(t *testing.T) {
	testenv.Slow(t)
	run := func() string {
		r := newRig(t, sim.Options{Nodes: 8, Seed: testenv.Seed(1)}, withFiles)
		r.Disturb(time.Minute, (*sim.Node).CrashFor, (*sim.Node).SplitOff)
		for i := range 200 {
			_ = writeOps(r.store(i%8), setOp(i%17, 10*i), addOp(1)) // it fails on a node that is down
			r.must(r.Run(300 * time.Millisecond))
		}
		_, bytes := r.Sent()
		return r.Hash() + time.Duration(bytes).String()
	}
	if first, second := run(), run(); first != second {
		t.Errorf("the runs end with %s and %s", first, second)
	}
}

func TestMemberWithoutAFileIsLoadedWithThatOfItsNeighbour(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 5, func(t *testing.T, seed uint64) {
		r := newRig(t, sim.Options{Nodes: 2, Seed: seed}, func(i int) (Config, bool) { return Config{File: []string{"state.db", ""}[i]}, true })
		r.fill(0, 300, 10_000)
		r.must(r.Run(2 * time.Second))
		r.node(0).Restart()
		r.node(1).Restart()
		if r.must(r.Until(r.store(1).IsLoaded, time.Minute)); r.store(1).snapshot().Len() != 300 {
			t.Errorf("the member is loaded with %d entries", r.store(1).snapshot().Len())
		}
	})
}

func TestMemberWithTooLittleMemorySaysWhyItIsNotLoaded(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, func(i int) (Config, bool) { return Config{Memory: minMemory << (4 - 4*i)}, true })
	r.fill(0, 10, 20_000)
	r.node(1).Restart()
	if _, err := r.do(1, 10*time.Second, func(ctx context.Context, s *Store) error { return s.WaitLoaded(ctx) }); !errors.Is(err, ErrNotLoaded) ||
		!strings.Contains(err.Error(), "does not fit the 65536 bytes") {
		t.Errorf("WaitLoaded gives %v", err)
	}
}

func TestWrappedNodeTakesWriterIDsFromTheSeed(t *testing.T) {
	writer := func() uint64 {
		r := newRig(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)}, func(int) (Config, bool) { return Config{}, false })
		s, err := Open(struct{ hearsay.AnyNode }{r.node(0)}, Config{})
		r.must(err)
		return s.ledger.ID()
	}
	if first, second := writer(), writer(); first != second {
		t.Errorf("the runs have the writers %x and %x", first, second)
	}
}

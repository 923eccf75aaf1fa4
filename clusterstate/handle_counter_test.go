package clusterstate

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

var resetOp = ledger.Op{Kind: ledger.Remove, Field: sumField}

func TestRemovingABusyCounterResetsIt(t *testing.T) {
	testenv.Slow(t)
	const old = 1_000_000
	r := newRig(t, sim.Options{Nodes: 5, Seed: testenv.Seed(1), Link: sim.Link{Latency: 2 * time.Millisecond}}, nil)
	for try := range 100 {
		for i := range 5 {
			r.write(i, addOp(old))
		}
		r.untilEqual(time.Second)
		want := sumOf(r.store(0))
		for step := range 4 {
			for i := range 5 {
				r.write(i, addOp(1))
			}
			if want += 5; step == 1 {
				want -= sumOf(r.store(try % 5))
				r.write(try%5, resetOp)
			}
			r.must(r.Run(10 * time.Millisecond))
		}
		if r.untilEqual(time.Second); sumOf(r.store(0)) != want || want >= old || r.store(0).snapshot().Resets() > 0 {
			t.Fatalf("try %d: the sum is %d, want %d; %d resets are left", try, sumOf(r.store(0)), want, r.store(0).snapshot().Resets())
		}
	}
	r.write(0, resetOp)
	if r.untilEqual(time.Second); r.store(0).snapshot().Len() != 0 {
		t.Errorf("an idle counter leaves %d entries", r.store(0).snapshot().Len())
	}
}

func TestResetHoldsThroughALongSplitAndThenLeavesNothing(t *testing.T) {
	testenv.Slow(t)
	r := newRig(t, sim.Options{Nodes: 4, Seed: testenv.Seed(1)}, nil)
	for i := range 4 {
		r.write(i, addOp(1000))
	}
	r.untilEqual(time.Second)
	const split = 3 * stableSeconds * time.Second
	r.node(0).CutOff(split)
	r.write(0, resetOp)
	r.write(1, addOp(1))
	r.write(2, addOp(2))
	_, err := r.do(1, time.Minute, closeStore) // to an heir
	r.must(errors.Join(err, r.Run(time.Second)))
	r.node(2).Restart() // nobody takes its reset
	r.must(r.Run(split))
	if r.untilEqual(10 * time.Minute); sumOf(r.store(0)) != 3 {
		t.Errorf("the sum is %d, want 3", sumOf(r.store(0)))
	}
	r.write(3, resetOp)
	if r.must(r.Run(split)); r.store(0).snapshot().Len() != 0 {
		t.Errorf("%d entries are left", r.store(0).snapshot().Len())
	}
}

func TestRemovingCountersOfAnEarlierProcessMakesRoom(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)}, func(int) (Config, bool) { return Config{File: "state.db", Memory: minMemory}, true })
	keys := 0
	for writeOps(r.store(0), ledger.Op{Kind: ledger.Add, Field: sumField, Key: fmt.Sprint(keys)}) == nil {
		keys++
	}
	r.rest()
	r.node(0).Restart()
	r.rest()
	if err := writeOps(r.store(0), setOp(1, 50_000)); !errors.Is(err, ErrFull) {
		t.Fatalf("a write gives %v", err)
	}
	for key := range keys {
		r.write(0, ledger.Op{Kind: ledger.Remove, Field: sumField, Key: fmt.Sprint(key)})
	}
	r.write(0, setOp(1, 50_000))
}

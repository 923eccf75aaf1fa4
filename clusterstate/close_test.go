package clusterstate

import (
	"errors"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestCleanRestartsLeaveNoPartsAndLoseNoWrite(t *testing.T) {
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		r := newRig(t, sim.Options{Nodes: 3, Seed: seed}, nil)
		for round := range 12 {
			i := round % 3
			r.write(i, addOp(5), setOp(round, 3000))
			_, err := r.do(i, 10*time.Second, closeStore)
			r.must(err)
			r.node(i).Restart()
			r.untilEqual(time.Minute)
		}
		if s := r.store(0); sumOf(s) != 60 || s.snapshot().Len() > 12+2 {
			t.Errorf("the sum is %d, and there are %d entries", sumOf(s), s.snapshot().Len())
		}
	})
}

// Members close within milliseconds of each other, so an heir can be closing, too.
func TestStoresThatCloseTogetherCountOnce(t *testing.T) {
	sim.Seeds(t, 20, func(t *testing.T, seed uint64) {
		r := newRig(t, sim.Options{Nodes: 5, Seed: seed}, withFiles)
		closed := 0
		for i, n := range r.Nodes() {
			r.write(i, addOp(1))
			r.At(r.Now()+time.Duration(r.Rand().Int64N(int64(40*time.Millisecond))), func() {
				n.Go(func() {
					r.must(r.store(i).Close(n.Context(time.Second)))
					closed++
				})
			})
		}
		r.must(r.Until(func() bool { return closed == 5 }, 2*time.Second))
		for _, n := range r.Nodes() {
			n.Restart()
		}
		r.must(r.Until(func() bool { return r.Agreed() }, time.Minute))
		if r.untilEqual(time.Minute); sumOf(r.store(0)) != 5 {
			t.Errorf("the sum is %d", sumOf(r.store(0)))
		}
	})
}

func TestCloseReportsThatNobodyHasTheLastWrites(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, withFiles)
	r.write(0, setOp(1, 1))
	r.untilEqual(time.Second)
	r.node(1).Crash()
	r.write(0, setOp(2, 1))
	if _, err := r.do(0, time.Second, closeStore); !errors.Is(err, ErrUnconfirmed) || r.filesWith(2) != 1 {
		t.Errorf("Close gives %v, and %d files have the write", err, r.filesWith(2))
	}
}

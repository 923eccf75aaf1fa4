package clusterstate

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// delayReturn gives n0 outages, after which it delays its return until the end of the test.
func (r *rig) delayReturn() {
	for range 3 {
		r.must(r.Until(func() bool { return r.Agreed() && r.node(1).View().Len() == len(r.Nodes()) }, 10*time.Minute))
		r.node(0).CutOff(15 * time.Second)
		r.must(r.Run(25 * time.Second))
	}
	r.Always("n0 delays its return", func() error {
		if m, _ := r.node(1).View().Get(r.node(0).ID()); m.Status != hearsay.StatusDead {
			return errors.New("it is back")
		}
		return nil
	})
}

func TestMemberThatDelaysItsReturnTakesPart(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 4, func(t *testing.T, seed uint64) {
		opensLate := seed%2 == 0
		r := newRig(t, sim.Options{Nodes: 3 + int(seed%4)*2, Seed: seed}, func(i int) (Config, bool) { return Config{}, i > 0 || !opensLate })
		r.delayReturn()
		if opensLate {
			r.reopen(r.node(0))
		}
		r.node(2).Restart() // it has never seen n0 as live
		r.must(r.Run(10 * time.Second))
		for writer := range 3 {
			r.write(writer, setOp(writer, 3000))
			_, err := r.do(writer, 5*time.Second, waitFor(All))
			r.must(err)
			if !areStoresEqual(r.stores) {
				t.Fatalf("a member lacks the confirmed write of n%d", writer)
			}
			answers, err := clockMethod.CallAll(context.Background(), r.node(writer), nil)
			if err != nil || len(answers) != len(r.Nodes()) || answers[0].Member != "n0" {
				t.Errorf("CallAll of n%d gives %v, %v", writer, answers, err)
			}
		}
		r.Cut(r.node(1), r.node(0))
		if _, err := r.do(1, time.Second, waitFor(All)); !errors.Is(err, ErrUnconfirmed) {
			t.Errorf("without an answer of n0, Wait gives %v", err)
		}
	})
}

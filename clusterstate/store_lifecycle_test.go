package clusterstate

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestLeaveWaitsForAMemberThatHasOnlyJoined(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)}, func(index int) (Config, bool) { return Config{}, index == 0 })
	r.write(0, setOp(1, 1))
	old, next := r.node(0), r.Add("next")
	r.must(r.Until(next.Joined, time.Minute))
	var leaveErr error
	old.Go(func() { leaveErr = old.LeaveAndWait(old.Context(25 * time.Second)) })
	r.must(r.Run(10 * time.Second))
	store, err := Open(next, Config{})
	r.must(err)
	r.must(r.Run(10 * time.Second))
	if old.Running() || leaveErr != nil || !hasKey(store, 1) {
		t.Errorf("the old member runs: %v; Leave returns %v; the next one has the key: %v", old.Running(), leaveErr, hasKey(store, 1))
	}
}

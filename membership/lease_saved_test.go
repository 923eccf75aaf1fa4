package membership

import (
	"net/netip"
	"slices"
	"testing"
	"time"
)

// restarts is a cluster whose members keep what a state file keeps. Forgetful ones keep only addresses, of all
// members, as under a driver that does not call RememberRun.
type restarts struct {
	*cluster
	isForgetful []bool
	latest      []*testNode
}

func (r *restarts) start(i int) {
	cfg := r.config(i)
	last, others := Run{}, []netip.AddrPort(nil)
	if n := r.latest[i]; n != nil {
		cfg.Seed[0]++
		cfg.MinCounter = n.Generation().Counter()
		if n.Run() != nil {
			last = *n.Run()
		}
		for other := range r.latest {
			if other != i {
				others = append(others, addressOf(other))
			}
		}
	}
	coordinator, err := New(cfg)
	if err != nil {
		r.t.Fatal(err)
	}
	if coordinator.WatchContact(); !r.isForgetful[i] {
		coordinator.RememberRun(r.now, last)
	}
	if len(others) > 0 {
		coordinator.Rejoin(r.now, others)
	}
	r.latest[i] = r.begin(cfg, coordinator, addressOf(0), addressOf(1), addressOf(2), addressOf(3), addressOf(4))
}

// A forgetful member that has left has a majority with any two others, also with those that wait. So nobody stops
// counting at once while there is one.
func TestRestartsIntoSplitsWithForgetfulMembers(t *testing.T) {
	const size = 5
	for _, forgetful := range []int{0b00000, 0b00001, 0b00100, 0b10000, 0b00011, 0b11111} { // the lowest bit leaves first
		for side := 1; side < 1<<(size-1); side++ {
			r := &restarts{cluster: newCluster(t, uint64(forgetful<<size+side)), latest: make([]*testNode, size)}
			for i := range size {
				r.isForgetful = append(r.isForgetful, forgetful>>i&1 == 1)
			}
			for i := range size {
				r.start(i)
			}
			r.run(10*time.Second, nil)
			for _, n := range r.latest {
				if err := n.Leave(r.now); err != nil {
					t.Fatal(err)
				}
				r.run(time.Second, nil)
			}
			isInside := func(at netip.AddrPort) bool {
				return side>>slices.IndexFunc(r.latest, func(n *testNode) bool { return n.at == at })&1 == 1
			}
			r.cut = func(from, to netip.AddrPort) bool { return isInside(from) != isInside(to) }
			var sides [2][]*testNode
			for i := range size {
				r.start(i)
				sides[side>>i&1] = append(sides[side>>i&1], r.latest[i])
			}
			has := func(side []*testNode) bool {
				return slices.ContainsFunc(side, func(n *testNode) bool { return r.contact(n).Majority })
			}
			if r.run(20*time.Second, func() bool { return has(sides[0]) && has(sides[1]) }) {
				t.Errorf("with the forgetful members %05b, both sides of %05b have the majority", forgetful, side)
			}
			r.cut = nil
			r.within(healTime+2*catchUpPeriods*period, "all have the majority", func() bool { return len(r.withMajority()) == size })
		}
	}
}

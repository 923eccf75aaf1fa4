package sharded_test

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

var failoverRuns = flag.Int("failover-runs", 5, "number of runs for each row of TestFailoverTimes")

// failoverStages are the events that measureFailover times, all counted from the fault.
var failoverStages = []string{"old lease expired", "owner changed", "new lease acquired", "read served"}

// The log of this test is the source of the failover times in docs/benchmarks/data.md.
func TestFailoverTimes(t *testing.T) {
	testenv.Long(t)
	crash := func(_ *cartShop, leaseholder, _ *sim.Node) { leaseholder.Crash() }
	for _, row := range []struct {
		name    string
		members int
		fault   func(s *cartShop, leaseholder, replica *sim.Node)
	}{
		{"crash of 1 in 3", 3, crash},
		{"crash of 1 in 5", 5, crash},
		{"pause of 1 in 5", 5, func(_ *cartShop, leaseholder, _ *sim.Node) { leaseholder.Pause(time.Hour) }},
		{"partition of 1 in 5", 5, func(s *cartShop, leaseholder, _ *sim.Node) { s.Split([]*sim.Node{leaseholder}) }},
		{"partition of 2 in 5", 5, func(s *cartShop, leaseholder, replica *sim.Node) {
			rest := slices.DeleteFunc(slices.Clone(s.Nodes()), func(n *sim.Node) bool { return n == leaseholder || n == replica })
			s.Split([]*sim.Node{leaseholder, rest[s.Rand().IntN(len(rest))]})
		}},
	} {
		times := make([][]float64, len(failoverStages))
		for run := range uint64(*failoverRuns) {
			t.Run(fmt.Sprint(row.name, "/", run+1), func(t *testing.T) {
				for stage, d := range measureFailover(startShop(t, row.members, testenv.Seed(run+1)), row.fault) {
					times[stage] = append(times[stage], d.Seconds())
				}
			})
		}
		for stage, all := range times {
			if slices.Sort(all); len(all) > 0 {
				t.Logf("%s: %s: min %.1f s, median %.1f s, p99 %.1f s, max %.1f s", row.name, failoverStages[stage],
					all[0], all[len(all)/2], all[(len(all)-1)*99/100], all[len(all)-1])
			}
		}
	}
}

// measureFailover injects a fault at a random point of the probe cycle, and returns the time of each failover stage.
func measureFailover(s *cartShop, fault func(s *cartShop, leaseholder, replica *sim.Node)) []time.Duration {
	old, replica := s.roles()
	s.must(s.add(replica, "tea"))
	s.must(s.Run(time.Duration(s.Rand().Int64N(int64(10 * time.Second)))))
	holds := func(n *sim.Node) bool {
		return n.Running() && !n.Paused() && s.services[n].Shards().Holds([]byte(customer))
	}
	start, cart := s.Now(), (*wire.StringValue)(nil)
	fault(s, old, replica)
	replica.Go(func() {
		for cart == nil && replica.Running() { // a slow failover outlasts the timeout of one call
			cart, _ = listItems.Call(context.Background(), s.services[replica], customer, &wire.Empty{})
		}
	})
	times := slices.Repeat([]time.Duration{-1}, len(failoverStages))
	for ; slices.Contains(times, -1); s.must(s.Run(10 * time.Millisecond)) {
		hasSuccessor := slices.ContainsFunc(s.Nodes(), func(n *sim.Node) bool { return n != old && holds(n) })
		if hasSuccessor && holds(old) {
			s.t.Fatal("two leaseholders")
		}
		if s.Now()-start > time.Minute {
			s.t.Fatalf("no failover within a minute: %q after %v", failoverStages, times)
		}
		hasNewOwner := s.services[replica].Shards().Owner([]byte(customer)) != old.ID()
		for stage, isReached := range []bool{!holds(old), hasNewOwner, hasSuccessor, cart != nil} {
			if isReached && times[stage] < 0 {
				times[stage] = s.Now() - start
			}
		}
	}
	if cart.Value != "tea\n" {
		s.t.Errorf("the cart has %q after the failover, want tea", cart.Value)
	}
	return times
}

package scenario

import (
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/fault"
)

// churns returns the scenario with steady restarts.
func churns() []Scenario {
	return []Scenario{{
		Name: "churn", Summary: "members leave and start again at a steady rate, a few crash, and one node waits for convergence",
		Nodes: 200, MinNodes: 8,
		Params: []Param{
			{Name: "rate", Default: 1.7, Min: 0.01, Max: 100.0, Help: "restarts in a second; 1.7 are 1 % of 10,000 members in a minute"},
			{Name: "writes", Default: 0, Min: 0, Max: 1000, Help: "writes of 100 bytes in a second, each by a random member"},
			{Name: "crashes", Default: 2, Min: 0, Help: "number of crashes in the first half; at most an eighth of the nodes crash"},
			{Name: "for", Default: 40 * time.Second, Min: 20 * time.Second, Help: "length of the restarts"},
		},
		Plan: churn,
	}}
}

const (
	// churnWindow is the traffic window of the restarts. It begins after churnWarmUp, with the wait for convergence.
	churnWindow = "churn"
	churnWarmUp = 5 * time.Second
	// A node starts again churnDowntime after its leave, and leaves again churnUptime later at the earliest.
	churnDowntime, churnUptime = 2 * time.Second, 5 * time.Second
	// churnSeeds is the number of seeds. They stay, as does the next node, which waits.
	churnSeeds = 3
)

func churn(p *Plan, a Args) {
	p.Options.Converged, p.Options.SeedNodes = true, churnSeeds
	rng, length := a.Rand(9), a.Duration("for")
	end := churnWarmUp + length
	var others []string
	for _, i := range rng.Perm(a.Nodes - churnSeeds - 1) {
		others = append(others, nodeID(churnSeeds+1+i, a.Nodes))
	}
	crashes := min(a.Int("crashes"), a.Nodes/8)
	for _, id := range others[:crashes] {
		p.at(churnWarmUp+time.Second+time.Duration(rng.Int64N(int64(length/2))), fault.Crash(id))
	}
	others = others[crashes:]

	// The nodes take turns. In a small cluster, that limits the rate.
	freeAt := make([]time.Duration, len(others))
	for at, turn := time.Second, 0; ; turn = (turn + 1) % len(others) {
		at = max(at+time.Duration(rng.ExpFloat64()/a.Float("rate")*float64(time.Second)), freeAt[turn])
		if at >= end {
			break
		}
		p.at(at, fault.Leave(others[turn]))
		p.at(at+churnDowntime, fault.Start(others[turn], fault.StartOptions{}))
		freeAt[turn] = at + churnDowntime + churnUptime
	}
	for i := range a.Int("writes") * int(end/time.Second) {
		p.at(time.Duration(i)*time.Second/time.Duration(a.Int("writes")), fault.WriteValue(nodeID(rng.IntN(a.Nodes), a.Nodes), 100))
	}
	waiter := nodeID(churnSeeds, a.Nodes)
	p.at(churnWarmUp, fault.Measure(churnWindow, length), fault.AwaitConverged(waiter))
	p.Length = end + 20*time.Second
	p.Expect = []Expectation{convergedBefore(end), detected(), noFalseDeaths(), equalState(), converged()}
}

// convergedBefore: each wait for convergence has ended before a time.
func convergedBefore(end time.Duration) Expectation {
	return Expectation{"convergence during the restarts", func(c *sim.Cluster) error {
		for _, n := range c.Nodes() {
			if wait, ok := n.ConvergenceWait(); n.MissesConverged() || ok && churnWarmUp+wait > end {
				return fmt.Errorf("%s has not reported convergence within %v", n.ID(), end-churnWarmUp)
			}
		}
		return nil
	}}
}

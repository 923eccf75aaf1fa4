package scenario

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/fault"
)

// crashes returns the scenarios with killed processes and with leaves.
func crashes() []Scenario {
	return []Scenario{
		{
			Name: "crash", Summary: "processes are killed one after the other",
			Nodes: 16, MinNodes: 2,
			Params: []Param{
				{Name: "times", Default: 5, Min: 1, Max: 10_000, Help: "number of crashes"},
				{Name: "gap", Default: 30 * time.Second, Min: time.Second, Help: "time between two crashes"},
				{Name: "return", Default: true, Help: "restart each process after 3/4 of the gap"},
			},
			Plan: crashOneByOne,
		},
		{
			Name: "mass-crash", Summary: "several processes are killed at once",
			Nodes: 32, MinNodes: 2,
			Params: []Param{
				{Name: "share", Default: 0.33, Min: 0.0, Max: 0.99, Help: "share of killed nodes"},
				{Name: "count", Default: 0, Min: 0, Help: "number of killed nodes; 0 means by share"},
				{Name: "topology", Default: time.Duration(0), Min: time.Duration(0), Help: "TopologyInterval of the nodes; 0 means the default"},
			},
			Plan: crashMany,
		},
		{
			Name: "leave-crash", Summary: "nodes leave and crash at the same time, one of them during its own leave",
			Nodes: 16, MinNodes: 6, Plan: leaveAndCrash,
		},
		{
			Name: "leave", Summary: "a quarter of the nodes leave at once, and no node shows a death",
			Nodes: 16, MinNodes: 4, Plan: leaves,
		},
	}
}

// crashOneByOne kills a random node after each gap, at a random instant of the probe
// interval.
func crashOneByOne(p *Plan, a Args) {
	gap := a.Duration("gap")
	at := p.start(a.Nodes)
	rng := a.Rand(1)
	order := rng.Perm(a.Nodes - 1)
	for i := range a.Int("times") {
		// The first node is the only seed and stays.
		victim := 1 + rng.IntN(a.Nodes-1)
		if !a.Bool("return") {
			victim = 1 + order[i%len(order)]
		}
		moment := at + time.Duration(rng.Int64N(int64(time.Second)))
		p.at(moment, fault.Crash(nodeID(victim, a.Nodes)))
		if a.Bool("return") {
			p.at(moment+gap*3/4, fault.Start(nodeID(victim, a.Nodes), fault.StartOptions{Persisted: true}))
		}
		at += gap
	}
	p.Length = at
	if !a.Bool("return") {
		p.Length += 20 * time.Second // for the detection of the last crash
	}
	p.Expect = []Expectation{detected(), noFalseDeaths(), converged()}
}

func crashMany(p *Plan, a Args) {
	victims := sim.Group{Name: "victims", Share: a.Float("share")}
	if count := a.Int("count"); count > 0 {
		victims = sim.Group{Name: "victims", Count: min(count, a.Nodes-1)}
	}
	p.Options.Groups = []sim.Group{victims}
	p.Options.TopologyInterval = a.Duration("topology")
	at := p.start(a.Nodes)
	p.at(at, fault.Crash("victims"))
	p.Length = at + 60*time.Second
	p.Expect = []Expectation{detected(), noFalseDeaths()}
	p.endQuiet(10 * time.Second)
}

func leaveAndCrash(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "leavers", Count: 2}, {Name: "interrupted", Count: 1}, {Name: "victims", Count: 1}}
	at := p.start(a.Nodes)
	p.at(at, fault.All(fault.Leave("leavers"), fault.Crash("victims")))
	p.at(at+5*time.Second, fault.Leave("interrupted"))
	// At this time its record says Leaving, and not yet Removed.
	p.at(at+5*time.Second+50*time.Millisecond, fault.Crash("interrupted"))
	p.Length = at + 40*time.Second
	p.Expect = []Expectation{detected(), noFalseDeaths()}
	p.endQuiet(10 * time.Second)
}

func leaves(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "leavers", Share: 0.25}}
	at := p.start(a.Nodes)
	p.at(at, fault.Leave("leavers"))
	p.Length = at + 10*time.Second
	p.Expect = []Expectation{noFalseDeaths(), noDeaths()}
	p.endQuiet(10 * time.Second)
}

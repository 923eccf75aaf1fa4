package scenario

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/fault"
)

// splits returns the scenarios with a divided network.
func splits() []Scenario {
	return []Scenario{
		{
			Name: "split", Summary: "the network is partitioned into two sides, and heals",
			Nodes: 32, MinNodes: 2,
			Params: []Param{
				{Name: "share", Default: 0.5, Min: 0.0, Max: 0.99, Help: "share of the nodes on one side"},
				{Name: "for", Default: time.Minute, Min: time.Second, Help: "duration of the partition"},
				{Name: "again", Default: false, Help: "partition the cluster differently while it heals"},
			},
			Plan: splitInTwo,
		},
		{
			Name: "multi-split", Summary: "the network is partitioned into four sides, nodes crash on one, and it heals",
			Nodes: 32, MinNodes: 8, Plan: splitInFour,
		},
		{
			Name: "isolation", Summary: "no node can reach another one, and then the network heals",
			Nodes: 12, MinNodes: 2,
			Params: []Param{{Name: "for", Default: 2 * time.Minute, Min: time.Second, Help: "duration of the isolation"}},
			Plan:   isolateAll,
		},
		{
			Name: "meet", Summary: "two clusters of equal size meet: one node joins through the address of another",
			Nodes: 32, MinNodes: 2, Plan: meet,
		},
	}
}

// maxHealTime returns the longest time that healing may take. The rate of reconnect
// attempts is min(k/4, 2) per second for k dead members.
func maxHealTime(nodes int) time.Duration {
	return 30*time.Second + time.Duration(nodes)*time.Second/2
}

// longSplit is the duration from which a split is checked only once per period.
const longSplit = 12 * time.Hour

func splitInTwo(p *Plan, a Args) {
	if a.Duration("for") > longSplit {
		p.Options.Checking = sim.CheckEveryPeriod
	}
	p.Options.Groups = []sim.Group{{Name: "away", Share: a.Float("share")}}
	first := "away"
	again := a.Bool("again") && a.Nodes >= 4
	if again {
		// The second split separates nodes that were on one side of the first.
		half := a.Float("share") / 2
		p.Options.Groups = []sim.Group{{Name: "away", Share: half}, {Name: "again", Share: half}}
		first = "away,again"
	}
	at := p.start(a.Nodes)
	p.at(at, fault.Split(first))
	healed := at + a.Duration("for")
	if again {
		p.at(healed, fault.Heal())
		p.at(healed+500*time.Millisecond, fault.Split("again"))
		healed += 500*time.Millisecond + 30*time.Second
	}
	p.at(healed, heal())
	p.Length = healed + maxHealTime(a.Nodes)
	p.Expect = []Expectation{agreed("healed"), noFalseDeaths()}
	p.endQuiet(10 * time.Second)
}

func splitInFour(p *Plan, a Args) {
	for _, name := range []string{"east", "south", "west", "victims"} {
		p.Options.Groups = append(p.Options.Groups, sim.Group{Name: name, Share: 0.125})
	}
	at := p.start(a.Nodes)
	p.at(at, fault.Split("east", "south", "west,victims"))
	p.at(at+30*time.Second, fault.Crash("victims"))
	p.at(at+2*time.Minute, heal())
	p.at(at+2*time.Minute+5*time.Second, fault.Start("victims", fault.StartOptions{Moved: true}))
	p.Length = at + 2*time.Minute + maxHealTime(a.Nodes)
	p.Expect = []Expectation{agreed("healed"), noFalseDeaths()}
	p.endQuiet(10 * time.Second)
}

func isolateAll(p *Plan, a Args) {
	at := p.start(a.Nodes)
	sides := make([]string, a.Nodes)
	for i := range sides {
		sides[i] = nodeID(i, a.Nodes)
	}
	p.at(at, fault.Split(sides...))
	p.at(at+a.Duration("for"), heal())
	p.Length = at + a.Duration("for") + maxHealTime(a.Nodes) + time.Minute
	p.Expect = []Expectation{agreed("healed")}
	p.endQuiet(10 * time.Second)
}

// meetTime is the time in which two clusters must have become one.
const meetTime = 10 * time.Second

func meet(p *Plan, a Args) {
	p.Options.Clusters = 2 // the nodes with even and with odd numbers
	rng := a.Rand(8)
	at := p.join() + time.Duration(rng.Int64N(int64(time.Second)))
	first, second := 2*rng.IntN(a.Nodes/2), 2*rng.IntN(a.Nodes/2)+1
	p.at(at, fault.All(fault.Mark("met"), fault.Measure("met", meetTime), fault.Join(nodeID(first, a.Nodes), nodeID(second, a.Nodes))))
	p.Length = at + meetTime
	p.Expect = []Expectation{agreed("met"), noFalseDeaths(), noDeaths()}
	p.endQuiet(5 * time.Second)
}

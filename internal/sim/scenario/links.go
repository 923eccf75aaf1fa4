package scenario

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/fault"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// links returns the scenarios with a bad network.
func links() []Scenario {
	return []Scenario{
		{
			Name: "loss", Summary: "every link loses datagrams",
			Nodes: 64, MinNodes: 2,
			Params: []Param{
				{Name: "share", Default: 0.05, Min: 0.0, Max: 0.95, Help: "share of lost datagrams"},
				{Name: "for", Default: 10 * time.Minute, Min: time.Second, Help: "duration of the loss"},
			},
			Plan: lossEverywhere,
		},
		{
			Name: "bad-links", Summary: "1 % of the members lose most of the datagrams that they receive, send or both (Rapid §7)",
			Nodes: 128, MinNodes: 3,
			Params: []Param{
				{Name: "share", Default: 0.8, Min: 0.0, Max: 1.0, Help: "share of lost datagrams"},
				{Name: "members", Default: 0.01, Min: 0.0, Max: 0.5, Help: "share of members with bad links"},
				{Name: "in", Default: true, Help: "lose received datagrams"},
				{Name: "out", Default: false, Help: "lose sent datagrams"},
				{Name: "for", Default: 5 * time.Minute, Min: time.Second, Help: "duration of the loss"},
			},
			Plan: badLinks,
		},
		{
			Name: "flip-flop", Summary: "1 % of the members receive nothing for 20 s, then everything for 20 s, and so on (Rapid §7)",
			Nodes: 128, MinNodes: 3,
			Params: []Param{
				{Name: "members", Default: 0.01, Min: 0.0, Max: 0.5, Help: "share of members with bad links"},
				{Name: "half", Default: 20 * time.Second, Min: time.Second, Help: "duration of each phase"},
				{Name: "for", Default: 5 * time.Minute, Min: time.Second, Help: "duration of all phases"},
			},
			Plan: flipFlop,
		},
		{
			Name: "one-way", Summary: "a tenth of the links work in one direction only",
			Nodes: 32, MinNodes: 8, Plan: oneWay,
		},
		{
			Name: "star", Summary: "only the links of one node work, and later all",
			Nodes: 16, MinNodes: 4, Plan: func(p *Plan, a Args) { fewLinks(p, a, fault.CutToStar()) },
		},
		{
			Name: "ring", Summary: "each node reaches only the nodes before and after it, and later all",
			Nodes: 16, MinNodes: 4, Plan: func(p *Plan, a Args) { fewLinks(p, a, fault.CutToRing()) },
		},
		{
			Name: "jitter", Summary: "datagrams are delayed, duplicated and reordered, but not lost",
			Nodes: 32, MinNodes: 2, Plan: jitter,
		},
		{
			Name: "replay", Summary: "old datagrams arrive again after hours",
			Nodes: 12, MinNodes: 4,
			Params: []Param{{Name: "after", Default: 2 * time.Hour, Min: time.Second, Help: "age of the datagrams"}},
			Plan:   replayed,
		},
		{
			Name: "defective", Summary: "datagrams arrive again with random changes, as from a member with a defect",
			Nodes: 8, MinNodes: 3,
			Params: []Param{{Name: "for", Default: time.Minute, Min: time.Second, Help: "duration of the defect"}},
			Plan:   defective,
		},
		{
			Name: "router", Summary: "a router holds the datagrams of two nodes for 5 s at a time, and then delivers them at once",
			Nodes: 16, MinNodes: 4, Plan: held,
		},
	}
}

// quietBefore is the length of a quiet window before a fault.
const quietBefore = 20 * time.Second

func lossEverywhere(p *Plan, a Args) {
	at := p.start(a.Nodes)
	p.at(at, fault.Measure("before", quietBefore))
	at += quietBefore
	p.at(at, fault.SetLink(lossy(a.Float("share"))))
	p.at(at, fault.Measure("loss", a.Duration("for")))
	p.at(at+a.Duration("for"), fault.All(fault.SetLink(lan()), fault.Mark("healed")))
	p.Length = at + a.Duration("for") + 30*time.Second
	p.Expect = []Expectation{agreed("healed")}
}

func badLinks(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "affected", Share: a.Float("members")}}
	at := p.start(a.Nodes)
	p.at(at, fault.SetNodeLinks("affected", fault.Direction{In: a.Bool("in"), Out: a.Bool("out")}, lossy(a.Float("share"))))
	p.at(at+a.Duration("for"), fault.All(fault.ResetNodeLinks("affected"), fault.Mark("healed")))
	p.Length = at + a.Duration("for") + time.Minute
	p.Expect = []Expectation{agreed("healed")}
}

func flipFlop(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "affected", Share: a.Float("members")}}
	at := p.start(a.Nodes)
	until, half := at+a.Duration("for"), a.Duration("half")
	p.at(at, fault.Every(2*half, until, fault.SetNodeLinks("affected", fault.Direction{In: true}, memory.Link{Loss: 1})))
	p.at(at+half, fault.Every(2*half, until, fault.ResetNodeLinks("affected")))
	p.at(until+half, fault.All(fault.ResetNodeLinks("affected"), fault.Mark("healed")))
	p.Length = until + half + time.Minute
	p.Expect = []Expectation{agreed("healed")}
}

func oneWay(p *Plan, a Args) {
	at := p.start(a.Nodes)
	rng := a.Rand(2)
	for range a.Nodes * a.Nodes / 10 {
		from, to := rng.IntN(a.Nodes), rng.IntN(a.Nodes)
		if from != to {
			p.at(at, fault.Cut(nodeID(from, a.Nodes), nodeID(to, a.Nodes)))
		}
	}
	p.at(at+2*time.Minute, heal())
	p.Length = at + 3*time.Minute
	p.Expect = []Expectation{agreed("healed")}
	p.endQuiet(10 * time.Second)
}

func fewLinks(p *Plan, a Args, cut sim.Fault) {
	at := p.start(a.Nodes)
	p.at(at, cut)
	p.at(at+2*time.Minute, heal())
	p.Length = at + 4*time.Minute
	p.Expect = []Expectation{agreed("healed")}
	p.endQuiet(10 * time.Second)
}

func jitter(p *Plan, a Args) {
	at := p.start(a.Nodes)
	p.Options.Link = memory.Link{
		Latency: 2 * time.Millisecond, Spread: 20 * time.Millisecond,
		Jitter: memory.JitterExponential, Duplicate: 0.2,
	}
	p.Options.Groups = []sim.Group{{Name: "victims", Share: 0.1}}
	p.at(at, fault.Crash("victims"))
	p.Length = at + time.Minute
	p.Expect = []Expectation{detected()}
	p.endQuiet(10 * time.Second)
}

// replayed records datagrams while nodes join, change, leave and crash, and sends
// them again much later.
func replayed(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "leavers", Count: 1}, {Name: "victims", Count: 1}, {Name: "restarting", Count: 1}}
	at := p.start(a.Nodes)
	p.at(0, fault.Record())
	p.at(at, fault.Update(sim.GroupOthers))
	p.at(at+time.Second, fault.All(fault.Leave("leavers"), fault.Crash("victims")))
	p.at(at+2*time.Second, fault.Restart("restarting", time.Second, fault.StartOptions{}))
	late := at + a.Duration("after")
	p.at(late, fault.Every(100*time.Millisecond, late+20*time.Second, fault.Replay(20)))
	p.Length = late + 40*time.Second
	p.Expect = []Expectation{detected(), noFalseDeaths()}
	p.endQuiet(20 * time.Second)
}

// defective checks no rules, because they do not expect false data. After 30 s without such
// datagrams, all nodes must have the members and the state that their owners wrote, also what they
// wrote after it.
func defective(p *Plan, a Args) {
	p.Options.Checking = sim.CheckNever
	at, rng := p.start(a.Nodes), a.Rand(11)
	p.at(0, fault.Record())
	p.at(at, fault.Every(500*time.Millisecond, at+a.Duration("for"), fault.WriteState(sim.GroupAll, rng)))
	p.at(at, fault.Every(100*time.Millisecond, at+a.Duration("for"), fault.ReplayChanged(10)))
	end := at + a.Duration("for")
	p.at(end+10*time.Second, fault.Every(500*time.Millisecond, end+15*time.Second, fault.WriteState(sim.GroupAll, rng)))
	p.Length = end + 30*time.Second
	p.Expect = []Expectation{converged(), stateWritten(), equalContents()}
}

func held(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "affected", Count: 2}}
	at := p.start(a.Nodes)
	p.at(at, fault.Every(15*time.Second, at+time.Minute, fault.Hold("affected")))
	p.at(at+5*time.Second, fault.Every(15*time.Second, at+time.Minute, fault.Release("affected")))
	p.at(at+time.Minute, fault.All(fault.Release("affected"), fault.Mark("healed")))
	// Flap suppression shows the affected members as dead for some minutes.
	p.Length = at + 6*time.Minute
	p.Expect = []Expectation{agreed("healed")}
	p.endQuiet(5 * time.Second)
}

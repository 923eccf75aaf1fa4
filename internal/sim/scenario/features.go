package scenario

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/fault"
)

// features returns the scenarios about observers, quarantine, AwaitConverged and
// replicated state.
func features() []Scenario {
	return []Scenario{
		{
			Name: "observers", Summary: "some nodes are observers, while members change, crash and are partitioned",
			Nodes: 16, MinNodes: 6,
			Params: []Param{{Name: "count", Default: 3, Min: 1, Help: "number of observers; at least three nodes are members"}},
			Plan:   observers,
		},
		{
			Name: "quarantine", Summary: "two nodes quarantine two others for a time, which other nodes must not notice",
			Nodes: 16, MinNodes: 6,
			Params: []Param{{Name: "for", Default: 30 * time.Second, Min: 2 * time.Second, Help: "duration of the quarantine"}},
			Plan:   quarantine,
		},
		{
			Name: "await-converged", Summary: "two nodes await convergence, while members change, crash and are partitioned",
			Nodes: 16, MinNodes: 4, Plan: awaitConverged,
		},
		{
			Name: "state", Summary: "half of the nodes write state of an unknown type during loss, partitions and restarts, and all nodes must end up with the same state",
			Nodes: 100, MinNodes: 8,
			Params: []Param{
				{Name: "for", Default: 2 * time.Minute, Min: 30 * time.Second, Help: "time during which nodes write"},
				{Name: "every", Default: 100 * time.Millisecond, Min: time.Millisecond, Help: "time between two writes"},
				{Name: "loss", Default: 0.2, Min: 0.0, Max: 0.9, Help: "share of lost datagrams"},
				{Name: "ring", Default: false, Help: "during the first half, each node reaches only the nodes before and after it"},
			},
			Plan: writeState,
		},
	}
}

func observers(p *Plan, a Args) {
	p.Options.Observers = min(a.Int("count"), a.Nodes-3)
	observer := nodeID(a.Nodes-1, a.Nodes)
	member := func(i int) string { return nodeID(1+i%(a.Nodes-p.Options.Observers-1), a.Nodes) }
	at := p.join()
	p.at(at, fault.Update(member(0)))
	p.at(at+2*time.Second, fault.Crash(member(1)))
	p.at(at+15*time.Second, fault.Crash(observer))
	p.at(at+20*time.Second, fault.Start(member(1), fault.StartOptions{}))
	p.at(at+30*time.Second, fault.Start(observer, fault.StartOptions{}))
	p.at(at+40*time.Second, fault.Split(nodeID(a.Nodes-p.Options.Observers, a.Nodes)+","+member(0)))
	p.at(at+60*time.Second, heal())
	p.Length = at + 2*time.Minute
	p.Expect = []Expectation{agreed("healed"), detected(), noFalseDeaths(), converged()}
	p.endQuiet(5 * time.Second)
}

func quarantine(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "operators", Count: 2}, {Name: "targets", Count: 2}}
	at := p.start(a.Nodes)
	p.at(at, fault.Quarantine("operators", "targets", a.Duration("for")))
	p.at(at+a.Duration("for")/2, fault.Update("targets"))
	p.at(at+a.Duration("for"), fault.Mark("released"))
	p.Length = at + a.Duration("for") + 15*time.Second
	p.Expect = []Expectation{agreed("released"), noFalseDeaths(), noDeaths(), converged()}
	p.endQuiet(5 * time.Second)
}

// convergedWithin is the time after a change in which nodes must report convergence.
const convergedWithin = 5 * time.Second

func awaitConverged(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "waiting", Count: 2}, {Name: "victim", Count: 1}}
	at, changing := p.start(a.Nodes), nodeID(0, a.Nodes)
	p.at(at, fault.All(fault.Update(changing), fault.AwaitConverged("waiting")))
	p.at(at+10*time.Second, fault.Crash("victim"))
	p.at(at+30*time.Second, fault.Start("victim", fault.StartOptions{}))
	p.at(at+40*time.Second, fault.Split("victim"))
	p.at(at+45*time.Second, fault.Update(changing))
	p.at(at+70*time.Second, heal())
	p.at(at+2*time.Minute, fault.All(fault.Update(changing), fault.AwaitConverged("waiting")))
	p.Length = at + 2*time.Minute + convergedWithin
	p.Expect = []Expectation{agreed("healed"), detected(), noFalseDeaths(), convergedReported(), converged()}
}

func writeState(p *Plan, a Args) {
	p.Options.Observers = 1
	p.Options.Groups = []sim.Group{{Name: "writers", Share: 0.4}, {Name: "away", Share: 0.2}, {Name: "restarting", Share: 0.1}}
	at, rng, d := p.join(), a.Rand(6), a.Duration("for")
	until := at + d
	p.at(at, fault.Every(a.Duration("every"), until, fault.WriteState("writers,restarting", rng)))
	p.at(at, fault.SetLink(lossy(a.Float("loss"))))
	if a.Bool("ring") {
		p.at(at, fault.CutToRing())
	}
	p.at(at+d/2, fault.Heal())
	p.at(at+d/2, fault.Restart("restarting", 5*time.Second, fault.StartOptions{Persisted: true}))
	p.at(at+d/2+d/8, fault.Split("away"))
	p.at(until-d/8, fault.Heal())
	p.at(until, fault.All(fault.SetLink(lan()), heal()))
	p.Length = until + time.Minute
	p.Expect = []Expectation{agreed("healed"), equalState(), stateWritten(), converged()}
	p.endQuiet(5 * time.Second)
}

package scenario

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/fault"
)

func restarts() []Scenario {
	return []Scenario{
		{
			Name: "mass-join", Summary: "all nodes join through one seed at once",
			Nodes: 128, MinNodes: 2,
			Params: []Param{
				{Name: "spread", Default: time.Duration(0), Min: time.Duration(0), Help: "time over which the nodes start"},
				{Name: "for", Default: 30 * time.Second, Min: time.Second, Help: "time until all nodes must have joined"},
				{Name: "cpu", Default: time.Duration(0), Min: time.Duration(0), Help: "CPU time for each envelope, on one core that all nodes share"},
				{Name: "handshake", Default: time.Duration(0), Min: time.Duration(0), Help: "duration of a handshake; 0 means a transport without connections"},
			},
			Plan: massJoin,
		},
		{
			Name: "rolling", Summary: "the nodes restart one after the other",
			Nodes: 16, MinNodes: 3,
			Params: []Param{
				{Name: "persisted", Default: true, Help: "the nodes keep their state files"},
				{Name: "moved", Default: false, Help: "the nodes restart at new addresses, except the seeds"},
				{Name: "after", Default: 500 * time.Millisecond, Min: time.Duration(0), Help: "downtime of each node"},
				{Name: "gap", Default: 2 * time.Second, Min: time.Millisecond, Help: "time between two restarts"},
			},
			Plan: rollingRestart,
		},
		{
			Name: "seed-crash", Summary: "all seeds crash, and two nodes join through the first seed that restarts",
			Nodes: 12, MinNodes: 5, Plan: seedCrash,
		},
		{
			Name: "late-seeds", Summary: "nodes start two minutes before their seeds",
			Nodes: 12, MinNodes: 3, Plan: lateSeeds,
		},
		{
			Name: "stale-seeds", Summary: "a node restarts with an outdated seed address, and the other nodes reconnect to it",
			Nodes: 8, MinNodes: 4, Plan: staleSeeds,
		},
		{
			Name: "blackout", Summary: "all nodes crash at once and restart",
			Nodes: 16, MinNodes: 2,
			Params: []Param{{Name: "persisted", Default: false, Help: "the nodes keep their state files"}},
			Plan:   blackout,
		},
		{
			Name: "rejoin", Summary: "all nodes crash at once and restart with their state files, but without seeds",
			Nodes: 16, MinNodes: 2,
			Params: []Param{{Name: "spread", Default: time.Second, Min: time.Duration(0), Help: "time over which the nodes restart"}},
			Plan:   rejoin,
		},
		{
			Name: "late-return", Summary: "nodes return after the others have forgotten them",
			Nodes: 8, MinNodes: 3,
			Params: []Param{{Name: "for", Default: 8 * 24 * time.Hour, Min: time.Second, Help: "duration of the absence"}},
			Plan:   lateReturn,
		},
	}
}

func massJoin(p *Plan, a Args) {
	p.Options.StartSpread, p.Options.CPU = a.Duration("spread"), a.Duration("cpu")
	p.Options.Handshake.Duration = a.Duration("handshake")
	if a.Duration("cpu") > 0 {
		p.Options.Handshake.CPU = time.Millisecond
	}
	p.at(a.Duration("spread"), fault.Mark("started"))
	p.Length = a.Duration("spread") + a.Duration("for")
	p.Expect = []Expectation{agreed("started"), noFalseDeaths(), noDeaths()}
	p.endQuiet(20 * time.Second)
}

func rollingRestart(p *Plan, a Args) {
	p.Options.SeedNodes = min(3, a.Nodes)
	at := p.start(a.Nodes)
	for i := range a.Nodes {
		p.at(at, fault.Restart(nodeID(i, a.Nodes), a.Duration("after"),
			fault.StartOptions{Persisted: a.Bool("persisted"), Moved: a.Bool("moved") && i >= p.Options.SeedNodes}))
		at += max(a.Duration("gap"), a.Duration("after"))
	}
	p.at(at, fault.Mark("restarted"))
	p.Length = at + 30*time.Second
	p.Expect = []Expectation{agreed("restarted"), noFalseDeaths()}
	p.endQuiet(10 * time.Second)
}

func seedCrash(p *Plan, a Args) {
	p.Options.SeedNodes = 2
	p.Options.Groups = []sim.Group{{Name: "late", Count: 2}}
	at := p.start(a.Nodes)
	first, second := nodeID(0, a.Nodes), nodeID(1, a.Nodes)
	p.at(at, fault.Crash("late"))
	p.at(at+15*time.Second, fault.Crash(first+","+second))
	p.at(at+30*time.Second, fault.Start("late", fault.StartOptions{}))
	p.at(at+40*time.Second, fault.Start(second, fault.StartOptions{}))
	p.at(at+90*time.Second, fault.Start(first, fault.StartOptions{}), fault.Mark("restarted"))
	p.Length = at + 3*time.Minute
	p.Expect = []Expectation{agreed("restarted"), noFalseDeaths()}
	p.endQuiet(10 * time.Second)
}

func lateSeeds(p *Plan, a Args) {
	p.Options.SeedNodes = 2
	seeds := nodeID(0, a.Nodes) + "," + nodeID(1, a.Nodes)
	p.at(0, fault.Crash(seeds))
	p.at(2*time.Minute, fault.All(fault.Start(seeds, fault.StartOptions{}), fault.Mark("started")))
	p.Length = 4 * time.Minute
	p.Expect = []Expectation{agreed("started"), noFalseDeaths(), noDeaths()}
	p.endQuiet(10 * time.Second)
}

// staleSeeds moves the only seed and restarts another node, which cannot find the
// seed. The cluster still sends reconnect attempts to the restarted node.
func staleSeeds(p *Plan, a Args) {
	p.Options.StaleSeeds = true
	p.Options.Groups = []sim.Group{{Name: "restarting", Count: 1}}
	at := p.start(a.Nodes)
	p.at(at, fault.Move(nodeID(0, a.Nodes)))
	p.at(at+5*time.Second, fault.Crash("restarting"))
	p.at(at+30*time.Second, fault.All(fault.Start("restarting", fault.StartOptions{}), fault.Mark("restarted")))
	p.Length = at + 2*time.Minute
	p.Expect = []Expectation{agreed("restarted"), noFalseDeaths(), converged()}
}

func blackout(p *Plan, a Args) {
	p.Options.SeedNodes = min(3, a.Nodes)
	at := p.start(a.Nodes)
	p.at(at, fault.Restart(sim.GroupAll, 5*time.Second, fault.StartOptions{Persisted: a.Bool("persisted")}))
	p.at(at+6*time.Second, fault.Mark("restarted"))
	p.Length = at + time.Minute
	p.Expect = []Expectation{agreed("restarted"), noFalseDeaths()}
	p.endQuiet(10 * time.Second)
}

func rejoin(p *Plan, a Args) {
	p.Options.SeedsOnce = true
	rng := a.Rand(9)
	at, spread := p.start(a.Nodes), a.Duration("spread")
	for i := range a.Nodes {
		delay := 5*time.Second + time.Duration(rng.Int64N(int64(spread)+1))
		p.at(at, fault.Restart(nodeID(i, a.Nodes), delay, fault.StartOptions{Persisted: true}))
	}
	p.at(at+5*time.Second+spread, fault.Mark("restarted"))
	p.Length = at + spread + 20*time.Second
	p.Expect = []Expectation{agreed("restarted"), noFalseDeaths()}
	p.endQuiet(10 * time.Second)
}

func lateReturn(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "stopped", Count: 1}, {Name: "separated", Count: 1}}
	at := p.start(a.Nodes)
	p.at(at, fault.Crash("stopped"))
	// This node returns with its old record, which the others have forgotten.
	p.at(at, fault.Split("separated"))
	p.at(at+a.Duration("for"), heal(), fault.Start("stopped", fault.StartOptions{}))
	p.Length = at + a.Duration("for") + 2*time.Minute
	p.Expect = []Expectation{agreed("healed"), noFalseDeaths()}
	p.endQuiet(10 * time.Second)
}

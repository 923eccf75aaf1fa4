package scenario

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/fault"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// costs returns the scenarios that measure traffic, the spread of updates and the
// speed of the simulator.
func costs() []Scenario {
	return []Scenario{
		{
			Name: "quiet", Summary: "a converged cluster without changes",
			Nodes: 32, MinNodes: 1,
			Params: []Param{{Name: "for", Default: time.Minute, Min: time.Second, Help: "length of the measurement"}},
			Plan:   quietCluster,
		},
		{
			Name: "update", Summary: "nodes change their records one after the other",
			Nodes: 128, MinNodes: 2,
			Params: []Param{
				{Name: "times", Default: 20, Min: 1, Help: "number of updates"},
				{Name: "gap", Default: 5 * time.Second, Min: time.Millisecond, Help: "time between two updates"},
			},
			Plan: updates,
		},
		{
			Name: "write", Summary: "nodes write a value of their member state one after the other, or several at once",
			Nodes: 32, MinNodes: 2,
			Params: []Param{
				{Name: "bytes", Default: 300, Min: 8, Max: 1 << 20, Help: "size of the value"},
				{Name: "times", Default: 20, Min: 1, Help: "number of writes of each writer"},
				{Name: "gap", Default: 2 * time.Second, Min: time.Millisecond, Help: "time between two writes"},
				{Name: "writers", Default: 1, Min: 1, Help: "number of nodes that write at the same time"},
				{Name: "latency", Default: sim.DefaultLatency, Min: time.Microsecond, Help: "latency of the links, to which a random delay of at most the same length is added"},
				{Name: "loss", Default: 0.0, Min: 0.0, Max: 0.9, Help: "share of datagrams that are lost during the writes"},
			},
			Plan: writes,
		},
		{
			Name: "anti-entropy", Summary: "one node has outdated records, and gets the new ones by anti-entropy",
			Nodes: 64, MinNodes: 2,
			Params: []Param{{Name: "d", Default: 10, Min: 1, Help: "number of outdated records"}},
			Plan:   antiEntropy,
		},
		{
			Name: "idle", Summary: "a converged cluster without changes and without rules, to measure the simulator",
			Nodes: 1000, MinNodes: 1,
			Params: []Param{{Name: "for", Default: time.Minute, Min: time.Second, Help: "length of the run"}},
			Plan:   idle,
		},
		{
			Name: "large", Summary: "a converged cluster with an idle phase, updates and crashes in one run, for very large clusters",
			Nodes: 10_000, MinNodes: 16,
			Params: []Param{
				{Name: "updates", Default: 5, Min: 1, Max: 100, Help: "number of updates"},
				{Name: "crashes", Default: 5, Min: 1, Max: 15, Help: "number of crashes, one per second"},
			},
			Plan: large,
		},
	}
}

func quietCluster(p *Plan, a Args) {
	at := p.start(a.Nodes)
	p.at(at, fault.Measure(quietWindow, a.Duration("for")))
	p.Length = at + a.Duration("for")
	p.Expect = []Expectation{converged(), noFalseDeaths(), noDeaths(), quiet()}
}

func updates(p *Plan, a Args) {
	at := p.start(a.Nodes)
	rng := a.Rand(3)
	for range a.Int("times") {
		p.at(at, fault.Update(nodeID(rng.IntN(a.Nodes), a.Nodes)))
		at += a.Duration("gap")
	}
	p.Length = at + 10*time.Second
	p.Expect = []Expectation{updatesSpread(), noFalseDeaths(), noDeaths(), converged()}
}

// writesWindow is the traffic window of the scenario "write".
const writesWindow = "writes"

func writes(p *Plan, a Args) {
	latency, gap := a.Duration("latency"), a.Duration("gap")
	link := memory.Link{Latency: latency, Spread: latency}
	p.Options.Link = link
	at := p.start(a.Nodes)
	p.at(at, fault.Measure(quietWindow, quietBefore))
	at += quietBefore
	link.Loss = a.Float("loss")
	p.at(at, fault.SetLink(link), fault.Measure(writesWindow, time.Duration(a.Int("times"))*gap))
	rng := a.Rand(7)
	for range a.Int("times") {
		for _, i := range rng.Perm(a.Nodes)[:min(a.Int("writers"), a.Nodes)] {
			p.at(at, fault.WriteValue(nodeID(i, a.Nodes), a.Int("bytes")))
		}
		at += gap
	}
	p.Length = at + 10*time.Second
	p.Expect = []Expectation{updatesSpread(), equalState(), noFalseDeaths(), noDeaths(), converged()}
}

func antiEntropy(p *Plan, a Args) {
	p.Options.Converged, p.Options.Outdated = true, min(a.Int("d"), a.Nodes-1)
	// With equal latencies, the number of round trips follows from the time.
	p.Options.Link = memory.Link{Latency: sim.DefaultLatency}
	p.at(0, fault.All(fault.Mark("started"), fault.Measure("repair", 10*time.Second)))
	p.Length = 10 * time.Second
	p.Expect = []Expectation{agreed("started"), noFalseDeaths(), noDeaths()}
	p.endQuiet(5 * time.Second)
}

// uncheckedSize is the size from which clusters run without rules. The rules need as
// much memory as the tables.
const uncheckedSize = 5000

func large(p *Plan, a Args) {
	p.Options.Converged = true
	if a.Nodes >= uncheckedSize {
		p.Options.Checking = sim.CheckNever
	}
	at := 5 * time.Second
	p.at(at, fault.Measure(quietWindow, quietBefore))
	at += quietBefore
	rng := a.Rand(5)
	order := rng.Perm(a.Nodes - 1)
	for range a.Int("updates") {
		p.at(at, fault.Update(nodeID(rng.IntN(a.Nodes), a.Nodes)))
		at += 5 * time.Second
	}
	for i := range a.Int("crashes") {
		moment := time.Duration(rng.Int64N(int64(time.Second)))
		p.at(at+moment, fault.Crash(nodeID(1+order[i], a.Nodes)))
		at += time.Second
	}
	p.Length = at + 15*time.Second
	p.Expect = []Expectation{quiet(), updatesSpread(), detected(), noFalseDeaths(), converged()}
}

func idle(p *Plan, a Args) {
	p.Options.Converged = true
	p.Options.Checking = sim.CheckNever
	p.at(a.Duration("for")/2, fault.Measure(quietWindow, a.Duration("for")/2))
	p.Length = a.Duration("for")
	p.Expect = []Expectation{converged(), quiet()}
}

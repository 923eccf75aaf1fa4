package scenario

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/fault"
)

// identities returns the scenarios about addresses, IDs and the content of records.
func identities() []Scenario {
	return []Scenario{
		{
			Name: "nomad", Summary: "one member changes its address, or restarts, repeatedly",
			Nodes: 16, MinNodes: 3,
			Params: []Param{
				{Name: "times", Default: 1000, Min: 1, Max: 30_000, Help: "number of changes"},
				{Name: "restart", Default: false, Help: "restart the process at each new address"},
				{Name: "gap", Default: 300 * time.Millisecond, Min: time.Millisecond, Help: "time between two changes"},
			},
			Plan: nomad,
		},
		{
			Name: "duplicate-id", Summary: "a second process starts with the ID of a running one",
			Nodes: 16, MinNodes: 3,
			Params: []Param{{Name: "takeover", Default: false, Help: "the second process replaces the first one"}},
			Plan:   duplicateID,
		},
		{
			Name: "address-swap", Summary: "two nodes restart, each at the old address of the other",
			Nodes: 16, MinNodes: 4, Plan: addressSwap,
		},
		{
			Name: "mixed-versions", Summary: "half of the nodes run a newer version, with another wire version and an additional field",
			Nodes: 16, MinNodes: 6, Plan: mixedVersions,
		},
		{
			Name: "max-counters", Summary: "the versions and incarnations of all nodes are at their maximum and must increase",
			Nodes: 12, MinNodes: 6, Plan: maxCounters,
		},
	}
}

func nomad(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "nomad", Count: 1}}
	at := p.start(a.Nodes)
	change := fault.Move("nomad")
	if a.Bool("restart") {
		change = fault.Restart("nomad", a.Duration("gap")/3, fault.StartOptions{Moved: true})
	}
	until := at + time.Duration(a.Int("times"))*a.Duration("gap")
	p.at(at, fault.Every(a.Duration("gap"), until, change))
	p.at(until-a.Duration("gap")+time.Nanosecond, fault.Mark("settled")) // right after the last change
	p.Length = until + 20*time.Second
	p.Expect = []Expectation{agreed("settled"), noFalseDeaths(), noneReplaced(), tablesWithin(2)}
	p.endQuiet(10 * time.Second)
}

func duplicateID(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "duplicate", Count: 1}}
	at := p.start(a.Nodes)
	p.at(at, fault.Duplicate("duplicate", a.Bool("takeover")))
	p.Length = at + 40*time.Second
	p.Expect = []Expectation{uniqueIDs()}
	p.endQuiet(10 * time.Second)
}

func addressSwap(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "a", Count: 1}, {Name: "b", Count: 1}}
	at := p.start(a.Nodes)
	p.at(at, fault.Crash("a,b"))
	p.at(at+500*time.Millisecond,
		fault.All(fault.SwapAddresses("a", "b"), fault.Start("a,b", fault.StartOptions{}), fault.Mark("restarted")))
	p.Length = at + 30*time.Second
	p.Expect = []Expectation{agreed("restarted"), noFalseDeaths()}
	p.endQuiet(10 * time.Second)
}

// mixedVersions runs a cluster of two versions. The older nodes must pass the
// unknown field on unchanged, or the tables never agree.
func mixedVersions(p *Plan, a Args) {
	p.Options.Converged, p.Options.NewerShare = true, 0.5
	p.Options.Groups = []sim.Group{{Name: "victims", Count: 1}, {Name: "restarting", Count: 1}, {Name: "away", Count: 2}, {Name: "changing", Count: 1}}
	p.at(5*time.Second, fault.Update("changing"))
	p.at(10*time.Second, fault.Crash("victims"))
	p.at(20*time.Second, fault.Restart("restarting", 10*time.Second, fault.StartOptions{}))
	p.at(40*time.Second, fault.Split("away"))
	p.at(70*time.Second, heal())
	p.Length = 70*time.Second + maxHealTime(a.Nodes)
	p.Expect = []Expectation{agreed("healed"), detected(), noFalseDeaths()}
	p.endQuiet(10 * time.Second)
}

// maxCounters makes nodes refute and change their records without room in the
// counters. They must start new generations.
func maxCounters(p *Plan, _ Args) {
	p.Options.Converged, p.Options.MaxCounters = true, true
	p.Options.Groups = []sim.Group{{Name: "blocked", Count: 2}, {Name: "changing", Count: 2}}
	p.at(5*time.Second, fault.Update("changing"))
	p.at(10*time.Second, fault.Block("blocked", 10*time.Second))
	p.at(20*time.Second, fault.Mark("healed"))
	p.Length = 60 * time.Second
	p.Expect = []Expectation{agreed("healed")}
	p.endQuiet(10 * time.Second)
}

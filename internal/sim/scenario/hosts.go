package scenario

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/fault"
)

// hosts returns the scenarios about the machines of nodes and their addresses.
func hosts() []Scenario {
	return []Scenario{
		{
			Name: "wrong-address", Summary: "the configuration of one node has a wrong address, and is corrected later",
			Nodes: 16, MinNodes: 3,
			Params: []Param{
				{Name: "taken", Default: false, Help: "another member has the address"},
				{Name: "for", Default: time.Hour, Min: time.Second, Help: "time until the correction"},
			},
			Plan: wrongAddress,
		},
		{
			Name: "translation", Summary: "nodes are behind NAT, and know only their private addresses",
			Nodes: 16, MinNodes: 4,
			Params: []Param{
				{Name: "c", Default: 2, Min: 1, Help: "number of these nodes"},
				{Name: "mapped", Default: true, Help: "others reach the nodes at the external address; otherwise only responses pass"},
				{Name: "port", Default: false, Help: "the external port differs from the port of the node"},
				{Name: "for", Default: 10 * time.Minute, Min: time.Second, Help: "duration"},
			},
			Plan: translated,
		},
		{
			Name: "new-address", Summary: "the address of a host changes while its node runs, and the node is up for all after 15 s",
			Nodes: 16, MinNodes: 3,
			Params: []Param{
				{Name: "times", Default: 5, Min: 1, Max: 60, Help: "number of changes, one per 5 minutes"},
				{Name: "without", Default: time.Duration(0), Min: time.Duration(0), Help: "time without a network before each new address"},
			},
			Plan: newAddress,
		},
		{
			Name: "shared-address", Summary: "a host gets the address of another one, and the network delivers to one of the two",
			Nodes: 64, MinNodes: 4,
			Params: []Param{
				{Name: "alternate", Default: time.Duration(0), Min: time.Duration(0), Help: "time after which the network delivers to the other one; 0 means never"},
				{Name: "for", Default: 10 * time.Minute, Min: time.Second, Help: "duration"},
			},
			Plan: sharedAddress,
		},
		{
			Name: "first-interface", Summary: "the first interface of all hosts has the same private address, and their own names are loopback addresses",
			Nodes: 16, MinNodes: 3, Plan: firstInterface,
		},
		{
			Name: "sleep", Summary: "hosts sleep, and their monotonic clocks stop",
			Nodes: 16, MinNodes: 3,
			Params: []Param{
				{Name: "c", Default: 1, Min: 1, Help: "number of hosts"},
				{Name: "for", Default: 10 * time.Minute, Min: time.Millisecond, Help: "duration of the sleep"},
			},
			Plan: sleepingHosts,
		},
	}
}

func wrongAddress(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "affected", Count: 1}}
	at := p.start(a.Nodes)
	p.at(at, fault.Misconfigure("affected", a.Bool("taken")))
	p.at(at+a.Duration("for"), expect(steady(3)), fault.RepairHosts("affected"), fault.Mark("healed"))
	p.Length = at + a.Duration("for") + time.Minute
	p.Expect = []Expectation{agreed("healed")}
	p.endQuiet(5 * time.Second)
}

func translated(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "affected", Count: min(a.Int("c"), a.Nodes-2)}}
	at := p.start(a.Nodes)
	p.at(at, fault.Crash("affected"))
	p.at(at, fault.Translate("affected", fault.Translation{Mapped: a.Bool("mapped"), OtherPort: a.Bool("port")}))
	p.at(at, fault.Start("affected", fault.StartOptions{}))
	p.Length = at + a.Duration("for")
	if !a.Bool("mapped") {
		p.at(p.Length, fault.RepairHosts("affected"))
		p.Length += 2 * time.Minute
	}
	p.endQuiet(5 * time.Second)
}

func newAddress(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "affected", Count: 1}}
	at := p.start(a.Nodes)
	for range a.Int("times") {
		if d := a.Duration("without"); d > 0 {
			p.at(at, fault.Disconnect("affected"))
			at += d
		}
		p.at(at, fault.Renumber("affected"), fault.Mark("healed"))
		at += 5 * time.Minute
	}
	p.Length = at
	p.Expect = []Expectation{agreed("healed")}
	p.endQuiet(5 * time.Second)
}

func sharedAddress(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "owner", Count: 1}, {Name: "other", Count: 1}}
	at := p.start(a.Nodes)
	until, alternate := at+a.Duration("for"), a.Duration("alternate")
	p.at(at, fault.ShareAddress("other", "owner"))
	if alternate > 0 {
		p.at(at+alternate, fault.Every(2*alternate, until, fault.ClaimAddress("owner")))
		p.at(at+2*alternate, fault.Every(2*alternate, until, fault.ClaimAddress("other")))
	}
	p.at(until, fault.RepairHosts("other"), fault.Mark("healed"))
	p.Length = until + 9*time.Minute
	p.Expect = []Expectation{agreed("healed")}
	if a.Nodes >= 32 {
		// In a smaller cluster, two members that return together count as the end of a split.
		p.Expect = append(p.Expect, steady(3))
	}
	p.endQuiet(5 * time.Second)
}

func firstInterface(p *Plan, a Args) {
	p.at(0, fault.AddInterface(sim.GroupAll))
	at := p.join()
	p.Length = at + 15*time.Second
	p.endQuiet(5 * time.Second)
}

func sleepingHosts(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "affected", Count: min(a.Int("c"), a.Nodes-1)}}
	at := p.start(a.Nodes)
	p.at(at, fault.Sleep("affected", a.Duration("for")))
	at += a.Duration("for")
	p.at(at, fault.Mark("healed"))
	p.Length = at + time.Minute
	p.Expect = []Expectation{agreed("healed"), noFalseDeathsByHealthy()}
	p.endQuiet(5 * time.Second)
}

package scenario

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/fault"
)

// anomalies returns the scenarios with nodes that are paused, blocked or slow.
func anomalies() []Scenario {
	// C, D and I are the parameters of the experiments in the Lifeguard paper.
	lifeguard := []Param{
		{Name: "c", Default: 4, Min: 1, Help: "C, the number of impaired nodes"},
		{Name: "d", Default: 16 * time.Second, Min: time.Millisecond, Help: "D, the duration of each anomaly"},
		{Name: "i", Default: 64 * time.Millisecond, Min: time.Duration(0), Help: "I, the interval between two anomalies"},
		{Name: "for", Default: 2 * time.Minute, Min: time.Second, Help: "time during which anomalies begin"},
		{Name: "crash", Default: false, Help: "also kill a healthy node, which must be detected"},
	}
	return []Scenario{
		{
			Name: "blocked", Summary: "the input and output of C nodes block for D, repeatedly, while their timers run (Lifeguard)",
			Nodes: 128, MinNodes: 2, Params: lifeguard,
			Plan: func(p *Plan, a Args) { anomaly(p, a, fault.Block("impaired", a.Duration("d"))) },
		},
		{
			Name: "paused", Summary: "the processes of C nodes pause for D, repeatedly",
			Nodes: 128, MinNodes: 2, Params: lifeguard,
			Plan: func(p *Plan, a Args) { anomaly(p, a, fault.Pause("impaired", a.Duration("d"))) },
		},
		{
			Name: "pause", Summary: "one process pauses once; one second later, all nodes show the same live members",
			Nodes: 16, MinNodes: 2,
			Params: []Param{{Name: "for", Default: 10 * time.Second, Min: time.Millisecond, Help: "duration of the pause"}},
			Plan:   onePause,
		},
		{
			Name: "slow", Summary: "some nodes take a long time for each received datagram",
			Nodes: 32, MinNodes: 2,
			Params: []Param{
				{Name: "c", Default: 2, Min: 1, Help: "number of slow nodes"},
				{Name: "cost", Default: 100 * time.Millisecond, Min: time.Microsecond, Help: "time for each datagram"},
			},
			Plan: slowNodes,
		},
		{
			Name: "clocks", Summary: "clocks jump forward, run fast or slow, and have a wrong date",
			Nodes: 16, MinNodes: 4, Plan: wrongClocks,
		},
		{
			Name: "ticks", Summary: "the drivers step all nodes every 3 ms",
			Nodes: 16, MinNodes: 2, Plan: frequentTicks,
		},
	}
}

// anomaly repeats a fault of the group "impaired".
func anomaly(p *Plan, a Args, f sim.Fault) {
	p.Options.Groups = []sim.Group{{Name: "impaired", Count: min(a.Int("c"), a.Nodes-1)}}
	if a.Bool("crash") {
		p.Options.Groups = append(p.Options.Groups, sim.Group{Name: "victim", Count: 1})
	}
	at := p.start(a.Nodes)
	until := at + a.Duration("for")
	p.at(at, fault.Every(a.Duration("d")+a.Duration("i"), until, f))
	if a.Bool("crash") {
		p.at(at+a.Duration("for")/4, fault.Crash("victim"))
		p.Expect = append(p.Expect, detected())
	}
	p.at(until+a.Duration("d"), fault.Mark("healed"))
	p.Length = until + a.Duration("d") + 20*time.Second
	p.Expect = append(p.Expect, agreed("healed"))
}

// onePause checks the views again and again, from one second after the pause. The paused member
// must be live again within 5 s.
func onePause(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "paused", Count: 1}}
	at := p.start(a.Nodes)
	p.at(at, fault.Pause("paused", a.Duration("for")))
	end := at + a.Duration("for")
	p.at(end, fault.Mark("healed"))
	p.Length = end + 30*time.Second
	p.at(end+time.Second, fault.Every(50*time.Millisecond, p.Length, expect(equalViews())))
	p.at(end+5*time.Second, expect(converged()))
	p.Expect = []Expectation{noFalseDeaths()}
}

func slowNodes(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "slow", Count: min(a.Int("c"), a.Nodes-1)}}
	at := p.start(a.Nodes)
	p.at(at, fault.Slow("slow", a.Duration("cost")))
	p.at(at+2*time.Minute, fault.Slow("slow", 0), fault.Mark("healed"))
	p.Length = at + 2*time.Minute + 30*time.Second
	p.Expect = []Expectation{agreed("healed"), noFalseDeathsByHealthy()}
}

func wrongClocks(p *Plan, a Args) {
	p.Options.Groups = []sim.Group{{Name: "jumping", Count: 1}, {Name: "fast", Count: 1}, {Name: "slow", Count: 1}}
	at := p.start(a.Nodes)
	for i, jump := range []time.Duration{time.Second, 10 * time.Second, time.Hour, 30 * 24 * time.Hour} {
		p.at(at+time.Duration(i)*10*time.Second, fault.Clock("jumping", fault.ClockChange{Jump: jump}))
	}
	p.at(at, fault.Clock("fast", fault.ClockChange{Rate: 1.2, WallOffset: 100 * 365 * 24 * time.Hour}))
	p.at(at, fault.Clock("slow", fault.ClockChange{Rate: 0.8, WallOffset: -20 * 365 * 24 * time.Hour}))
	p.Length = at + time.Minute
	p.Expect = []Expectation{noFalseDeaths(), noDeaths()}
	p.endQuiet(10 * time.Second)
}

func frequentTicks(p *Plan, a Args) {
	at := p.start(a.Nodes)
	p.at(0, fault.Every(3*time.Millisecond, at+20*time.Second, fault.Wake(sim.GroupAll)))
	p.Length = at + 20*time.Second
	p.Expect = []Expectation{noFalseDeaths(), noDeaths()}
	p.endQuiet(5 * time.Second)
}

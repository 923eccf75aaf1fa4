package scenario

import (
	"errors"
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/fault"
)

// calls returns the scenarios about calls between members.
func calls() []Scenario {
	loss := Param{Name: "loss", Default: 0.0, Min: 0.0, Max: 0.5, Help: "share of lost datagrams"}
	size := Param{Name: "bytes", Default: 300, Min: 1, Max: 256 << 10, Help: "size of a request"}
	return []Scenario{
		{
			Name: "calls", Summary: "one member calls all others, once a second, and all must answer",
			Nodes: 128, MinNodes: 2,
			Params: []Param{loss, size, {Name: "count", Default: 20, Min: 1, Help: "number of calls"}},
			Plan:   callAll,
		},
		{
			Name: "calls-faults", Summary: "members call each other and cancel, during loss, crashes, leaves, restarts, pauses, partitions and replays",
			Nodes: 32, MinNodes: 8,
			Params: []Param{loss, {Name: "every", Default: 100 * time.Millisecond, Min: time.Millisecond, Help: "time between two calls of all members"}},
			Plan:   callsWithFaults,
		},
		{
			Name: "calls-crash", Summary: "a member crashes while all members call all others",
			Nodes: 16, MinNodes: 4,
			Params: []Param{size, {Name: "rate", Default: 10, Min: 0, Max: 1000, Help: "calls of each member in a second"}},
			Plan:   crashDuringCalls,
		},
	}
}

func callAll(p *Plan, a Args) {
	p.Options.Handler, p.Options.Converged = fault.Echo, true
	p.Options.Link = lossy(a.Float("loss"))
	at, d := 5*time.Second, time.Duration(a.Int("count"))*time.Second
	p.at(at, fault.Measure("calls", d), fault.Every(time.Second, at+d, fault.CallAll(nodeID(0, a.Nodes), fault.Call{Bytes: a.Int("bytes")})))
	p.Length = at + d + 15*time.Second
	p.Expect = []Expectation{callsOver(), {"all answered", func(c *sim.Cluster) error {
		if got, want := c.Monitor().Calls.Answered, a.Int("count")*a.Nodes; got != want {
			return fmt.Errorf("%d of %d deliveries have a response", got, want)
		}
		return nil
	}}}
}

func callsWithFaults(p *Plan, a Args) {
	p.Options.Handler = fault.Echo
	p.Options.Groups = []sim.Group{
		{Name: "crashing", Share: 0.1}, {Name: "restarting", Share: 0.1}, {Name: "pausing", Share: 0.1}, {Name: "leaving", Count: 1}, {Name: "away", Share: 0.3},
	}
	at, link := p.join(), lossy(a.Float("loss"))
	link.Duplicate = 0.02
	until := at + time.Minute
	p.at(at, fault.SetLink(link), fault.Record(), fault.Every(a.Duration("every"), until, fault.RandomCall(sim.GroupAll, a.Rand(6))))
	p.at(at+time.Second, fault.Every(time.Second, until+20*time.Second, fault.Replay(50)))
	p.at(at+3*time.Second, fault.Crash("crashing"))
	p.at(at+5*time.Second, fault.Every(11*time.Second, until, fault.Restart("restarting", 300*time.Millisecond, fault.StartOptions{Persisted: true})))
	p.at(at+10*time.Second, fault.Pause("pausing", 2*time.Second))
	p.at(at+15*time.Second, fault.Pause("pausing", 14*time.Second), fault.Start("crashing", fault.StartOptions{}))
	for stop := at + 2*time.Second; stop < until; stop += 18 * time.Second { // a leave takes up to 17 probe intervals
		p.at(stop, fault.Leave("leaving"))
		p.at(stop+17*time.Second, fault.Start("leaving", fault.StartOptions{Persisted: true}))
	}
	p.at(at+35*time.Second, fault.Split("away"))
	p.at(at+50*time.Second, fault.Heal())
	p.at(until, fault.SetLink(lan()), heal())
	p.Length = until + 3*time.Minute
	p.Expect = []Expectation{agreed("healed"), callsOver(), {"some answered", func(c *sim.Cluster) error {
		if m := &c.Monitor().Calls; m.Answered <= m.Failed {
			return fmt.Errorf("%d deliveries have a response, and %d have failed", m.Answered, m.Failed)
		}
		return nil
	}}}
	p.endQuiet(5 * time.Second)
}

func crashDuringCalls(p *Plan, a Args) {
	p.Options.Handler, p.Options.Converged = fault.Echo, true
	p.Options.Groups = []sim.Group{{Name: "victim", Count: 1}}
	at := 5 * time.Second
	if rate := a.Int("rate"); rate > 0 {
		p.at(at, fault.Every(time.Second/time.Duration(rate), at+9*time.Second, fault.CallAll(sim.GroupAll, fault.Call{Bytes: a.Int("bytes")})))
	}
	p.at(at+time.Second, fault.Crash("victim"))
	p.Length = at + 15*time.Second
	p.Expect = []Expectation{detected(), noFalseDeaths(), callsOver()}
	p.endQuiet(time.Second)
}

// callsOver: no running node waits for an answer, or handles a call.
func callsOver() Expectation {
	return Expectation{"calls over", func(c *sim.Cluster) error {
		var problems []error
		for _, n := range c.Nodes() {
			if open := n.OpenCalls(); len(open) > 0 {
				problems = append(problems, fmt.Errorf("%s has %d open calls, the oldest %+v", n.ID(), len(open), open[0]))
			}
		}
		return errors.Join(problems...)
	}}
}

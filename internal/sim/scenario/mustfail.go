package scenario

import (
	"errors"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/fault"
)

// mustFail returns the scenarios that prove that a run can fail.
func mustFail() []Scenario {
	return []Scenario{
		{
			Name: "must-fail", Summary: "proves that expectations can fail: a partition never heals, and convergence is expected",
			Nodes: 8, MinNodes: 2, MustFail: true,
			Plan: func(p *Plan, a Args) {
				p.Options.Groups = []sim.Group{{Name: "away", Share: 0.5}}
				at := p.start(a.Nodes)
				p.at(at, fault.Split("away"))
				p.Length = at + 30*time.Second
				p.Expect = []Expectation{converged()}
			},
		},
		{
			Name: "must-fail-rule", Summary: "proves that rules can fail: a rule forbids normal traffic",
			Nodes: 4, MinNodes: 2, MustFail: true,
			Plan: func(p *Plan, _ Args) {
				p.Options.Checkers = func() []sim.Checker { return []sim.Checker{{Name: "silence", Rule: silence{}}} }
				p.Length = 30 * time.Second
			},
		},
	}
}

// silence is a rule that every cluster breaks.
type silence struct{}

func (silence) Node(c *sim.Cluster, _ *sim.Node) error {
	if c.Traffic().Total().Packets > 20 {
		return errors.New("the nodes sent more than 20 datagrams")
	}
	return nil
}

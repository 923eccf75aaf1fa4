package scenario

import (
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
)

// Scenario makes a Plan from parameters, a cluster size and a seed.
type Scenario struct {
	Name string
	// Summary describes the scenario in one line.
	Summary string
	// Nodes is the default number of nodes, MinNodes the smallest possible one.
	Nodes, MinNodes int
	Params          []Param
	// MustFail inverts the verdict: a run that fails is correct.
	MustFail bool
	// Plan fills in an empty plan.
	Plan func(p *Plan, a Args)
}

// Plan describes one run.
type Plan struct {
	// Options configure the cluster. Run sets the size, the seed and the log.
	Options  sim.Options
	Timeline []Entry
	// Length is the virtual duration of the run.
	Length time.Duration
	// Expect has the expectations for the end of the run.
	Expect []Expectation
}

// Entry is a fault at a time since the beginning of the run.
type Entry struct {
	At    time.Duration
	Fault sim.Fault
}

// Expectation is a condition for the end of a run. Check returns an error if it is
// not met.
type Expectation struct {
	Name  string
	Check func(c *sim.Cluster) error
}

// at adds faults to the timeline, which happen in order.
func (p *Plan) at(at time.Duration, faults ...sim.Fault) {
	for _, f := range faults {
		p.Timeline = append(p.Timeline, Entry{at, f})
	}
}

// All returns every scenario, sorted by name.
func All() []Scenario {
	all := slices.Concat(crashes(), anomalies(), links(), splits(), restarts(), churns(), identities(), hosts(), features(), calls(), costs(), zones(), swarms(), mustFail())
	slices.SortFunc(all, func(a, b Scenario) int { return strings.Compare(a.Name, b.Name) })
	return all
}

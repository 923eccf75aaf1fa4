package scenario

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/check"
)

// Request describes one run.
type Request struct {
	// Scenario is the name of a scenario, with parameters: "crash:times=3".
	Scenario string
	// Nodes is the cluster size. 0 means the default of the scenario.
	Nodes int
	Seed  uint64
	// Detector is the name of the failure detector. Empty means the default one.
	Detector string
	// Log receives the event log, and with Packets also a line for each datagram.
	Log     io.Writer
	Packets bool
	// Unchecked switches the rules off, to measure speed.
	Unchecked bool
	// Progress, if set, is called during the run with the finished share, 0 to 1.
	Progress func(done float64)
}

// Validate returns all problems of r, joined.
func (r Request) Validate() error {
	_, _, err := r.plan()
	return err
}

func (r Request) plan() (Scenario, Plan, error) {
	s, values, err := parse(r.Scenario)
	if s.Name == "" {
		return s, Plan{}, err
	}
	problems := []error{err}
	nodes := cmp.Or(r.Nodes, s.Nodes)
	if nodes < s.MinNodes || nodes > sim.MaxNodes {
		problems = append(problems, fmt.Errorf("scenario %s with %d nodes: give %d to %d", s.Name, nodes, s.MinNodes, sim.MaxNodes))
	}
	if !slices.Contains(sim.Detectors, r.Detector) && r.Detector != "" {
		problems = append(problems, fmt.Errorf("no detector %q: choose one of %s", r.Detector, strings.Join(sim.Detectors, ", ")))
	}
	if err := errors.Join(problems...); err != nil {
		return s, Plan{}, err
	}
	var p Plan
	s.Plan(&p, Args{Nodes: nodes, Seed: r.Seed, values: values})
	o := &p.Options
	o.Nodes = cmp.Or(o.Nodes, nodes)
	o.Seed, o.Detector, o.Log, o.Packets = r.Seed, r.Detector, r.Log, r.Packets
	if o.Checkers == nil {
		o.Checkers = check.All
	}
	if r.Unchecked {
		o.Checking = sim.CheckNever
	}
	return s, p, o.Validate()
}

// Command returns the command that repeats the run.
func (r Request) Command() string {
	command := "hearsay sim -scenario " + r.Scenario
	if r.Nodes > 0 {
		command += fmt.Sprintf(" -nodes %d", r.Nodes)
	}
	command += fmt.Sprintf(" -seeds %d", r.Seed)
	if r.Detector != "" {
		command += " -detector " + r.Detector
	}
	return command
}

// progressSteps is the number of calls of Progress in a run.
const progressSteps = 200

// Run runs a scenario. A broken rule or expectation is part of the result. An error
// means that the request is invalid.
func Run(r Request) (Result, error) {
	s, p, err := r.plan()
	if err != nil {
		return Result{}, err
	}
	c, err := sim.New(p.Options)
	if err != nil {
		return Result{}, err
	}
	for _, entry := range p.Timeline {
		c.At(entry.At, entry.Fault)
	}
	var failure *sim.Failure
	if err := r.run(c, p); errors.As(err, &failure) {
		failure.Repeat = r.Command()
	} else if err != nil {
		return Result{}, fmt.Errorf("scenario %s: %w", s.Name, err)
	}
	return newResult(s, r, c, failure), c.Log().Err()
}

// run runs the plan and checks its expectations.
func (r Request) run(c *sim.Cluster, p Plan) error {
	for i := 1; i <= progressSteps; i++ {
		if err := c.Run(p.Length * time.Duration(i) / progressSteps); err != nil {
			return err
		}
		if r.Progress != nil {
			r.Progress(float64(i) / progressSteps)
		}
	}
	if err := c.Finish(); err != nil {
		return err
	}
	for _, e := range p.Expect {
		if err := c.Expect(e.Name, e.Check(c)); err != nil {
			return err
		}
	}
	return nil
}

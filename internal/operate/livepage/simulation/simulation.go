// Package simulation runs a simulated cluster for the web UI. It compiles to
// WebAssembly: package wasm is the program in the browser, and the folder page has the
// files that replace those of the web UI. "make sim-page" builds the whole page.
package simulation

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/fault"
)

const (
	// MaxNodes bounds Options.Nodes, because a browser draws all of them.
	MaxNodes = 200
	// Tick is the time between two looks at the cluster. It does not depend on the speed of
	// the browser, so that each run of a seed shows the same changes.
	Tick = 10 * time.Millisecond

	// startSpread is the time in which the nodes start.
	startSpread = 2 * time.Second
	// maxStep is the limit of Step.
	maxStep = 10 * time.Second
	// pauseTime stands for a pause without an end.
	pauseTime = 365 * 24 * time.Hour
)

var zones = []string{"east", "north", "west"}

// Options configure a simulation.
type Options struct {
	Seed  uint64 `json:"seed"`
	Nodes int    `json:"nodes"`
	// Detector is one of sim.Detectors.
	Detector string `json:"detector"`
}

// Simulation is a simulated cluster. Equal options and equal actions at equal times give
// equal runs.
type Simulation struct {
	cluster  *sim.Cluster
	recorder frame.Recorder
	paused   map[*sim.Node]bool
	// away has the nodes on the smaller side of a split.
	away map[*sim.Node]bool
}

// New returns a cluster whose nodes start within two seconds.
func New(o Options) (*Simulation, error) {
	if o.Nodes < 1 || o.Nodes > MaxNodes {
		return nil, fmt.Errorf("nodes = %d: give 1 to %d", o.Nodes, MaxNodes)
	}
	cluster, err := sim.New(sim.Options{
		Nodes: o.Nodes, Seed: o.Seed, Detector: o.Detector, StartSpread: startSpread, Checking: sim.CheckNever,
		Prepare: func(n *sim.Node) { n.Configure(sim.Settings{Zone: zones[n.Index()%len(zones)]}) },
	})
	if err != nil {
		return nil, err
	}
	return &Simulation{cluster: cluster, paused: make(map[*sim.Node]bool), away: make(map[*sim.Node]bool)}, nil
}

// ErrAction: the text is no action of Do.
var ErrAction = errors.New("unknown action")

// Do performs an action now:
//
//	kill ID   kills a process, or starts it again
//	pause ID  pauses a process, or resumes it
//	cut ID    moves a node to the other side of a split
//	split     splits the cluster into halves
//	heal      ends the split
//	loss N    makes all links lose N percent of the datagrams
func (s *Simulation) Do(action string) error {
	verb, operand, _ := strings.Cut(action, " ")
	switch verb {
	case "split", "heal":
		clear(s.away)
		if nodes := s.cluster.Nodes(); verb == "split" {
			for _, n := range nodes[len(nodes)/2:] {
				s.away[n] = true
			}
		}
		s.split()
		return nil
	case "loss":
		percent, err := strconv.ParseUint(operand, 10, 7)
		if err != nil || percent > 100 {
			return fmt.Errorf("%w: %q: give a loss of 0 to 100", ErrAction, action)
		}
		link := s.cluster.Options().Link
		link.Loss = float64(percent) / 100
		return s.cluster.Apply(fault.SetLink(link))
	}
	nodes, err := s.cluster.Group(operand)
	if err != nil || len(nodes) != 1 {
		return fmt.Errorf("%w: %q", ErrAction, action)
	}
	return s.change(verb, nodes[0])
}

// change performs an action of one node.
func (s *Simulation) change(verb string, n *sim.Node) error {
	switch verb {
	case "kill":
		delete(s.paused, n)
		if !n.Running() {
			return n.Start(true)
		}
		n.Crash()
	case "pause":
		if s.paused[n] {
			delete(s.paused, n)
			n.Recover()
			n.Wake()
		} else if n.Running() {
			s.paused[n] = true
			n.Pause(pauseTime)
		}
	case "cut":
		s.away[n] = !s.away[n]
		s.split()
	default:
		return fmt.Errorf("%w: %q", ErrAction, verb)
	}
	return nil
}

// split applies the sides to the network.
func (s *Simulation) split() {
	var side []*sim.Node
	for _, n := range s.cluster.Nodes() {
		if s.away[n] {
			side = append(side, n)
		}
	}
	s.cluster.Network().Heal()
	if len(side) > 0 {
		s.cluster.Network().Split(side)
	}
}

// Advance runs the cluster for a time, a multiple of Tick. The frame has all changes.
func (s *Simulation) Advance(d time.Duration) (*frame.Frame, error) { return s.run(d, false) }

// Step runs the cluster until the frame shows a change, or for ten seconds.
func (s *Simulation) Step() (*frame.Frame, error) { return s.run(maxStep, true) }

func (s *Simulation) run(limit time.Duration, stopsAtChange bool) (*frame.Frame, error) {
	var changes []frame.Change
	for end := s.cluster.Now() + limit; ; {
		f, isNew := s.recorder.Next(s.sample())
		changes = append(changes, f.Changes...)
		if s.cluster.Now() >= end || isNew && stopsAtChange {
			f.Changes = changes
			return f, nil
		}
		if err := s.cluster.Run(s.cluster.Now() + Tick); err != nil {
			return nil, err
		}
	}
}

// sample returns the views of all responsive nodes, and the states of all processes.
func (s *Simulation) sample() frame.Sample {
	sample := frame.Sample{At: time.UnixMilli(0).Add(s.cluster.Now())}
	sample.Traffic.SentBytes = s.cluster.Traffic().Total().Bytes
	var roundTrips time.Duration
	for _, n := range s.cluster.Nodes() {
		p := frame.Process{ID: n.ID(), Zone: zones[n.Index()%len(zones)], State: frame.ProcessRunning, IsAway: s.away[n]}
		switch {
		case !n.Running():
			p.State = frame.ProcessStopped
		case s.paused[n]:
			p.State = frame.ProcessPaused
		case n.Joined():
			sample.Views = append(sample.Views, n.View())
			roundTrips += n.Coordinator().Stats().RoundTrip
		}
		sample.Processes = append(sample.Processes, p)
	}
	sample.Traffic.RoundTrip = roundTrips.Seconds() * 1000 / float64(max(len(sample.Views), 1))
	return sample
}

// Now returns the time since the beginning of the run.
func (s *Simulation) Now() time.Duration { return s.cluster.Now() }

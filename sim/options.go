package sim

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/check"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// Link describes the path from one node to another:
//
//	type Link struct {
//		Latency   time.Duration // shortest travel time
//		Spread    time.Duration // size of the random delay that is added to Latency
//		Jitter    Jitter        // memory.JitterUniform (default) or memory.JitterExponential
//		Loss      float64       // probability that an envelope is lost: 0 to 1
//		Duplicate float64       // probability that an envelope arrives twice: 0 to 1
//	}
type Link = memory.Link

// defaultSeedNodes is the default of Options.SeedNodes. Nodes can still join if one seed
// crashes.
const defaultSeedNodes = 3

// Options configure a cluster. Only Nodes is required. Equal options and equal calls give
// equal runs.
type Options struct {
	// Nodes is the number of nodes at the beginning: 1 to 100,000. All IDs have the same
	// number of digits: the IDs of 100 nodes are n00 to n99.
	Nodes int
	// Seed determines every random value of the run, such as latencies, packet loss and
	// Node.Rand. A Failure contains the seed, so that the run can be repeated.
	Seed uint64
	// Link describes the network between any two nodes. The zero value is a local network
	// with a latency of 1 to 2 ms and no loss. Cluster.SetLink changes single links.
	Link Link
	// ZoneLink takes the place of Link between nodes whose Config.Zone differs. Its Latency is
	// half the round trip. The zero value means Link. Cluster.SetZoneLink sets the link of two
	// certain zones.
	ZoneLink Link
	// SeedNodes is the number of nodes that all other nodes contact to join. They are the
	// first nodes. Range 1 to Nodes; 0 means 3, or Nodes if that is less. If Nodes is 1, that
	// node counts as one without seeds.
	SeedNodes int
	// StartSpread is the time over which the nodes start, each at a random instant. 0
	// starts all at once.
	StartSpread time.Duration
	// Converged starts nodes that already know each other. Use it for large clusters if
	// the test is not about joining.
	Converged bool
	// Config returns the configuration of a node. The first node has the index 0. If
	// Config is nil, all nodes have the defaults.
	//
	//  - Zone, Observer, Takeover, QuickReturn, ReapAfter, Services, Roles, Labels, AppVersion, Health,
	//    ServiceHealth, DataDir, StateFile and Advertise may differ between nodes.
	//  - ProbeInterval, GossipInterval, TopologyInterval, PauseTolerance, StateBudget,
	//    StateMemory and TombstoneRetention must be equal on all nodes.
	//  - The simulator sets all other fields. They must be empty.
	//
	// No node is reached at the address in Advertise, so it is a mistake in the
	// configuration, as in 192.0.2.1:7946. Leave it empty for all other nodes.
	//
	// The simulator writes no files. With a DataDir or StateFile, the node keeps the
	// content of its state file across restarts, by the rules of a real node. So after a crash, it can be a minute old.
	// With a DataDir, its simulated disk also keeps the quorum, the cluster state and the stores of diskstore.OpenIn.
	Config func(node int) hearsay.Config
	// Main runs at every start of a node, once the node has begun to join. It corresponds to
	// the code after hearsay.Start in a program: it opens replicas, creates the service and
	// registers handlers and timers. An error fails the run.
	Main func(n *Node) error
	// Log receives the event log: one line per event, fault and state write. If Log is
	// nil, the log is discarded, but Cluster.Hash still includes every line.
	Log io.Writer
}

// Validate returns all problems of o, joined, or nil.
func (o Options) Validate() error {
	_, _, err := o.resolve()
	return err
}

// resolve returns the options of the internal simulator and the configuration of each
// node, or all problems.
func (o Options) resolve() (sim.Options, []hearsay.Config, error) {
	seeds := cmp.Or(o.SeedNodes, min(defaultSeedNodes, max(o.Nodes, 1)))
	inner := sim.Options{
		Nodes: o.Nodes, Seed: o.Seed, Link: o.Link, ZoneLink: o.ZoneLink, SeedNodes: seeds, StartSpread: o.StartSpread,
		Converged: o.Converged, Log: o.Log, Streams: true, Checkers: check.All,
	}
	configs, err := o.nodeConfigs()
	problems := []error{err, o.validateObservers(seeds, configs)}
	if len(configs) > 0 && err == nil {
		first := &configs[0]
		inner.Period, inner.GossipInterval, inner.TopologyInterval = first.ProbeInterval, first.GossipInterval, first.TopologyInterval
		inner.PauseTolerance, inner.TombstoneRetention = first.PauseTolerance, first.TombstoneRetention
		inner.StateBudget, inner.StateMemory = first.StateBudget, first.StateMemory
	}
	problems = append(problems, inner.Validate())
	if err := errors.Join(problems...); err != nil {
		return sim.Options{}, nil, fmt.Errorf("sim: %w", errortext.Cause(err))
	}
	return inner, configs, nil
}

// maxInvalidConfigs is the maximum number of nodes whose problems are reported. A mistake
// in Config often affects all nodes.
const maxInvalidConfigs = 3

// nodeConfigs returns the configuration of each node, or the problems of the first
// invalid ones.
func (o Options) nodeConfigs() ([]hearsay.Config, error) {
	if o.Config == nil || o.Nodes < 1 || o.Nodes > sim.MaxNodes {
		return nil, nil
	}
	configs := make([]hearsay.Config, o.Nodes)
	var problems []error
	for i := range configs {
		configs[i] = cloneConfig(o.Config(i))
		if err := validateConfig(i, configs[i], configs[0]); err != nil {
			problems = append(problems, err)
			if len(problems) == maxInvalidConfigs {
				problems = append(problems, fmt.Errorf("Config: stopped after %d invalid nodes", maxInvalidConfigs))
				break
			}
		}
	}
	return configs, errors.Join(problems...)
}

// validateObservers returns an error if an observer is a seed, or starts Converged.
func (o Options) validateObservers(seeds int, configs []hearsay.Config) error {
	for i := range configs {
		switch {
		case !configs[i].Observer:
		case o.Converged:
			return fmt.Errorf("Config(%d): Observer is set: an observer cannot start Converged, add it later with Cluster.Add", i)
		case i < seeds:
			return fmt.Errorf("Config(%d): Observer is set: node %d is a seed and must be a member, make only nodes from index %d on observers", i, i, seeds)
		}
	}
	return nil
}

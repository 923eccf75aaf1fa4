package sim

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

const (
	// MaxNodes bounds Options.Nodes. Node addresses are taken from 10.0.0.0/8.
	MaxNodes = 100_000
	// DefaultLatency is the latency of a local network.
	DefaultLatency = time.Millisecond
	// ClusterName is the name of every simulated cluster.
	ClusterName = "sim"

	// maxNodesEveryStep is the largest cluster for which CheckBySize means
	// CheckEveryStep.
	maxNodesEveryStep = 32
)

// Own is the name of hearsay's failure detector, and Partners that of the same one on nodes that keep to their
// partners, as over QUIC.
const (
	Own      = "hearsay"
	Partners = "partners"
)

// Detectors lists the values of Options.Detector.
var Detectors = []string{Own, Partners}

// Checking selects how often the checkers look at a node.
type Checking uint8

const (
	// CheckBySize is CheckEveryStep for up to 32 nodes, and CheckEveryPeriod for
	// larger clusters.
	CheckBySize Checking = iota
	// CheckEveryStep checks a node after each of its steps, and every datagram.
	CheckEveryStep
	// CheckEveryPeriod checks a node once per period, and no datagrams.
	CheckEveryPeriod
	// CheckNever switches the checkers off, to measure speed.
	CheckNever
)

// Group is a named set of nodes, drawn at random. A node is in at most one group.
type Group struct {
	Name string
	// Count is the number of nodes. If it is 0, Share applies.
	Count int
	// Share is the share of all nodes, 0 to 1. The group has at least one node.
	Share float64
}

// Options configure a cluster and its checks. Equal options give equal runs.
type Options struct {
	// Nodes is the number of nodes that start at the beginning: 1 to MaxNodes. All
	// IDs have the same number of digits: the IDs of 100 nodes are n00 to n99.
	Nodes int
	// Seed determines every random value of the run.
	Seed uint64
	// Detector is one of Detectors. Empty means Own.
	Detector string
	// Link describes the network between any two nodes. The zero value is a local
	// network: DefaultLatency plus a random delay of at most the same length.
	Link memory.Link
	// ZoneLink takes the place of Link between nodes of different zones. The zero value means Link.
	ZoneLink memory.Link
	// Unreachable makes a host whose process has ended answer with a notice, as an
	// ICMP error does.
	Unreachable bool
	// Period, GossipInterval, TopologyInterval, PauseTolerance, StateBudget,
	// StateMemory and TombstoneRetention are passed to membership.Config. 0 is the default.
	Period, GossipInterval, TopologyInterval time.Duration
	PauseTolerance                           time.Duration
	StateBudget, StateMemory                 int
	TombstoneRetention                       time.Duration
	// DatagramBudget is the maximum size of a datagram in bytes. 0 is the
	// default of the memory transport.
	DatagramBudget int
	// Streams allows envelopes larger than a datagram, as transports with streams
	// do.
	Streams bool
	// InboxSlots is the maximum number of received envelopes that wait at a node.
	// 0 is the default of the memory transport.
	InboxSlots int
	// SeedNodes is the number of seeds: the first nodes. 0 means 1.
	SeedNodes int
	// Clusters is the number of separate clusters in which the nodes start. Node i is in
	// cluster i modulo Clusters, and the first SeedNodes nodes of a cluster are its
	// seeds. 0 means 1. More than one excludes Converged.
	Clusters int
	// SeedsOnce: only the first process of each node has seeds.
	SeedsOnce bool
	// StaleSeeds keeps the seed addresses of all nodes as they were at the
	// beginning. Otherwise the nodes resolve the seeds again after a move.
	StaleSeeds bool
	// StartSpread is the time over which the nodes start. 0 starts all at once.
	StartSpread time.Duration
	// Converged starts all nodes at once, with complete tables.
	Converged bool
	// NewerShare is the share of nodes, 0 to 1, whose records have a field that
	// the other nodes do not know. Those nodes support one more wire version. It
	// requires Converged.
	NewerShare float64
	// Observers is the number of observers. They are the last nodes.
	Observers int
	// Outdated is the number of records that the last node has in an older
	// version. It requires Converged.
	Outdated int
	// MaxCounters starts all nodes with the greatest possible version and
	// incarnation. It requires Converged.
	MaxCounters bool
	// CPU is the time that a step, a received envelope and a sent envelope each
	// take on one core that all nodes share. 0 means that work takes no time.
	CPU time.Duration
	// Handshake makes the transport connection-oriented.
	Handshake Handshake
	// Prepare, if set, is called with each node before any node starts.
	Prepare func(*Node)
	// Service, if set, returns the service of a node, once for each start.
	Service func(*Node) Service
	// Handler, if set, handles the calls of Method on all nodes.
	Handler hearsay.Handler
	// Groups are drawn once from the initial nodes. The first seed joins a group
	// only if there are not enough other nodes.
	Groups []Group
	// Checking selects how often Checkers run. A nil Checkers checks nothing.
	Checking Checking
	Checkers func() []Checker
	// Log receives the event log. If it is nil, only the log's hash is kept.
	Log io.Writer
	// Packets adds a line for each datagram to Log.
	Packets bool
}

// Validate returns all problems of o, joined.
func (o Options) Validate() error {
	var problems []error
	add := func(format string, values ...any) { problems = append(problems, fmt.Errorf(format, values...)) }
	if o.Nodes < 1 || o.Nodes > MaxNodes {
		add("Nodes = %d: give 1 to %d", o.Nodes, MaxNodes)
	}
	if err := o.Link.Validate(); err != nil {
		add("Link: %w", err)
	}
	if err := o.ZoneLink.Validate(); err != nil {
		add("ZoneLink: %w", err)
	}
	if o.SeedNodes < 0 || o.SeedNodes > max(o.Nodes, 0) {
		add("SeedNodes = %d: give 1 to Nodes (%d), or 0 for one", o.SeedNodes, o.Nodes)
	}
	if o.Clusters < 0 || o.Clusters > 1 && (o.Converged || o.Clusters*max(o.SeedNodes, 1) > o.Nodes) {
		add("Clusters = %d: give 1 to Nodes/SeedNodes, or 0 for one, and only one with Converged", o.Clusters)
	}
	if o.StartSpread < 0 {
		add("StartSpread = %v: give 0 or more", o.StartSpread)
	}
	if !(o.NewerShare >= 0 && o.NewerShare <= 1) {
		add("NewerShare = %v: give a share of 0 to 1", o.NewerShare)
	}
	if o.Outdated < 0 || o.Outdated > 0 && o.Outdated >= o.Nodes {
		add("Outdated = %d: give 0 to Nodes-1 (%d)", o.Outdated, o.Nodes-1)
	}
	if (o.NewerShare > 0 || o.MaxCounters || o.Outdated > 0) && !o.Converged {
		add("NewerShare, Outdated and MaxCounters require Converged")
	}
	if o.Observers < 0 || o.Observers > 0 && o.Observers+max(o.SeedNodes, 1) > o.Nodes {
		add("Observers = %d: give 0 to Nodes (%d) minus SeedNodes", o.Observers, o.Nodes)
	}
	if o.Observers > 0 && o.Converged {
		add("Observers cannot start Converged: unset one of the two")
	}
	if o.CPU < 0 {
		add("CPU = %v: give 0 or more", o.CPU)
	}
	if o.Handshake.Duration < 0 || o.Handshake.CPU < 0 {
		add("Handshake = %+v: give durations of 0 or more", o.Handshake)
	}
	if o.Checking > CheckNever {
		add("Checking = %d: give CheckBySize, CheckEveryStep, CheckEveryPeriod or CheckNever", o.Checking)
	}
	if o.Detector != "" && !slices.Contains(Detectors, o.Detector) {
		add("Detector = %q: give one of %q", o.Detector, Detectors)
	}
	o.validateGroups(add)
	o.validateProtocol(add)
	return errors.Join(problems...)
}

func (o Options) validateGroups(add func(format string, values ...any)) {
	total := 0
	seen := map[string]bool{GroupAll: true, GroupOthers: true}
	for _, g := range o.Groups {
		if g.Name == "" || seen[g.Name] {
			add("Groups: name %q is empty, reserved or used twice: give each group a unique name", g.Name)
		}
		seen[g.Name] = true
		if g.Count < 0 || !(g.Share >= 0 && g.Share <= 1) || (g.Count == 0) == (g.Share == 0) {
			add("Groups: %q has Count = %d and Share = %v: give either a count or a share of 0 to 1", g.Name, g.Count, g.Share)
			continue
		}
		total += g.size(o.Nodes)
	}
	if total > max(o.Nodes, 0) {
		add("Groups need %d nodes: reduce them, or increase Nodes", total)
	}
}

// size returns the number of nodes in the group, in a cluster of n nodes.
func (g Group) size(n int) int {
	if g.Count > 0 {
		return g.Count
	}
	return max(1, int(math.Round(g.Share*float64(n))))
}

// validateProtocol validates the options that membership.Config defines.
func (o Options) validateProtocol(add func(format string, values ...any)) {
	cfg := o.withDefaults().coordinatorConfig()
	cfg.ID = "n"
	cfg.Endpoints = []membership.Endpoint{{Network: memory.NetworkName, Address: nodeAddress(0, 0)}}
	if _, err := membership.New(cfg); err != nil {
		add("protocol: %w", err)
	}
}

func (o Options) withDefaults() Options {
	o.Link = cmp.Or(o.Link, memory.Link{Latency: DefaultLatency, Spread: DefaultLatency})
	o.Period = cmp.Or(o.Period, time.Second)
	o.PauseTolerance = cmp.Or(o.PauseTolerance, 3*o.Period)
	o.GossipInterval = cmp.Or(o.GossipInterval, o.Period/5)
	o.DatagramBudget = cmp.Or(o.DatagramBudget, memory.DefaultDatagramBudget)
	o.SeedNodes = cmp.Or(o.SeedNodes, 1)
	o.Clusters = cmp.Or(o.Clusters, 1)
	if o.Checking == CheckBySize {
		o.Checking = CheckEveryPeriod
		if o.Nodes <= maxNodesEveryStep {
			o.Checking = CheckEveryStep
		}
	}
	return o
}

// coordinatorConfig returns the configuration that all nodes have in common.
func (o Options) coordinatorConfig() membership.Config {
	return membership.Config{
		Partners:           o.Detector == Partners,
		Cluster:            ClusterName,
		ProbeInterval:      o.Period,
		GossipInterval:     o.GossipInterval,
		TopologyInterval:   o.TopologyInterval,
		PauseTolerance:     o.PauseTolerance,
		StateBudget:        o.StateBudget,
		StateMemory:        o.StateMemory,
		TombstoneRetention: o.TombstoneRetention,
		DatagramBudget:     o.DatagramBudget,
		MaxEnvelopeBytes:   o.maxEnvelopeBytes(),
	}
}

// maxEnvelopeBytes returns the size of the largest envelope that the transport
// accepts.
func (o Options) maxEnvelopeBytes() int {
	if o.Streams {
		return max(o.DatagramBudget, memory.DefaultMaxEnvelopeBytes)
	}
	return o.DatagramBudget
}

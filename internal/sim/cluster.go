package sim

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Cluster is a set of nodes, the network between them and a timeline of faults, in
// virtual time. It is not safe for concurrent use.
type Cluster struct {
	options  Options
	now      membership.Instant
	network  Network
	monitor  Monitor
	traffic  TrafficMeter
	checkers checkers
	// seedNodes has the indexes of the seeds, if they are no longer the first nodes.
	seedNodes []int
	log       *Log
	failure   *Failure

	nodes []*Node
	// nodesByID has several nodes for an ID that is used twice.
	nodesByID map[string][]*Node
	groups    map[string][]*Node
	// running is the number of running nodes, and observers the number of observers among
	// them.
	running, observers int
	resolver           *rand.Rand

	agenda   agenda[*Node]
	timeline timeline
	// woken are the nodes to step at this instant. With a shared CPU core they
	// wait for it here, in order of arrival.
	woken, spare []*Node
	// active is the node whose code runs.
	active *Node
	// coreFreeAt is when the shared CPU core is free.
	coreFreeAt membership.Instant
	// rounds counts the rounds of steps at this instant.
	rounds int
	// steps counts the steps of all nodes.
	steps uint64
}

// New returns a cluster whose nodes start with the first Run. Its error lists all
// problems of options.
func New(options Options) (*Cluster, error) {
	if err := options.Validate(); err != nil {
		return nil, fmt.Errorf("sim: %w", err)
	}
	options = options.withDefaults()
	network, err := memory.NewNetwork(memory.NetworkConfig{
		Seed: streamSeed(options.Seed, "network", -1)[0],
		Link: options.Link, ReportUnreachable: options.Unreachable,
		DatagramBudget: options.DatagramBudget, MaxEnvelopeBytes: options.maxEnvelopeBytes(),
	})
	if err != nil {
		return nil, fmt.Errorf("sim: %w", err)
	}
	c := &Cluster{
		options:   options,
		log:       newLog(options.Log, options.Packets),
		resolver:  stream(options.Seed, "resolver", -1),
		nodesByID: make(map[string][]*Node),
	}
	c.network = Network{
		Network: network, cluster: c, nodes: make(map[netip.AddrPort]*Node),
		lastAt: make(map[netip.AddrPort]*Node), zoneLinks: make(map[zonePair]memory.Link),
	}
	if options.ZoneLink != (memory.Link{}) {
		network.ChooseLinks(c.network.zoneLink)
	}
	c.monitor = newMonitor(c)
	if options.Checkers != nil && options.Checking != CheckNever {
		c.checkers = sortCheckers(options.Checkers())
	}
	width := len(strconv.Itoa(options.Nodes - 1))
	for i := range options.Nodes {
		c.AddNode(fmt.Sprintf("n%0*d", width, i)).settings.Observer = i >= options.Nodes-options.Observers
	}
	if options.Prepare != nil {
		for _, n := range c.nodes {
			options.Prepare(n)
		}
	}
	c.drawGroups()
	return c, c.scheduleStarts()
}

func nodeAddress(node, moves int) netip.AddrPort {
	host := uint32(10)<<24 + uint32(node) + 1
	ip := netip.AddrFrom4([4]byte{byte(host >> 24), byte(host >> 16), byte(host >> 8), byte(host)})
	return netip.AddrPortFrom(ip, uint16(memory.DefaultPort+moves%(1<<15)))
}

// AddNode adds a node, which runs after Node.Start. The ID may be in use already:
// two processes with one ID are a mistake that happens in practice.
func (c *Cluster) AddNode(id string) *Node {
	index := len(c.nodes)
	n := &Node{cluster: c, index: index, id: id, key: wire.Key(id), address: nodeAddress(index, 0)}
	n.nextStep = entry[*Node]{order: uint64(index), value: n}
	c.nodes, c.network.lastAt[n.address] = append(c.nodes, n), n
	c.nodesByID[id] = append(c.nodesByID[id], n)
	return n
}

// Options returns the options, with defaults filled in.
func (c *Cluster) Options() Options { return c.options }

// Now returns the virtual time since the beginning of the run.
func (c *Cluster) Now() time.Duration { return time.Duration(c.now) }

// Network returns the network between the nodes.
func (c *Cluster) Network() *Network { return &c.network }

// Monitor returns the observations of the run so far.
func (c *Cluster) Monitor() *Monitor { return &c.monitor }

// Traffic returns the meter that counts sent packets and bytes.
func (c *Cluster) Traffic() *TrafficMeter { return &c.traffic }

// Log returns the event log.
func (c *Cluster) Log() *Log { return c.log }

// Nodes returns all nodes by index, running or not. The caller must not change the
// slice.
func (c *Cluster) Nodes() []*Node { return c.nodes }

// RunningNodes yields the running nodes by index.
func (c *Cluster) RunningNodes() iter.Seq[*Node] {
	return func(yield func(*Node) bool) {
		for _, n := range c.nodes {
			if n.Running() && !yield(n) {
				return
			}
		}
	}
}

// Running returns the number of running nodes.
func (c *Cluster) Running() int { return c.running }

// Members returns the number of running nodes without the observers.
func (c *Cluster) Members() int { return c.running - c.observers }

// NodeOf returns the running node that a member stands for. It returns nil if that
// process has ended.
func (c *Cluster) NodeOf(m membership.Member) *Node {
	for _, n := range c.nodesByID[m.ID] {
		if n.Running() && n.process.coordinator.Generation() == m.Generation {
			return n
		}
	}
	return nil
}

// Stream returns a random stream for a purpose of the caller, derived from the
// run's seed.
func (c *Cluster) Stream(purpose string) *rand.Rand { return stream(c.options.Seed, purpose, -1) }

func (c *Cluster) seedAddresses(n *Node) []netip.AddrPort {
	if c.options.SeedsOnce && n.starts > 1 {
		return nil
	}
	if c.seedNodes != nil {
		var seeds []netip.AddrPort
		for _, index := range c.seedNodes {
			seeds = append(seeds, c.nodes[index].External())
		}
		return seeds
	}
	seeds := make([]netip.AddrPort, c.options.SeedNodes)
	for i := range seeds {
		seed := i*c.options.Clusters + n.index%c.options.Clusters
		seeds[i] = c.nodes[seed].External()
		if seed == n.index && n.host != nil && n.host.OwnName {
			seeds[i] = netip.AddrPortFrom(ownName, n.address.Port())
		}
		if c.options.StaleSeeds {
			seeds[i] = nodeAddress(seed, 0)
		}
	}
	return seeds
}

// ownName is the address of a host's own name in /etc/hosts of Debian.
var ownName = netip.AddrFrom4([4]byte{127, 0, 1, 1})

// resolverInterval is the longest time after which a node resolves the seeds again.
const resolverInterval = 30 * time.Second

// SetSeedNodes replaces the seeds with the nodes at some indexes, as a change in DNS does.
func (c *Cluster) SetSeedNodes(indexes []int) {
	c.seedNodes = indexes
	c.resolveSeeds()
}

// moved lets the seeds be resolved again, if one of the nodes that have moved is a seed.
func (c *Cluster) moved(nodes ...*Node) {
	if c.options.StaleSeeds || !slices.ContainsFunc(nodes, func(n *Node) bool { return n.index < c.options.SeedNodes }) {
		return
	}
	c.resolveSeeds()
}

// resolveSeeds makes every running node resolve the seeds again, each at a random time.
func (c *Cluster) resolveSeeds() {
	for n := range c.RunningNodes() {
		c.After(time.Duration(c.resolver.Int64N(int64(resolverInterval))), Fault{"resolve seeds for " + n.id, func(c *Cluster) error {
			if n.Running() {
				_ = n.process.machine.SetSeeds(n.local(), c.seedAddresses(n)) // only the first call can fail
				c.wake(n)
			}
			return nil
		}})
	}
}

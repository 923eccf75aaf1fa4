package sim

import (
	"iter"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/membership"
)

// Node is a place for a process: an ID and an address. At most one process runs there
// at a time. It implements hearsay.AnyNode for that process, so after a restart the test
// must not use the service of the earlier one. The other methods are for the test: they cause faults,
// and let it watch.
type Node struct {
	cluster *Cluster
	node    *sim.Node
	config  hearsay.Config
	disk    logfile.Disk
	// process is nil while the node does not run. machine and metadata belong to the latest process.
	process  *process
	machine  *nodecore.Machine
	metadata *hearsay.MetadataReplica
}

var _ hearsay.AnyNode = (*Node)(nil)

func newNode(c *Cluster, node *sim.Node, cfg hearsay.Config) *Node {
	n := &Node{cluster: c, node: node, config: cfg}
	n.metadata = n.newMetadata()
	if cfg.Advertise.IsValid() {
		host := node.Host()
		host.Advertise = cfg.Advertise
		_ = node.SetHost(host) // fails only for a running node
	}
	node.Configure(sim.Settings{
		Zone: cfg.Zone, Observer: cfg.Observer, Takeover: cfg.Takeover, Services: cfg.Services, ServiceHealth: cfg.ServiceHealth,
		StartsUnhealthy: cfg.Health == hearsay.HealthUnhealthy, QuickReturn: cfg.QuickReturn, ReapAfter: cfg.ReapAfter,
		LacksFile: !n.hasStateFile(),
	})
	return n
}

func (n *Node) hasStateFile() bool { return n.config.StateFile != "" || n.config.DataDir != "" }

// ID returns the node ID.
func (n *Node) ID() string { return n.node.ID() }

// Cluster returns the name of the cluster, which is the same in all simulations.
func (n *Node) Cluster() string { return sim.ClusterName }

// Index returns the index of the node in Cluster.Nodes.
func (n *Node) Index() int { return n.node.Index() }

// String returns the node ID. For nil, which stands for all nodes, it returns "all".
func (n *Node) String() string {
	if n == nil {
		return "all"
	}
	return n.ID()
}

// address returns the address of the node. For nil it returns the zero address, which
// stands for all nodes.
func (n *Node) address() netip.AddrPort {
	if n == nil {
		return netip.AddrPort{}
	}
	return n.node.Address()
}

// Running reports whether the node has a process. A paused process counts.
func (n *Node) Running() bool { return n.node.Running() }

// Joined reports whether the node runs and has joined.
func (n *Node) Joined() bool { return n.Running() && n.machine.HasJoined() }

// Observer reports whether the node is an observer. An observer sees the members, but is
// not a member.
func (n *Node) Observer() bool { return n.config.Observer }

// Zone returns Config.Zone.
func (n *Node) Zone() string { return n.config.Zone }

// Isolated reports whether no other node responds to this one. Its view then shows all
// others as dead.
func (n *Node) Isolated() bool { return n.Running() && n.node.Isolated() }

// Generation returns the node's generation. It is 0 if the node does not run or has not
// joined.
func (n *Node) Generation() hearsay.Generation { return hearsay.Generation(n.node.Generation()) }

// View returns the node's view of the cluster. If the node does not run, it returns the
// last view.
func (n *Node) View() *hearsay.View {
	if view := n.node.View(); view != nil {
		return view
	}
	return &hearsay.View{Self: n.ID()}
}

// Members returns the live members in the node's view, sorted by ID. It includes the
// node itself.
func (n *Node) Members() iter.Seq[hearsay.Member] { return n.View().Members() }

// RoundTrip returns the round trip to a live member, as the method of hearsay.Node does.
func (n *Node) RoundTrip(id string) (roundTrip time.Duration, ok bool) {
	if n.machine == nil {
		return 0, false
	}
	return n.machine.RoundTrip(n.View(), id)
}

// Nearest returns up to k live members for which filter is true, as the method of hearsay.Node does.
func (n *Node) Nearest(k int, filter func(hearsay.Member) bool) []hearsay.Member {
	if n.machine == nil {
		return nil
	}
	return n.machine.Nearest(n.View(), k, filter)
}

// Err returns nil while the node runs, and else the reason why its last process stopped, as the method of
// hearsay.Node does.
func (n *Node) Err() error {
	if n.machine == nil {
		return hearsay.ErrClosed
	}
	return n.machine.Err()
}

// Logger returns a logger whose lines are part of the event log. See Options.Log.
func (n *Node) Logger() *slog.Logger { return n.node.Logger() }

// Report replaces what a library has reported, as the method of hearsay.Node does.
func (n *Node) Report(library string, report hearsay.Report) {
	if n.Running() {
		n.machine.Report(library, report)
	}
}

// Findings returns the problems that the node knows, as the method of hearsay.Node does. The error matches
// hearsay.ErrClosed if the node does not run.
func (n *Node) Findings() ([]hearsay.Finding, error) {
	if !n.Running() {
		return nil, n.Err()
	}
	return diagnosis.Find(n.machine.Facts(membership.Instant(n.node.Clock()))), nil
}

// Sent returns the number of envelopes that all processes of the node have sent, and
// their total size in bytes.
func (n *Node) Sent() (packets, bytes uint64) { return n.node.Sent() }

// Now returns the cluster time, as the method of hearsay.Node does, or the wall clock of the host while no process runs. Each run
// begins on 1 January 2000.
func (n *Node) Now() time.Time {
	if !n.Running() {
		return n.node.Wall()
	}
	return n.machine.Now()
}

// Rand returns a source of random numbers for the service, derived from the seed. Each
// process gets a different one.
func (n *Node) Rand() *rand.Rand {
	if n.process == nil {
		return n.node.Stream("service")
	}
	return n.process.rand
}

package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// Observers: no table has a record of an observer.
type Observers struct{}

// Node implements sim.NodeChecker.
func (Observers) Node(c *sim.Cluster, n *sim.Node) error {
	if c.Members() == c.Running() || !n.TableChanged() {
		return nil
	}
	for _, o := range c.Nodes() {
		if o.Observer() && n.Coordinator().Table().LookupID(o.ID()) != nil {
			return fmt.Errorf("the table has a record of the observer %s", o.ID())
		}
	}
	return nil
}

// quarantineDelay is the time that a node may show a member after the start of its
// quarantine: views change at the next gossip interval.
const quarantineDelay = time.Second

// Quarantine: a node does not show a quarantined member, and sends it nothing.
type Quarantine struct{}

// Node implements sim.NodeChecker.
func (Quarantine) Node(c *sim.Cluster, n *sim.Node) error {
	if !n.HasQuarantines() {
		return nil
	}
	for _, other := range c.Nodes() {
		if !n.Quarantines(other, quarantineDelay) {
			continue
		}
		if m, shown := n.Coordinator().View().Get(other.ID()); shown {
			return fmt.Errorf("%s is in quarantine and shown as %v", other.ID(), m.Status)
		}
	}
	return nil
}

// Submitted implements sim.SubmitChecker. It is not a SendChecker, since envelopes
// from before the quarantine may still wait in the transport.
func (Quarantine) Submitted(c *sim.Cluster, n *sim.Node, out transport.Outbound) error {
	if !n.HasQuarantines() {
		return nil
	}
	for _, other := range c.Nodes() {
		if other.Address() == out.Target && n.Quarantines(other, 0) && knowsAddress(n, other) && !isShared(c, n, other) {
			return fmt.Errorf("%s is in quarantine, and the node sends to it", other.ID())
		}
	}
	return nil
}

// knowsAddress reports whether a node knows the present address of another. Without
// it, the node cannot know that it sends to a quarantined member.
func knowsAddress(n, other *sim.Node) bool {
	e := n.Coordinator().Table().LookupID(other.ID())
	return e != nil && slices.ContainsFunc(e.Endpoints(), func(at membership.Endpoint) bool { return at.Address == other.Address() })
}

// isShared reports whether another host has the address of a quarantined member, or a node knows
// another member there. It may send there, for example an answer.
func isShared(c *sim.Cluster, n, quarantined *sim.Node) bool {
	for _, other := range c.Nodes() {
		if other != quarantined && other.External() == quarantined.Address() {
			return true
		}
	}
	for e := range n.Coordinator().Table().All() {
		if e.ID() != quarantined.ID() && e.ListensAt(memory.NetworkName, quarantined.Address()) {
			return true
		}
	}
	return false
}

// convergence: when a node reports convergence, the users of every other live member have seen
// the same view. After a wait, it is enough that the members from before the wait show that view or a later one.
type convergence struct {
	seen perProcess[seenViews]
}

// seenViews has the last view of a process with each hash, and the time of its waits for convergence so far.
type seenViews struct {
	byHash map[uint64]*membership.View
	waited time.Duration
}

// Node implements sim.NodeChecker.
func (k *convergence) Node(c *sim.Cluster, n *sim.Node) error {
	if c.Options().Checking == sim.CheckEveryStep {
		seen, view := k.seen.of(n), n.Coordinator().View()
		if seen.byHash == nil {
			seen.byHash = make(map[uint64]*membership.View)
		}
		seen.byHash[view.Hash] = view
	}
	return nil
}

// Event implements sim.EventChecker.
func (k *convergence) Event(c *sim.Cluster, n *sim.Node, event membership.Event) error {
	reported, ok := event.(membership.Converged)
	if !ok || c.Options().Checking != sim.CheckEveryStep {
		return nil
	}
	seen, view := k.seen.of(n), n.Coordinator().View()
	wait := n.Coordinator().Stats().ConvergenceWaits.Sum - seen.waited
	seen.waited += wait
	if wait > 0 && view.Hash != reported.Hash && seen.byHash[reported.Hash] != nil {
		view = seen.byHash[reported.Hash]
	}
	if reported.Hash != view.Hash || reported.Members != view.Len() {
		return fmt.Errorf("reports convergence on %d members, %x, and shows %d, %x", reported.Members, reported.Hash, view.Len(), view.Hash)
	}
	for m := range view.Members() {
		other := c.NodeOf(m)
		if other == nil || other == n || k.seen.of(other).byHash[reported.Hash] != nil {
			continue
		}
		if wait == 0 {
			return fmt.Errorf("reports convergence on %x, which %s never showed", reported.Hash, other.ID())
		}
		e := n.Coordinator().Table().LookupID(m.ID)
		if e == nil || !e.Live() || e.VerdictChangedAt() > membership.Instant(n.Clock()-wait) || other.Running() && other.Uptime() < wait {
			continue
		}
		if id := firstOutdated(other, view); id != "" {
			return fmt.Errorf("reports convergence on %x, and %s shows an earlier record of %s", reported.Hash, other.ID(), id)
		}
	}
	return nil
}

// firstOutdated returns a live member of a view of which a node shows an earlier record or none, or "".
func firstOutdated(n *sim.Node, view *membership.View) (id string) {
	for m := range view.Members() {
		shown, isShown := n.Coordinator().View().Get(m.ID)
		switch {
		case !isShown && n.HasQuarantines(), shown.Generation > m.Generation:
		case shown.Generation < m.Generation, shown.Status.Live() && shown.Version < m.Version:
			return m.ID
		}
	}
	return ""
}

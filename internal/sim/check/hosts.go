package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/membership"
)

const (
	// foundWithin is the time after a change of its address in which a node must be live for all.
	foundWithin = 15 * time.Second
	// A node must not see more than maxHostChanges of the status of a member in steadyFor because of the
	// member's host: it is suspect, then dead. A member with an old record may reach it once more. Then it
	// returns once, and is suspect and dead again.
	maxHostChanges = 5
	steadyFor      = time.Hour
)

// hosts: after a change of its host, a member that no other node reaches is dead once, and does not
// flap. A member that has another address is live for all a moment later.
//
// The rules hold without packet loss and without other faults.
type hosts struct {
	seen perProcess[map[*sim.Node]*hostStatuses]
}

// hostStatuses has the times of the status changes of a process since the last change of its host.
type hostStatuses struct {
	host       sim.HostChange
	generation membership.Generation
	times      []time.Duration
}

// Event implements sim.EventChecker.
func (h *hosts) Event(c *sim.Cluster, n *sim.Node, event membership.Event) error {
	e, ok := event.(membership.MemberStatusChanged)
	if !ok || c.Monitor().Disturbed || n.Impaired() || min(e.From, e.Member.Status) <= membership.StatusJoining {
		return nil
	}
	subject := c.NodeOf(e.Member)
	if subject == nil || subject == n || c.Network().RecentlySplit(n, subject) {
		return nil
	}
	change, ok := subject.HostChange()
	if !ok || c.Now() < change.At {
		return nil
	}
	all := h.seen.of(n)
	if *all == nil {
		*all = make(map[*sim.Node]*hostStatuses)
	}
	last := (*all)[subject]
	if last == nil || last.host != change || last.generation != e.Member.Generation {
		last = &hostStatuses{host: change, generation: e.Member.Generation}
		(*all)[subject] = last
		if e.Member.Status == membership.StatusUp {
			return nil // the end of an earlier fault, or a restart
		}
	}
	for len(last.times) > 0 && c.Now()-last.times[0] > steadyFor {
		last.times = last.times[1:]
	}
	last.times = append(last.times, c.Now())
	if len(last.times) > maxHostChanges && !hasDeafNode(c, subject) {
		return fmt.Errorf("the status of %s has changed %d times since %v, although its host has not changed since %v",
			subject.ID(), len(last.times), last.times[0], change.At)
	}
	return nil
}

// hasDeafNode reports whether a node other than the given one receives nothing. It does not learn the new
// address of a member, and may reach it at the old one again and again.
func hasDeafNode(c *sim.Cluster, except *sim.Node) bool {
	return slices.ContainsFunc(c.Nodes(), func(n *sim.Node) bool {
		change, ok := n.HostChange()
		return ok && n != except && !change.After
	})
}

// Node implements sim.NodeChecker.
func (h *hosts) Node(c *sim.Cluster, n *sim.Node) error {
	// A new process gets the same time, to find and to be found: it can have joined through another new one, which
	// knew no member yet.
	if !c.Network().HasHosts() || c.Monitor().Disturbed || n.Impaired() || !showsJoin(n) || n.Clock() < foundWithin {
		return nil
	}
	for _, subject := range c.Nodes() {
		change, ok := subject.HostChange()
		if !ok || !change.Before || !change.After || c.Now() < change.At+foundWithin || !subject.Joined() || subject.Clock() < foundWithin || subject.Observer() {
			continue
		}
		if c.Network().RecentlySplit(n, subject) {
			continue
		}
		m, _ := n.View().Get(subject.ID())
		hasLeft := m.Status == membership.StatusRemoved && subject.IsLeaving() // its process ends a moment later
		if !m.Status.Live() && !hasLeft {
			return fmt.Errorf("%s is shown as %v, %v after its address has changed", subject.ID(), m.Status, c.Now()-change.At)
		}
	}
	return nil
}

// showsJoin reports whether a node has joined for its users, too. The view that has the members follows
// the table within a gossip interval.
func showsJoin(n *sim.Node) bool {
	if !n.Joined() {
		return false
	}
	if n.Observer() {
		return n.View().Len() > 0
	}
	self, ok := n.View().Get(n.ID())
	return ok && self.Status != membership.StatusJoining
}

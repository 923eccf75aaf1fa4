package check

import (
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/membership"
)

// NoFalseDeath: without packet loss and without a fault at any running node, no
// node shows a running member as dead. Faults of hosts affect only the nodes on them, and all others
// must stay live.
//
// Reports across a split and reports of isolated nodes do not count. Neither does the first report of a node that has
// just joined, because it may have it from the other side of a split. An isolated node
// shows all other nodes as dead, even nodes on its own side of a split. A node that delays its
// return knows that it was dead. Others may learn a moment too late that the delay has ended. What a node reads from its state file
// at its start is no new report: this rule has judged it in the earlier process. It does count if another node believes it.
type NoFalseDeath struct{}

// Event implements sim.EventChecker.
func (NoFalseDeath) Event(c *sim.Cluster, n *sim.Node, event membership.Event) error {
	e, ok := event.(membership.MemberStatusChanged)
	if !ok || e.Member.Status != membership.StatusDead || c.Monitor().Disturbed {
		return nil
	}
	subject := c.NodeOf(e.Member)
	if subject == nil || subject == n || subject.Impaired() || n.Isolated() || c.Network().RecentlySplit(n, subject) {
		return nil
	}
	if e.From == membership.StatusUnknown && n.Starts() > 1 && n.Uptime() == 0 {
		return nil
	}
	isSplitFromSubject := func(other *sim.Node) bool { return c.Network().RecentlySplit(other, subject) }
	if e.From == membership.StatusUnknown && slices.ContainsFunc(c.Nodes(), isSplitFromSubject) {
		return nil
	}
	if subject.KnowsReturning(subject.ID()) || n.KnowsReturning(subject.ID()) {
		return nil
	}
	return fmt.Errorf("%s is shown Dead at generation %v, incarnation %d, and runs", e.Member.ID, e.Member.Generation, e.Member.Incarnation)
}

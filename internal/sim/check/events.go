package check

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/membership"
)

// eventOrder: the status changes that a node publishes about a member are possible
// transitions.
type eventOrder struct {
	published perProcess[publishedStatuses]
	members   memberIndex
}

// publishedStatuses has the last published status of each member.
type publishedStatuses struct {
	members []publishedStatus
	// isolated reports whether the node shows all others as dead.
	isolated bool
}

// publishedStatus is zero, with StatusUnknown, until the first event about a member.
type publishedStatus struct {
	generation  uint64
	incarnation uint32
	status      membership.Status
}

func statusOf(m membership.Member) publishedStatus {
	return publishedStatus{generation: uint64(m.Generation), incarnation: m.Incarnation, status: m.Status}
}

func newEventOrder() *eventOrder { return &eventOrder{members: make(memberIndex)} }

// Event implements sim.EventChecker.
func (o *eventOrder) Event(_ *sim.Cluster, n *sim.Node, event membership.Event) error {
	published := o.published.of(n)
	switch e := event.(type) {
	case membership.Isolated:
		published.isolated = !e.Recovered
	case membership.TopologyUpdated:
		if !e.Full {
			return nil
		}
		// A node that starts converged publishes its first members in one update.
		for _, m := range e.Changed {
			if last := element(o.members, &published.members, m.ID); last.status == membership.StatusUnknown {
				*last = statusOf(m)
			}
		}
	case membership.MemberStatusChanged:
		return published.change(n, element(o.members, &published.members, e.Member.ID), e)
	}
	return nil
}

// change compares a status change with the last published status, and records it.
func (p *publishedStatuses) change(n *sim.Node, last *publishedStatus, e membership.MemberStatusChanged) error {
	before, now := *last, statusOf(e.Member)
	if before.status != e.From {
		return fmt.Errorf("%s was shown as %v, and changes from %v to %v", e.Member.ID, before.status, e.From, now.status)
	}
	*last = now
	switch {
	case now.status == membership.StatusUnknown:
		*last = publishedStatus{} // the node has forgotten the member
		return nil
	case now.status == membership.StatusDead && (p.isolated || n.KnowsReturning(e.Member.ID)):
		// No node declared the member dead, or it has refuted the verdict already.
		*last = publishedStatus{status: membership.StatusDead}
	}
	if problem := transitionProblem(before, now); problem != "" {
		return fmt.Errorf("%s, from %v (generation %x, incarnation %d) to %v (generation %x, incarnation %d): %s",
			e.Member.ID, before.status, before.generation, before.incarnation, now.status, now.generation, now.incarnation, problem)
	}
	return nil
}

// transitionProblem returns the reason why a transition is impossible, or "".
func transitionProblem(before, now publishedStatus) string {
	switch {
	case before.status == membership.StatusUnknown || now.generation > before.generation:
		return ""
	case now.generation < before.generation:
		return "the generation decreased"
	case before.status == now.status:
		return "the status is unchanged"
	case now.incarnation < before.incarnation && now.status != membership.StatusDead:
		return "the incarnation decreased"
	case before.status == membership.StatusRemoved:
		return "Removed is final for a generation"
	case before.status == membership.StatusDead && now.status.Live() && now.incarnation == before.incarnation:
		return "a dead member returned without a refutation"
	case before.status == membership.StatusUp && now.status == membership.StatusJoining:
		return "a generation joins only once"
	case before.status == membership.StatusLeaving && (now.status == membership.StatusUp || now.status == membership.StatusJoining):
		return "a leaving member cannot stay"
	}
	return ""
}

// views: the published topology updates, applied in order, give the node's view.
type views struct {
	built perProcess[builtView]
}

type builtView struct {
	started bool
	builder membership.ViewBuilder
	version uint64
}

// Event implements sim.EventChecker.
func (v *views) Event(c *sim.Cluster, n *sim.Node, event membership.Event) error {
	e, ok := event.(membership.TopologyUpdated)
	if !ok || c.Options().Checking != sim.CheckEveryStep {
		return nil
	}
	built := v.built.of(n)
	if !built.started {
		built.started = true
		built.builder.Apply(membership.TopologyUpdated{View: e.View, Full: true}) // as a new subscriber
	}
	// A quarantine publishes an update without changes, and with the same version.
	unchanged := e.View.Version == built.version && len(e.Changed) == 0
	if e.View.Version <= built.version && !unchanged {
		return fmt.Errorf("view %d follows view %d", e.View.Version, built.version)
	}
	built.version = e.View.Version
	if view := built.builder.Apply(e); view == nil || !view.Equal(e.View) {
		return fmt.Errorf("the events up to view %d give\n%v\nand the node has\n%v", e.View.Version, view, e.View)
	}
	return nil
}

package membership

import (
	"slices"
	"strings"
)

// A stale view may show running members as dead, because this node is cut off from them. Routing by it would drop healthy
// services, so View.LastGood keeps the members that fell silent together (partition_outage.go). This file computes where
// LastGood differs from the view. viewPublisher.showFreshness calls it for each new stale view.

// maxUnwitnessedPorts is how many members View.LastGood may mark as unreachable for a closed port while this node is cut
// off, so that no member can confirm the reports. More closed ports are as likely a new firewall rule on all hosts, which
// must not empty the load balancers.
const maxUnwitnessedPorts = 2

// lastGoodMembers returns the members that View.LastGood shows differently from a stale view, sorted by ID.
func (a *assessor) lastGoodMembers() []viewMember {
	members := a.outage.members()
	if a.doubt == doubtCutOff {
		members = a.withUnwitnessedPorts(members)
	}
	if self, ok := a.selfAsLive(); ok {
		members = append(members, self)
	}
	slices.SortFunc(members, func(x, y viewMember) int { return strings.Compare(x.ID(), y.ID()) })
	return members
}

// selfAsLive returns this node as a live member, if it is up although its view shows it as dead. Others may not hear the
// node, but it knows that its own services run.
func (a *assessor) selfAsLive() (self viewMember, ok bool) {
	if a.stage != stageUp || a.view.status(a.cfg.ID) != StatusDead {
		return viewMember{}, false
	}
	return newViewMember(a.table, a.table.Self(), StatusUp), true
}

// withUnwitnessedPorts appends the live members that are marked as unreachable for a closed port. If the result has more
// than maxUnwitnessedPorts such marks, it clears them all.
func (a *assessor) withUnwitnessedPorts(members []viewMember) []viewMember {
	for m := range a.view.live.All() {
		if m.isUnreachable {
			members = append(members, m)
		}
	}
	if countFunc(members, func(m viewMember) bool { return m.isUnreachable }) > maxUnwitnessedPorts {
		for i, m := range members {
			members[i] = m.unreachableIf(false)
		}
	}
	return members
}

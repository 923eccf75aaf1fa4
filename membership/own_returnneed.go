package membership

import hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"

// returnNeed tells a node that delays its return whether the cluster can do without it. The delay protects the work that
// other members have taken over. If they are gone, or have no majority without this node, it would only prolong an outage.
// The same holds if they are too few for the replicas of a service, which says so in the hints.
//
// It follows one member that says in each envelope, from since to lastAt, that it has no lasting majority.
type returnNeed struct {
	key           uint64
	since, lastAt Instant
}

// needPeriods is the time in which a member that has started, or lost a poll, gets a lasting majority if there is one.
const needPeriods = catchUpPeriods + lagPeriods

// noteNeed notes what a live member says about its majority.
func (o *ownRecord) noteNeed(from *sender) {
	n, key := &o.need, from.envelope.Sender
	lacksMajority := from.entry.OwnStatus() == StatusUp && hasFlag(from, hearsayv1.EnvelopeFlagMinority|hearsayv1.EnvelopeFlagNewcomer)
	switch {
	case o.selfState != selfReturning, key == n.key && !lacksMajority:
		*n = returnNeed{}
	case !lacksMajority:
	case n.key == 0 || n.lastAt < o.afterPeriods(-needPeriods):
		*n = returnNeed{key, o.now, o.now}
	case key == n.key:
		n.lastAt = o.now
	}
}

// isNeeded reports whether the node must return without further delay.
func (o *ownRecord) isNeeded() bool {
	lacksMajority := o.need.lastAt.Sub(o.need.since) >= needPeriods*o.cfg.ProbeInterval
	return len(o.table.Peers()) == 0 || lacksMajority || o.hints.isReturnNeeded
}

package membership

import (
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
)

// This file keeps the death of many workers, such as batch jobs, from stopping the gossip lease (lease.go).
//
// A process uses leases if it has opened a placement, or called WatchContact. Every other process is a worker. A feature bit
// in each member's record says which it is. A record without room for features has neither.
//
// To keep its lease, a node must win polls: a majority of the live and the recently dead members must acknowledge its probes.
// Dead workers count there, because they may be running behind a partition, and voting for a member on that side. But if all
// members that use leases vote in this node's poll, the other side has nobody to vote for, so the poll is won however many
// workers are dead. That overlooks a process that begins to use leases behind the partition:
// docs/reference/gossip-lease.md states this limit.

// publishLeaseUse publishes in the node's record that it uses leases. Coordinator.Tick calls it first, so that
// the gossip and the view of the same tick have the new record.
func (l *gossipLease) publishLeaseUse() {
	if l.cfg.features&records.FeatureContender != 0 {
		return
	}
	if !l.isWatched && !l.hasNewPlacement() {
		return
	}
	l.cfg.features |= records.FeatureContender
	if l.hasRecord() && l.table.Self().Live() {
		l.own.publishStatus()
	}
}

// hasNewPlacement reports whether the node's state has changed since the last call, and has a placement.
func (l *gossipLease) hasNewPlacement() bool {
	published := l.own.state.own
	if published == nil || published.Hash() == l.searchedState {
		return false
	}
	l.searchedState = published.Hash()
	for change := range published.All() {
		if change.Type == unlinked.PlacementAdvertType {
			return true
		}
	}
	return false
}

// isWonWithoutWorkers reports whether a poll is won because only workers are dead or have not voted. votes tells whether a
// member has voted. Three more conditions apply:
//
//   - The votes are a majority of the live members. So the only member that uses leases still loses its lease if it is cut off.
//   - At least one member that uses leases is not provisional. Otherwise placements that open during a partition would win
//     on both sides.
//   - The record of each member says what it is. Without that, it may use leases or not.
func (v *voterSet) isWonWithoutWorkers(view *View, votes func(id string) bool) bool {
	if len(v.deaths) == 0 {
		return false
	}
	for id, at := range v.deaths {
		stillCounts := at[forLease] != Never
		if stillCounts && !v.isWorker(id) {
			return false
		}
	}
	areAllProvisional := true
	for m := range view.live.All() {
		id := m.ID()
		if v.isWorker(id) {
			continue
		}
		if !votes(id) || !v.usesLeases(id) {
			return false
		}
		if !v.provisional[id] {
			areAllProvisional = false
		}
	}
	var live voterSet // the zero value counts no dead members
	return !areAllProvisional && live.isMajority(view, votes, nil)
}

func (v *voterSet) isWorker(id string) bool   { return v.hasFeature(id, records.FeatureWorker) }
func (v *voterSet) usesLeases(id string) bool { return v.hasFeature(id, records.FeatureContender) }

func (v *voterSet) hasFeature(id string, feature uint64) bool {
	e := v.table.LookupID(id)
	return e != nil && v.table.HasFeature(e, feature)
}

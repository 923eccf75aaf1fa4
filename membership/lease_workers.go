package membership

import (
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
)

// This file keeps the death of many workers, such as batch jobs, from stopping the gossip lease (lease.go).
//
// A contender is a process that can hold leases: it has opened a placement, or called WatchContact. Every other process is
// a worker. A feature bit in each member's record says which it is. Records of release 0.3 and earlier have neither bit.
//
// To keep its lease, a node must win polls: a majority of the electorate, which is the live and the recently dead members,
// must acknowledge its probes. Dead workers count there, because they may be running behind a partition, and voting for a
// contender on that side. But if all contenders vote in this node's poll, the other side has nobody to vote for, so the
// poll is won however many workers are dead. That overlooks a process that becomes a contender behind the partition:
// docs/reference/gossip-lease.md states this limit.

// announceContender publishes in the node's record that it has become a contender. Coordinator.Tick calls it first, so that
// the gossip and the view of the same tick have the new record.
func (l *lease) announceContender() {
	if l.cfg.features&records.FeatureContender != 0 {
		return
	}
	// isOn means that WatchContact was called.
	if !l.isOn {
		if !l.hasNewPlacement() {
			return
		}
	}
	l.cfg.features |= records.FeatureContender
	if l.hasRecord() && l.table.Self().Live() {
		l.own.publishStatus()
	}
}

// hasNewPlacement reports whether the node's state has changed since the last call, and has a placement.
func (l *lease) hasNewPlacement() bool {
	// own is the replicated state that this node publishes.
	own := l.own.state.own
	if own == nil || own.Hash() == l.searchedState {
		return false
	}
	l.searchedState = own.Hash()
	for change := range own.All() {
		if change.Type == unlinked.PlacementAdvertType {
			return true
		}
	}
	return false
}

// isWonByContenders reports whether a poll is won because all dead members are workers, and all contenders vote. votes
// tells whether a member has voted. Three more conditions apply:
//
//   - The votes are a majority of the live members. So the lease of a sole contender still ends when it is cut off.
//   - At least one contender is no newcomer, that is, it has had a lasting majority before. Otherwise placements that open
//     during a partition would win on both sides.
//   - No member runs release 0.3 or earlier. Such a member would go on counting the dead workers.
func (v *electorate) isWonByContenders(view *View, votes func(id string) bool) bool {
	if len(v.deaths) == 0 {
		return false
	}
	for id, at := range v.deaths {
		// at[forLease] is the time of the death, or Never once the lease has stopped counting the member.
		stillCounts := at[forLease] != Never
		if stillCounts && !v.announces(id, records.FeatureWorker) {
			return false
		}
	}
	hasEstablished := false
	for m := range view.live.All() {
		id := m.ID()
		if v.announces(id, records.FeatureWorker) {
			continue
		}
		if !votes(id) || !v.announces(id, records.FeatureContender) {
			return false
		}
		if !v.newcomers[id] {
			hasEstablished = true
		}
	}
	var live electorate // the zero value counts no dead members
	return hasEstablished && live.isMajority(view, votes, nil)
}

// announces reports whether the latest record of a member has a feature.
func (v *electorate) announces(id string, feature uint64) bool {
	e := v.table.LookupID(id)
	return e != nil && v.table.HasFeature(e, feature)
}

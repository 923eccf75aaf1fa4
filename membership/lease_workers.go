package membership

import (
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/state"
)

// A contender is a process that has opened a placement or turned its lease on. All others are workers. The record of a
// member says which it is. That of an earlier version says neither.
//
// Dead workers stay in the electorate, because they may run behind a split, and vote for a contender there. But if all
// contenders answer a poll, there is none to vote for. So such a poll is won however many workers are dead. It does not
// know of a process that becomes a contender behind the split: docs/reference/gossip-lease.md states that limit.

// placementType is the type of the state in which a member publishes its placements.
var placementType = state.TypeID("hearsay.v1.PlacementState")

// announceContender publishes that this node has become a contender. It comes first in a tick, so that the updates and the
// view of that tick have the record.
func (l *lease) announceContender() {
	if l.cfg.features&records.FeatureContender != 0 || !l.isOn && !l.hasNewPlacement() {
		return
	}
	l.cfg.features |= records.FeatureContender
	if l.hasRecord() && l.table.Self().Live() {
		l.own.publishStatus()
	}
}

// hasNewPlacement reports whether the node's state has changed since the last call, and has a placement.
func (l *lease) hasNewPlacement() bool {
	own := l.own.state.own
	if own == nil || own.Hash() == l.searchedState {
		return false
	}
	l.searchedState = own.Hash()
	for change := range own.All() {
		if change.Type == placementType {
			return true
		}
	}
	return false
}

// isWonByContenders reports whether all dead members are workers, and all contenders vote. Three things must hold besides:
//
//   - The votes are a majority of the live members. So the lease of an only contender still ends when it is cut off.
//   - One contender is no newcomer. Otherwise placements that open during a split would win on both sides.
//   - No member has an earlier version. It would go on counting the workers that the others forget.
func (v *electorate) isWonByContenders(view *View, votes func(id string) bool) bool {
	if len(v.deaths) == 0 {
		return false
	}
	for id, at := range v.deaths {
		if at[forLease] != Never && !v.announces(id, records.FeatureWorker) {
			return false
		}
	}
	hasOlder := false
	for m := range view.live.All() {
		id := m.ID()
		if v.announces(id, records.FeatureWorker) {
			continue
		}
		if !votes(id) || !v.announces(id, records.FeatureContender) {
			return false
		}
		hasOlder = hasOlder || !v.newcomers[id]
	}
	var live electorate
	return hasOlder && live.isMajority(view, votes, nil)
}

// announces reports whether the latest record of a member has a feature.
func (v *electorate) announces(id string, feature uint64) bool {
	e := v.table.LookupID(id)
	return e != nil && v.table.HasFeature(e, feature)
}

package replicas

import (
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/state/replica"
)

// Before its first value of a message, a node publishes the outline of the message: the types of its fields. The outline
// has a slot of its own, which no replica gets. This file connects a Set to its typeChecks.

// CheckTypes makes the set publish and compare the outline of a message. Call it while its replica is attaching.
func (s *Set) CheckTypes(set, name string, fields []replica.Field) {
	if isBuiltIn(name) {
		return
	}
	if s.checks == nil {
		s.checks = map[uint32]*typeCheck{}
	}
	s.checks[state.TypeID(name)] = newTypeCheck(set, name, fields)
}

// isBuiltIn reports whether a message is one of hearsay's own, whose fields never change their types.
func isBuiltIn(name string) bool { return strings.HasPrefix(name, "hearsay.") }

// withOutline puts the outline of a message before its first value. The changes of a replica all have one type.
func (s *Set) withOutline(changes []state.Change) []state.Change {
	at := slices.IndexFunc(changes, func(ch state.Change) bool { return !ch.Deleted })
	if at < 0 || s.checks[changes[at].Type] == nil {
		return changes
	}
	outline := s.checks[changes[at].Type].published
	if _, isWritten := s.coordinator.OwnState().Get(outline.Slot); isWritten {
		return changes
	}
	return append([]state.Change{outline}, changes...)
}

// checked returns the updates that the replica of a type may see. It overwrites its argument.
func (s *Set) checked(typeID uint32, updates []replica.Update) []replica.Update {
	check := s.checks[typeID]
	if check == nil {
		return updates
	}
	passed := updates[:0]
	for _, u := range updates {
		if u.Kind != replica.Changed || u.Member == s.self || check.admit(u.Member, &u.Change) {
			passed = append(passed, u)
		}
	}
	return passed
}

// noteOutlines handles changes of slots with outlines.
func (s *Set) noteOutlines(updates []replica.Update) {
	for _, u := range updates {
		if check := s.checks[u.Change.Field]; check != nil && u.Member != s.self && u.Change.Slot == check.published.Slot {
			check.noteOutline(u.Member, u.Change.Value)
		}
	}
}

// feedWaiting feeds the state of the members whose types have become known. No recorded change may be pending.
func (s *Set) feedWaiting() {
	for typeID, check := range s.checks { // in any order: replicas are independent
		for _, id := range check.endWaits(s.coordinator.StateOf) {
			updates := []replica.Update{{Kind: replica.Reset, Member: id}}
			updates = appendState(updates, id, s.coordinator.StateOf(id), typeID)
			s.open[typeID].Feed(s.checked(typeID, updates))
			s.hasNewState = true
		}
	}
}

// Differences returns a text for each way in which a field differs from the node's schema, with the sorted IDs of the
// live members that have it.
func (s *Set) Differences() map[string][]string {
	members := map[string][]string{}
	view := s.coordinator.View()
	for _, check := range s.checks {
		for id, withheld := range check.withheld {
			if m, ok := view.Get(id); !ok || !m.Status.Live() {
				continue
			}
			for _, text := range withheld {
				if ids := members[text]; len(ids) == 0 || ids[len(ids)-1] != id { // once for all entries of a map
					members[text] = append(ids, id)
				}
			}
		}
	}
	for _, ids := range members {
		slices.Sort(ids)
	}
	return members
}

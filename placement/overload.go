package placement

import (
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// The replicas of a shard go to different zones, so the members of a small zone own far more than their share, which is
// their part of the total weight. A missing or misspelled zone has this effect. This file detects it, for the finding
// "uneven_zones".

const (
	// overloadFactor is the multiple of its share at which a member counts as overloaded. If zones have equal sizes, the
	// absence of one member does not push the others that far.
	overloadFactor = 2
	// minExcess is how many shards above its share an overloaded member must own, because small numbers are uneven by
	// chance.
	minExcess = 8
	// overloadPatience is how long an overload must last to be reported, so that members can start, or restart in
	// batches.
	overloadPatience = time.Minute
)

// longOverload checks the current table, and returns the finding if an overload has lasted for overloadPatience, or else
// nil. Shards.report calls it, under mu.
func (s *Shards) longOverload() *hearsay.Finding {
	table := s.Table()
	if table != s.reported.table {
		s.overload = s.findOverload(table)
	}
	if !s.hasLasted(&s.overloaded, s.overload != nil, overloadPatience, func() hearsay.Finding { return *s.overload }) {
		return nil
	}
	return s.overload
}

// findOverload returns a finding if a table overloads this member, and otherwise nil.
func (s *Shards) findOverload(t *Table) *hearsay.Finding {
	// Any weight above 0 selects the part of t.members that gets shards, which is sorted by ID.
	at, isOwner := slices.BinarySearchFunc(t.members, Member{ID: s.self, Weight: 1}, compareMembers)
	if !isOwner || s.config.Copies == 1 {
		return nil
	}
	self := t.members[at]
	weights := map[string]int{}
	total := 0
	largest := self.Zone
	for _, m := range t.members {
		total += m.Weight
		weights[m.Zone] += m.Weight
		if weights[m.Zone] > weights[largest] {
			largest = m.Zone
		}
	}
	if weights[largest] <= overloadFactor*weights[self.Zone] {
		return nil
	}
	owned, replicas := t.replicasOf(at)
	share := float64(replicas) * float64(self.Weight) / float64(total)
	if float64(owned) < max(overloadFactor*share, share+minExcess) {
		return nil
	}
	cause, remedy := explainZone(self.Zone, largest)
	return &hearsay.Finding{
		Kind: "uneven_zones", Nodes: []string{s.self},
		Problem: fmt.Sprintf("owns %d of the %d shards of placement %q, where its share is %.0f: replicas go to different zones, and %s",
			owned, t.Shards(), s.config.Name, share, cause),
		Remedy: remedy + "; to list the zones, run: hearsay members",
	}
}

// replicasOf counts the replicas that are assigned to t.members[member], and the replicas of all members together.
func (t *Table) replicasOf(member int) (own, all int) {
	for _, owners := range t.assigned {
		all += len(owners)
		if slices.Contains(owners, int32(member)) {
			own++
		}
	}
	return own, all
}

// explainZone words the finding, given the names of this member's zone and of the zone with the greatest weight.
func explainZone(own, largest string) (cause, remedy string) {
	switch {
	case own == "":
		return "it has no zone, which counts as a small one", fmt.Sprintf("restart it with the setting zone, such as %q", largest)
	case largest == "":
		return fmt.Sprintf("its zone %q is far smaller than the group of members without one", own),
			"remove its setting zone, or give all members one, with the steps in docs/operate/production.md#introduce-zones"
	}
	return fmt.Sprintf("its zone %q is far smaller than %q", own, largest),
		"correct its setting zone if that is misspelled, or start more members in that zone"
}

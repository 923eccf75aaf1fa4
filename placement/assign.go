package placement

import (
	"math"
	"slices"
)

// assignment computes the owners of all shards for newTable. It works in passes, each of which gives every shard one more
// replica. rule.go defines the pseudorandom distance between a member and a shard.
//
// Each shard prefers the nearest member, and each member the nearest shards, as many as it has room for. A pass finds the
// stable matching of these preferences (Gale, Shapley 1962). There is only one, so the order in which the shards choose
// does not matter.
//
// A slower way to the same result is to sort all pairs of a shard and a member by distance, then by member, then by
// shard, and to match each pair whose shard still needs an owner and whose member has room.
type assignment struct {
	// members has the members, sorted by ID. Everything else refers to a member by its index here.
	members []candidate
	// rankings has the distance function of each member.
	rankings []ranking
	// nearest has the nearest members of each shard, nearest first. tryFindMore extends a list that turns out too short.
	nearest [][]choice
	// owners has the owners of each shard so far, as indexes of members.
	owners [][]int32
}

// candidate is a member that may own shards.
type candidate struct {
	weight int
	// zone numbers the member's zone, from 0.
	zone int32
	// owned is the number of replicas that the member has been given for good.
	owned int
	// room is the number of further replicas that the member accepts in this pass. It can be negative.
	room int
	// accepted has the shards that the member has accepted provisionally in this pass. Once it is full, it is a heap with
	// the farthest shard first, which a nearer shard may displace.
	accepted []choice
}

// choice is a member that a shard may choose, or a shard that a member may accept.
type choice struct {
	distance uint64
	// index is that of the member, or the number of the shard.
	index int32
}

func (c choice) isBefore(o choice) bool {
	if c.distance != o.distance {
		return c.distance < o.distance
	}
	return c.index < o.index
}

// assign returns the owners of each shard, as indexes of members, which must be sorted by ID.
// All shards have the same number of different owners: copies, or all members if there are
// fewer.
func assign(members []Member, shards, copies int) [][]int32 {
	a := &assignment{nearest: make([][]choice, shards), owners: make([][]int32, shards)}
	zones := map[string]int32{}
	zoneOf := make([]int32, len(members))
	for i, m := range members {
		zone, isKnown := zones[m.Zone]
		if !isKnown {
			zone = int32(len(zones))
			zones[m.Zone] = zone
		}
		zoneOf[i] = zone
		a.members = append(a.members, candidate{weight: m.Weight, zone: zone})
		a.rankings = append(a.rankings, newRanking(m, shards))
	}
	for i := range min(copies, len(members)) {
		// The first pass ignores zones, so that each member is the first owner of its share.
		if i == 0 {
			a.findNearest(copies)
			a.addReplica(make([]int32, len(members)), make([]int32, shards))
		} else {
			a.addReplica(zoneOf, a.nextZones(len(zones)))
		}
	}
	return a.owners
}

// nextZones returns the zone for the next replica of each shard: the zone of the nearest member whose zone has no replica
// of the shard yet. If all zones have one, it is the zone of the nearest member that does not own the shard.
func (a *assignment) nextZones(zoneCount int) []int32 {
	next := make([]int32, len(a.owners))
	for shard, owners := range a.owners {
		hasNewZone := len(owners) < zoneCount
		c, _ := a.next(int32(shard), choice{}, func(member int32) bool {
			return !slices.ContainsFunc(owners, func(owner int32) bool {
				isZoneTaken := hasNewZone && a.members[owner].zone == a.members[member].zone
				return owner == member || isZoneTaken
			})
		})
		next[shard] = a.members[c.index].zone
	}
	return next
}

// addReplica runs one pass. groupOf gives the group of each member, and wanted the group from which each shard must get
// its next owner. Groups are zones, except in the first pass, where all members are in group 0.
func (a *assignment) addReplica(groupOf, wanted []int32) {
	a.makeRoom(groupOf, wanted)
	last := make([]choice, len(wanted)) // the latest choice of each shard
	for i := range wanted {
		// A shard that is refused or displaced chooses again, until a member accepts without displacing any.
		for shard := int32(i); shard >= 0; {
			isEligible := func(member int32) bool {
				return groupOf[member] == wanted[shard] && !slices.Contains(a.owners[shard], member)
			}
			c, ok := a.next(shard, last[shard], isEligible)
			if !ok { // no member has room: the nearest one exceeds its capacity
				c, _ = a.next(shard, choice{}, isEligible)
				a.own(shard, c.index)
				break
			}
			last[shard] = c
			shard = a.members[c.index].accept(choice{c.distance, shard})
		}
	}
	for i := range a.members {
		m := &a.members[i]
		for _, p := range m.accepted {
			a.own(p.index, int32(i))
		}
		m.accepted = m.accepted[:0]
	}
}

func (a *assignment) own(shard, member int32) {
	a.owners[shard] = append(a.owners[shard], member)
	a.members[member].owned++
}

// makeRoom sets candidate.room for a pass. The members of a group share its present and its new replicas by weight.
func (a *assignment) makeRoom(groupOf, wanted []int32) {
	groups := make([]struct{ copies, weight int }, len(a.members))
	for _, group := range wanted {
		groups[group].copies++
	}
	for i, m := range a.members {
		groups[groupOf[i]].copies += m.owned
		groups[groupOf[i]].weight += m.weight
	}
	for i := range a.members {
		m, group := &a.members[i], groups[groupOf[i]]
		m.room = a.rankings[i].capacity(group.copies, m.weight, group.weight) - m.owned
	}
}

// accept accepts a shard if the member has room, or if the shard is nearer than the farthest
// accepted one. It returns the shard that is refused or displaced, or -1.
func (c *candidate) accept(p choice) int32 {
	if len(c.accepted) < c.room {
		c.accepted = append(c.accepted, p)
		if len(c.accepted) == c.room {
			for i := c.room / 2; i >= 0; i-- {
				c.sink(i)
			}
		}
		return -1
	}
	if c.room <= 0 || c.accepted[0].isBefore(p) {
		return p.index
	}
	refused := c.accepted[0].index
	c.accepted[0] = p
	c.sink(0)
	return refused
}

// sink restores the heap, whose first shard is the farthest one, after a change at an index.
func (c *candidate) sink(at int) {
	for {
		child := 2*at + 1
		if child+1 < len(c.accepted) && c.accepted[child].isBefore(c.accepted[child+1]) {
			child++
		}
		if child >= len(c.accepted) || c.accepted[child].isBefore(c.accepted[at]) {
			return
		}
		c.accepted[at], c.accepted[child] = c.accepted[child], c.accepted[at]
		at = child
	}
}

// next returns the nearest eligible member for shard that comes after the choice after. The zero choice starts from the
// nearest member.
func (a *assignment) next(shard int32, after choice, isEligible func(member int32) bool) (choice, bool) {
	for i := 0; ; i++ {
		if i == len(a.nearest[shard]) {
			if !a.tryFindMore(shard) {
				return choice{}, false
			}
		}
		if c := a.nearest[shard][i]; after.isBefore(c) && isEligible(c.index) {
			return c, true
		}
	}
}

// moreChoices is the number of members that tryFindMore finds for a shard.
const moreChoices = 32

// findNearest fills a.nearest with the members within a limited distance of each shard. It walks through the shards of
// each member, nearest first, so it does not examine all pairs. The limit affects only the speed, and not the owners.
func (a *assignment) findNearest(copies int) {
	weight := uint64(0)
	for _, m := range a.members {
		weight += uint64(m.weight)
	}
	// limit is chosen so that a shard gets about mean choices. With very many shards, mean is lower, to save memory.
	mean := min(max(8*copies, 1<<17/len(a.nearest)), 32)
	limit := uint64(mean) << logBits * math.MaxUint32 / weight
	size := min(2*mean, len(a.members))
	memory := make([]choice, size*len(a.nearest))
	for shard := range a.nearest {
		a.nearest[shard] = memory[:0:size]
		memory = memory[size:]
	}
	for i := range a.rankings {
		p := &a.rankings[i]
		for rank := range p.ranks() {
			c := choice{p.distance(rank), int32(i)}
			if c.distance > limit {
				break
			}
			if shard := p.shard(rank); shard < len(a.nearest) {
				a.nearest[shard] = insert(a.nearest[shard], c)
			}
		}
	}
}

func insert(list []choice, c choice) []choice {
	list = append(list, c)
	at := len(list) - 1
	for ; at > 0 && c.isBefore(list[at-1]); at-- {
		list[at] = list[at-1]
	}
	list[at] = c
	return list
}

// tryFindMore appends the next few members to the choices of a shard. It returns false if there
// are no more. Few shards need it.
func (a *assignment) tryFindMore(shard int32) bool {
	known := a.nearest[shard]
	if len(known) == len(a.members) {
		return false
	}
	var last choice
	if len(known) > 0 {
		last = known[len(known)-1]
	}
	var found []choice
	for i := range a.rankings {
		p := &a.rankings[i]
		c := choice{p.distance(p.rank(int(shard))), int32(i)}
		isAmongNearest := len(found) < moreChoices || c.isBefore(found[len(found)-1])
		if last.isBefore(c) && isAmongNearest {
			found = insert(found[:min(len(found), moreChoices-1)], c)
		}
	}
	a.nearest[shard] = append(known, found...)
	return true
}

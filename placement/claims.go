package placement

// claimCounts has the claims of the other members. It counts them for each shard, so that a change of one member needs no
// look at the others.
type claimCounts struct {
	cursor entryCursor
	// byMember has the claims of each member that has any, in the form of a ReadySet.
	byMember map[string][]byte
	// counts has the number of members that claim each shard, and all the shards for which that is not 0.
	counts []int32
	all    bitset
}

func newClaimCounts(shards int) *claimCounts {
	all := newBitset(shards)
	return &claimCounts{byMember: map[string][]byte{}, counts: make([]int32, 64*len(all)), all: all}
}

// set replaces the claims of a member. It keeps the slice.
func (c *claimCounts) set(id string, claims []byte) {
	before := c.byMember[id]
	if len(claims) == 0 && len(before) == 0 {
		return
	}
	c.byMember[id] = claims
	if len(claims) == 0 {
		delete(c.byMember, id)
	}
	for at := range c.all {
		was, is := wordOf(before, at), wordOf(claims, at)
		for shard := range shardsIn(at, is&^was) {
			c.counts[shard]++
			c.all.add(shard)
		}
		for shard := range shardsIn(at, was&^is) {
			c.counts[shard]--
			if c.counts[shard] == 0 {
				c.all.remove(shard)
			}
		}
	}
}

package placement

import (
	"maps"
	"sync/atomic"
	"time"
)

// custody has the shards that this member holds, and the steps that lead there. Shards.mu protects it,
// except for taken. review.go drives it.
//
// A member claims a shard, by publishing that, if it is the first owner and sees no claim of another
// member. When all members know its claim, it takes the shard, if it still sees no other claim. Of two members
// that claim a shard, at least one then sees the claim of the other. This does not depend on their tables, so an old
// table delays a takeover, but never causes a second holder.
type custody struct {
	// taken has the fencing token of each shard that this member has taken, or 0.
	taken []atomic.Uint64
	// held has the same shards. claimed has those that the member publishes, and ripe the claims that all
	// members know.
	held, claimed, ripe bitset
	// first has the shards of which this member is the first owner, by table. released are those of parting
	// that it has released while it was.
	table           *Table
	first, released bitset
	// kept has the shards of parting that this member still claims, so that the service has time to release
	// them. It is empty if keeps is false.
	kept  bitset
	keeps bool
	// claims has the claimed shards that this member has not taken since.
	claims map[int]claim
	// parting has the shards that this member held until a moment ago, and arriving those that their
	// previous holder has released to it.
	parting  map[int]parting
	arriving map[int]arriving
	// greatest is the greatest fencing token that this member knows.
	greatest uint64
	// lapses is the Contact.Lapses to which taken applies.
	lapses atomic.Uint32
	// reviews counts the reviews.
	reviews int
	// hasBegun: something that endLag ends has begun since the last review. hasMoved: held has changed.
	hasBegun, hasMoved bool
}

// claim is the claim of a shard.
type claim struct {
	// beganIn is the review that made the claim, or 0 if it is ripe.
	beganIn int
	// fence is the fencing token for the shard. Others have received it before this member takes the
	// shard. It is 0 if another member has claimed the shard, too: then this member needs a greater one.
	fence uint64
}

// parting is a shard that this member held. Until it is forgotten, no other member takes it by time.
type parting struct {
	fence uint64
	// to is the member that gets the shard, or empty if the service has not named it yet.
	to string
	// endedIn is the first review in which this member does not hold the shard.
	endedIn int
}

// arriving is a shard that its previous holder has released to this member.
type arriving struct {
	fence     uint64
	arrivedIn int
}

func newCustody(shards int, keeps bool) *custody {
	return &custody{
		taken: make([]atomic.Uint64, shards), kept: newBitset(shards), keeps: keeps,
		held: newBitset(shards), claimed: newBitset(shards), ripe: newBitset(shards),
		first: newBitset(shards), released: newBitset(shards),
		claims: map[int]claim{}, parting: map[int]parting{}, arriving: map[int]arriving{},
	}
}

// setTable finds the shards of which this member is the first owner.
func (c *custody) setTable(t *Table, self string) {
	if t == c.table {
		return
	}
	c.table = t
	clear(c.first)
	for shard, owners := range t.owners {
		if len(owners) > 0 && owners[0] == self {
			c.first.add(shard)
		}
	}
}

// wanted returns the shards of a word that this member is to hold.
func (c *custody) wanted(at int) uint64 { return c.first[at] &^ c.released[at] }

// end gives up the shards of which this member is not the first owner any more, and stops holding those
// that another member claims. It reports whether the claims have changed.
func (c *custody) end(others bitset) (hasChanged bool) {
	for at := range c.claimed {
		moved := c.claimed[at] &^ c.wanted(at)
		for shard := range shardsIn(at, c.held[at]&(moved|others[at])) {
			c.parting[shard] = parting{fence: c.taken[shard].Swap(0), endedIn: c.reviews}
			if c.keeps {
				c.kept.add(shard)
			}
			c.held.remove(shard)
			c.hasBegun, c.hasMoved = true, true
		}
		lost := moved &^ c.kept[at]
		for shard := range shardsIn(at, lost) {
			delete(c.claims, shard)
		}
		for shard := range shardsIn(at, c.claimed[at]&^lost&others[at]) {
			c.claims[shard] = claim{beganIn: c.claims[shard].beganIn}
		}
		c.claimed[at] &^= lost
		c.ripe[at] &^= lost
		hasChanged = hasChanged || lost != 0
	}
	return hasChanged
}

// restart ends all holds, because other members may have taken the shards, and makes all claims new.
func (c *custody) restart(now time.Time) {
	fence := c.nextFence(now)
	for at := range c.claimed {
		for shard := range shardsIn(at, c.held[at]) {
			c.taken[shard].Store(0)
		}
		for shard := range shardsIn(at, c.claimed[at]) {
			c.claims[shard] = claim{c.reviews, fence}
		}
	}
	clear(c.held)
	clear(c.ripe)
	clear(c.parting)
	clear(c.arriving)
	clear(c.released)
	clear(c.kept)
	c.greatest, c.hasBegun, c.hasMoved = fence, true, true
}

// begin claims the shards of which this member is the first owner, and that no other member claims. It
// reports whether there are new ones.
func (c *custody) begin(others bitset, now time.Time) (hasChanged bool) {
	fence := c.nextFence(now)
	for at := range c.claimed {
		found := c.wanted(at) &^ c.claimed[at] &^ others[at]
		for shard := range shardsIn(at, found) {
			c.claims[shard] = claim{c.reviews, fence}
			c.greatest, c.hasBegun, hasChanged = fence, true, true
		}
		c.claimed[at] |= found
	}
	return hasChanged
}

// nextFence returns a token that is greater than all that this member knows.
func (c *custody) nextFence(now time.Time) uint64 {
	return max(uint64(max(now.UnixMilli(), 1)), c.greatest+1)
}

// take takes the claimed shards that no other member claims, if their previous holder has released them to
// this member, or if they are ripe and canTakeByTime.
func (c *custody) take(others bitset, canTakeByTime bool, now time.Time) {
	for shard, from := range c.arriving {
		if c.claimed.has(shard) && c.first.has(shard) && !others.has(shard) {
			c.hold(shard, from.fence, now)
			delete(c.arriving, shard)
		}
	}
	if !canTakeByTime {
		return
	}
	for at := range c.claimed {
		for shard := range shardsIn(at, c.ripe[at]&c.wanted(at)&^c.held[at]&^others[at]) {
			c.hold(shard, 0, now)
		}
	}
}

// hold makes this member hold a shard, with a token that is greater than the one of the previous holder.
func (c *custody) hold(shard int, previous uint64, now time.Time) {
	fence := c.claims[shard].fence
	if fence <= previous {
		fence = c.nextFence(now)
		c.greatest = fence
	}
	if c.claims[shard].beganIn == 0 {
		delete(c.claims, shard)
	}
	delete(c.parting, shard)
	c.kept.remove(shard)
	c.released.remove(shard)
	c.taken[shard].Store(fence)
	c.held.add(shard)
	c.hasMoved = true
}

// ripen notes that all members know the claims up to a review.
func (c *custody) ripen(review int) {
	for shard, claimed := range c.claims {
		if claimed.beganIn == 0 || claimed.beganIn > review {
			continue
		}
		c.ripe.add(shard)
		if c.claims[shard] = (claim{fence: claimed.fence}); c.held.has(shard) {
			delete(c.claims, shard)
		}
	}
}

// hasUnripe reports whether there are claims that other members may not know.
func (c *custody) hasUnripe() bool {
	for at := range c.claimed {
		if c.claimed[at]&^c.ripe[at] != 0 {
			return true
		}
	}
	return false
}

// endLag is called when Contact.Lag has passed since a review.
func (c *custody) endLag(review int) {
	c.ripen(review)
	maps.DeleteFunc(c.parting, func(shard int, p parting) bool {
		if p.endedIn == review {
			c.kept.remove(shard)
			c.released.remove(shard) // if this member is still the first owner, the other one has not taken it
		}
		return p.endedIn == review
	})
	maps.DeleteFunc(c.arriving, func(_ int, a arriving) bool { return a.arrivedIn == review })
}

// release ends the hold of a shard in favour of another owner, and returns the fencing token.
func (c *custody) release(shard int, to string) uint64 {
	if c.held.has(shard) {
		c.parting[shard] = parting{fence: c.taken[shard].Swap(0), to: to, endedIn: c.reviews + 1}
		c.hasBegun = true
		c.held.remove(shard)
		c.released.add(shard)
		return c.parting[shard].fence
	}
	p := c.parting[shard]
	if p.to != "" && p.to != to {
		return 0
	}
	if p.fence != 0 {
		p.to = to
		c.parting[shard] = p
		c.kept.remove(shard)
	}
	return p.fence
}

// arrive notes that the previous holder has released a shard to this member.
func (c *custody) arrive(shard int, fence uint64) {
	if fence > max(c.taken[shard].Load(), c.parting[shard].fence) { // else it is an old message
		c.arriving[shard] = arriving{fence, c.reviews + 1}
		c.hasBegun = true
		c.greatest = max(c.greatest, fence)
	}
}

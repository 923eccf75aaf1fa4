package placement

import (
	"maps"
	"sync/atomic"
	"time"
)

// custody decides which shards this member holds. Shards.mu protects it, except for taken and lapses. Shards.reviewClaims
// calls its methods in one pass, a review, after each change of the members, their state or the node's contact.
//
// # Why two members never hold one shard
//
// A member claims a shard by setting its bit in the state that it publishes to all members. It holds the shard while
// Shards.Holds is true. The argument does not use the table of owners, so a member with an old table delays a
// takeover, but never becomes a second holder.
//
// It assumes what the node's lease promises through hearsay.Contact. membership/lease.go gives the reasons, and
// docs/reference/placement-guarantees.md the limits, such as clock drift. A node is in contact while
// Contact.Majority is true. By default, Lag is 3 s and DeathLag 1 s.
//
//   - A1. A node in contact knows every process that started, and every claim that was published, more than
//     Contact.Lag ago.
//   - A2. When a node in contact shows a member as dead, that member loses its contact within Contact.DeathLag.
//   - A3. If it gets its contact back after others may have taken over, its Contact.Lapses has risen.
//   - A4. A member that has announced its leave has no contact.
//   - A5. A process whose ID a new one has taken loses its contact within Contact.Lag.
//
// Each member follows these rules:
//
//  1. It publishes a claim before it takes the shard, and stops holding before it withdraws the claim (claimFree,
//     giveUp). It claims only shards that no other live member claims.
//  2. A claim is confirmed when all live members have acknowledged it, or when it is older than Lag (confirmUpTo).
//  3. It takes a shard only in contact, if its claim is confirmed, and if it sees no claim of another live member
//     (Shards.reviewClaims checks the contact, and take the rest).
//  4. It takes nothing for Lag after its first contact, or after a new process has replaced one with claims, and for
//     DeathLag after it has seen a member die (waitAfter).
//  5. Each call of Holds checks the contact, and that Lapses is the same as at the taking (Shards.isValid). After a
//     lapse, all claims must be confirmed again (restart).
//
// Suppose that A holds a shard when B takes it. At that instant, B's view shows A in one of five ways:
//
//   - Live. A's claim was confirmed before A took the shard, so B has it (rule 2, A1). Then B does not take (rule 3).
//     If A did not ask B, it showed B as dead or did not know it. Then B has waited and caught up since (rules 4 and 5).
//   - Dead. B has waited for DeathLag (rule 4), so A has lost its contact (A2), and with it the shard (rule 5, A3).
//   - Left. Then A has no contact (A4), and holds nothing (rule 5).
//   - Replaced by a new process. B has waited for Lag (rule 4), so A has lost its contact (A5).
//   - Not at all. Then A has started less than Lag ago (A1), and has taken nothing yet (rule 4).
//
// Each case contradicts the supposition. For a holder that is cut off, with the default settings:
//
//	time  0 s   A is cut off    2 s   A's lease ends    5 s   B shows A as dead, and claims    6 s   B takes
//	A     holds ................|
//	B                                                   waits for DeathLag ....................| holds
//
// # Handovers
//
// A handover skips the waits of rules 2 and 4. The holder A stops, and offers the shard to a single successor B
// (release). B takes it when it has published its own claim, and sees none of another member. An offer can remain
// unused for a while: the application must deliver it within a second, and it expires Lag later. Meanwhile a third
// member C, or A itself, can take the shard by rule 3.
//
//   - B and C do not both hold it. If B has acknowledged C's claim, the later of the two sees the claim of the other.
//     If C's claim is confirmed by its age, that needs one more assumption: a claim travels from C to B, and one from
//     B to C, in less than Lag together.
//   - C must not offer the shard to D, because B and D would both take it without waiting. C cannot see offers, but
//     each offer follows a withdrawn claim. So after C has seen a claim disappear, it makes no offer for the lifetime
//     of one (vacated), unless it has used that offer itself. Its successor then follows rule 3.
//   - Nor must A make a second offer. Its claim never disappears if it is the first owner again by the next review, so
//     the offer itself begins that time.
//
// Not covered are an offer that the application delivers late, and one from the last second before C's start.
//
// With Config.HoldWithoutMajority, and after Config.MajorityTimeout, the assumptions hold only within each side of a split.
// placementtest.OneHolder checks the result at every instant of a simulation.
type custody struct {
	// taken has the fencing token of each shard that this member holds, or 0. held has the same shards as a set.
	taken []atomic.Uint64
	held  bitset
	// claimed has the claims that this member publishes, and confirmed those that all members know.
	claimed, confirmed bitset
	// claims has the details of each claim, until it is confirmed and the shard is held.
	claims map[int]claim
	// owned has the shards whose first owner in table is this member.
	table *Table
	owned bitset
	// outgoing has the shards that this member has stopped holding within the last Lag. Of these, it has released some
	// to a successor although it still owns them (released). It still claims others, so that the service has time to
	// name a successor (reserved). It reserves shards only with Config.Handover (hasHandover).
	outgoing           map[int]outgoing
	released, reserved bitset
	hasHandover        bool
	// keepsUntilRelease: a shard stays in held and claimed when another member becomes its first owner. Holds is false
	// then, but package sharded can finish its changes, because no other member takes the shard.
	keepsUntilRelease bool
	// promises has the shards that it still claims because of Shards.Promise.
	promises promises
	// fresh has the shards that it has got by an offer within the last Lag, each with its review, if keepsUntilRelease. It
	// also keeps these against the claim of a member that has not seen its own yet. That member takes nothing (rule 3).
	fresh map[int]int
	// incoming has the shards that their holders have released to this member within the last Lag.
	incoming map[int]incoming
	// vacated has the shards for which another member may have an unused offer, each with the review that saw a claim
	// disappear, or that followed an offer of this member. lastOthers has the claims of the other members in the last review.
	vacated    map[int]int
	lastOthers bitset
	// greatestFence is the greatest fencing token that this member knows, and othersFence the greatest one that
	// another member has published.
	greatestFence, othersFence uint64
	// lapses is the Contact.Lapses under which the shards were taken.
	lapses atomic.Uint32
	// reviews is the number of the current review. It serves as a logical clock.
	reviews int
	// needsExpiry: there is a new entry in claims, outgoing, incoming or vacated, so expire and allowOffers must run.
	needsExpiry bool
	// hasHeldChanged: the current review has changed held.
	hasHeldChanged bool
}

// claim is a claim of this member.
type claim struct {
	// madeIn is the review that made the claim, or 0 if it is confirmed.
	madeIn int
	// fence is the fencing token for the shard. It is published with the claim, so the next holder knows it. It is 0
	// if another member has claimed the shard, too: then this member needs a greater one.
	fence uint64
}

// outgoing is a shard that this member has stopped holding.
type outgoing struct {
	fence uint64
	// to is the successor, or empty if the service has not named one yet.
	to string
	// endedIn is the first review in which this member does not hold the shard.
	endedIn int
	// mayOffer: no earlier offer for the shard can be unused.
	mayOffer bool
}

// incoming is a shard that its holder has released to this member, with that holder's fencing token.
type incoming struct {
	fence      uint64
	receivedIn int
}

func newCustody(shards int, hasHandover bool) *custody {
	return &custody{
		taken: make([]atomic.Uint64, shards), reserved: newBitset(shards), hasHandover: hasHandover,
		held: newBitset(shards), claimed: newBitset(shards), confirmed: newBitset(shards),
		owned: newBitset(shards), released: newBitset(shards),
		claims: map[int]claim{}, outgoing: map[int]outgoing{}, incoming: map[int]incoming{},
		vacated: map[int]int{}, fresh: map[int]int{}, lastOthers: newBitset(shards),
		promises: newPromises(shards),
	}
}

// setTable finds the shards of which this member is the first owner.
func (c *custody) setTable(t *Table, self string) {
	if t == c.table {
		return
	}
	c.table = t
	t.firstOwnedBy(self, c.owned)
}

// wanted returns the shards that this member should hold, of the 64 in one word of the sets.
func (c *custody) wanted(at int) uint64 { return c.owned[at] &^ c.released[at] }

// giveUp stops holding the shards that this member no longer owns, or that another member claims. It withdraws the
// claims of the former, unless they are reserved or promised, and reports whether it has withdrawn any.
func (c *custody) giveUp(others bitset) (hasChanged bool) {
	for at := range c.claimed {
		moved := c.claimed[at] &^ c.wanted(at)
		if c.keepsUntilRelease {
			moved &^= c.held[at]
		}
		for shard := range shardsIn(at, c.held[at]&(moved|others[at])) {
			if c.fresh[shard] != 0 {
				continue
			}
			c.outgoing[shard] = outgoing{fence: c.taken[shard].Swap(0), endedIn: c.reviews, mayOffer: c.vacated[shard] == 0}
			if c.hasHandover {
				c.reserved.add(shard)
			}
			c.held.remove(shard)
			c.needsExpiry, c.hasHeldChanged = true, true
		}
		lost := moved &^ c.reserved[at] &^ c.promises.shards[at]
		for shard := range shardsIn(at, lost) {
			delete(c.claims, shard)
		}
		for shard := range shardsIn(at, lost|c.lastOthers[at]&^others[at]) {
			c.vacated[shard], c.needsExpiry = c.reviews, true
		}
		c.lastOthers[at] = others[at]
		for shard := range shardsIn(at, c.claimed[at]&^lost&others[at]) {
			c.claims[shard] = claim{madeIn: c.claims[shard].madeIn}
		}
		c.claimed[at] &^= lost
		c.confirmed[at] &^= lost
		hasChanged = hasChanged || lost != 0
	}
	return hasChanged
}

// restart stops holding all shards after a lapse, because other members may have taken them. The claims stay, with a
// new fencing token, and must be confirmed again.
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
	clear(c.confirmed)
	clear(c.outgoing)
	clear(c.incoming)
	clear(c.fresh)
	clear(c.released)
	clear(c.reserved)
	c.greatestFence, c.needsExpiry, c.hasHeldChanged = fence, true, true
}

// claimFree claims the shards of which this member is the first owner, and that no other member claims. It
// reports whether there are new ones.
func (c *custody) claimFree(others bitset, now time.Time) (hasChanged bool) {
	fence := c.nextFence(now)
	for at := range c.claimed {
		found := c.wanted(at) &^ c.claimed[at] &^ others[at]
		for shard := range shardsIn(at, found) {
			c.claims[shard] = claim{c.reviews, fence}
			c.greatestFence, c.needsExpiry, hasChanged = fence, true, true
		}
		c.claimed[at] |= found
	}
	return hasChanged
}

// nextFence returns a token that is greater than all that this member knows.
func (c *custody) nextFence(now time.Time) uint64 {
	return max(clockFence(now), c.greatestFence+1)
}

// clockFence returns the least token at a time. So tokens also rise if all members that knew the last one have crashed.
func clockFence(now time.Time) uint64 { return uint64(max(now.UnixMilli(), 1)) }

// take takes the claimed shards that no other member claims, if their previous holder has released them to
// this member, or if the claim is confirmed. The latter also needs mayTakeUnreleased, which is false during the
// waits of rule 4.
func (c *custody) take(others bitset, mayTakeUnreleased bool, now time.Time) {
	for shard, from := range c.incoming {
		if c.claimed.has(shard) && c.owned.has(shard) && !others.has(shard) {
			c.hold(shard, max(from.fence, c.othersFence), now)
			delete(c.incoming, shard)
			delete(c.vacated, shard)
			if c.keepsUntilRelease {
				c.fresh[shard], c.needsExpiry = c.reviews, true
			}
		}
	}
	if !mayTakeUnreleased {
		return
	}
	// Since the claim, another member can have got the shard by a handover and given it up again, so quickly that this
	// member has received only its token.
	previous := uint64(0)
	if c.hasHandover {
		previous = c.othersFence
	}
	for at := range c.claimed {
		for shard := range shardsIn(at, c.confirmed[at]&c.wanted(at)&^c.held[at]&^others[at]) {
			c.hold(shard, previous, now)
		}
	}
}

// hold makes this member hold a shard, with a token that is greater than the one of the previous holder.
func (c *custody) hold(shard int, previous uint64, now time.Time) {
	fence := c.claims[shard].fence
	if fence <= previous {
		fence = max(clockFence(now), c.greatestFence, previous+1) // one token for all shards of a review
		c.greatestFence = fence
	}
	if c.claims[shard].madeIn == 0 {
		delete(c.claims, shard)
	}
	delete(c.outgoing, shard)
	c.reserved.remove(shard)
	c.released.remove(shard)
	c.taken[shard].Store(fence)
	c.held.add(shard)
	c.hasHeldChanged = true
}

// confirmUpTo notes that all members know the claims up to a review.
func (c *custody) confirmUpTo(review int) {
	for shard, claimed := range c.claims {
		if claimed.madeIn == 0 || claimed.madeIn > review {
			continue
		}
		c.confirmed.add(shard)
		c.claims[shard] = (claim{fence: claimed.fence})
		if c.held.has(shard) {
			delete(c.claims, shard)
		}
	}
}

// hasUnconfirmed reports whether there are claims that other members may not know.
func (c *custody) hasUnconfirmed() bool {
	for at := range c.claimed {
		if c.claimed[at]&^c.confirmed[at] != 0 {
			return true
		}
	}
	return false
}

// expire is called when Contact.Lag has passed since a review. Its claims are confirmed now, and its handovers that
// are not complete end.
func (c *custody) expire(review int) {
	c.confirmUpTo(review)
	maps.DeleteFunc(c.outgoing, func(shard int, p outgoing) bool {
		if p.endedIn == review {
			c.reserved.remove(shard)
			c.released.remove(shard) // if this member is still the first owner, the other one has not taken it
		}
		return p.endedIn == review
	})
	maps.DeleteFunc(c.incoming, func(_ int, a incoming) bool { return a.receivedIn == review })
	maps.DeleteFunc(c.fresh, func(_, takenIn int) bool { return takenIn == review })
}

// allowOffers is called when all offers have expired that are older than a review.
func (c *custody) allowOffers(review int) {
	maps.DeleteFunc(c.vacated, func(_, seenIn int) bool { return seenIn == review })
}

// release ends the hold of a shard in favour of another owner. It returns the fencing token, which is the offer, or 0
// if it may make none. hasChanged reports whether a review must publish the result.
func (c *custody) release(shard int, to string) (fence uint64, hasChanged bool) {
	if c.held.has(shard) {
		c.outgoing[shard] = outgoing{fence: c.taken[shard].Swap(0), endedIn: c.reviews + 1, mayOffer: c.vacated[shard] == 0}
		c.needsExpiry = true
		c.held.remove(shard)
		if c.owned.has(shard) {
			c.released.add(shard)
		}
	}
	p := c.outgoing[shard]
	if p.fence == 0 || p.to != "" && p.to != to {
		return 0, false
	}
	p.to = to
	c.outgoing[shard] = p
	c.reserved.remove(shard)
	if !p.mayOffer {
		return 0, true
	}
	c.vacated[shard], c.needsExpiry = c.reviews+1, true
	return p.fence, true
}

// noteRelease notes that the previous holder has released a shard to this member.
func (c *custody) noteRelease(shard int, fence uint64) {
	if fence > max(c.taken[shard].Load(), c.outgoing[shard].fence) { // else it is an old message
		c.incoming[shard] = incoming{fence, c.reviews + 1}
		c.needsExpiry = true
		c.greatestFence = max(c.greatestFence, fence)
	}
}

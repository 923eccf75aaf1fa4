package claims

import (
	"maps"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay/placement/internal/shardset"
)

// State decides which shards this member holds under the gossip lease. The caller must serialize all uses except Token.
//
// Package placement runs a review after each change of the members, their state or the node's contact: one pass that
// calls BeginReview, GiveUp, ClaimFree and Take. "Fence" is short for fencing token. A parameter clockFence is the least
// token that the wall clock allows at present.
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
//  1. It publishes a claim before it takes the shard, and stops holding before it withdraws the claim (ClaimFree,
//     GiveUp). It claims only shards that no other live member claims.
//  2. A claim is confirmed when all live members have acknowledged it, or when it is older than Lag (ConfirmUpTo).
//  3. It takes a shard only in contact, if its claim is confirmed, and if it sees no claim of another live member
//     (gossipLease.review checks the contact, and Take the rest).
//  4. It takes nothing for Lag after its first contact, or after a new process has replaced one with claims, and for
//     DeathLag after it has seen a member die (reviewer.waitAfter in package placement).
//  5. Each call of Holds checks the contact, and that Lapses is the same as at the taking (gossipLease.isUnbroken). After a
//     gap in the contact, all claims must be confirmed again (Restart).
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
// (Release). B takes it when it has published its own claim, and sees none of another member. An offer can remain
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
// With Config.HoldWithoutMajority, and after Config.MajorityTimeout, the assumptions hold only within each side of a partition.
// placementtest.OneHolder checks the result at every instant of a simulation.
type State struct {
	// Owned has the shards whose first owner is this member. The caller updates it before GiveUp.
	Owned shardset.Set
	// KeepsUntilRelease is set by the caller for package sharded. A shard then stays in Held and Claimed when another
	// member becomes its first owner. Shards.Holds is false, but the service can finish its writes, because nobody else
	// takes the shard.
	KeepsUntilRelease bool
	// hasHandover is true if placement.Config.Handover is set. Only then are shards reserved.
	hasHandover bool

	// Claimed has the shards that this member claims. The caller publishes it.
	Claimed shardset.Set
	// confirmed is the subset of Claimed that all live members know (rule 2).
	confirmed shardset.Set
	// claims has the details of a claim, by shard, until the claim is confirmed and the shard is held.
	claims map[int]claim
	// Held is the subset of Claimed that this member has taken.
	Held shardset.Set
	// taken has the fencing token of each shard in Held, and 0 for all others.
	taken []atomic.Uint64

	// outgoing has the shards that this member has stopped holding within the last Lag. Release can still offer them.
	outgoing map[int]outgoing
	// released has the outgoing shards that went to a successor while this member was still their first owner. The member
	// does not claim them again while the successor may be taking them.
	released shardset.Set
	// reserved has the outgoing shards that stay claimed, so that the application has time to name a successor.
	reserved shardset.Set
	// incoming has the unused offers that this member has received within the last Lag, by shard.
	incoming map[int]incoming
	// fresh maps each shard that was taken by an offer within the last Lag to the review that took it, if
	// KeepsUntilRelease is set. A competing claim does not end such a hold: the competitor has not seen this member's
	// claim yet, and will see it before it can take the shard (rule 3).
	fresh map[int]int
	// vacated has the shards for which another member may have an unused offer. The value is the review that saw a claim
	// disappear, or that followed an offer by this member. AllowOffers removes entries.
	vacated map[int]int
	// lastOthers has the shards that other members claimed in the previous review.
	lastOthers shardset.Set

	// GreatestFence is the greatest fencing token that this member knows. It only rises, and the caller publishes it.
	GreatestFence uint64
	// OthersFence is the greatest fencing token that another member has published. NoteFence raises it.
	OthersFence uint64

	// Reviews is the number of the current review, counted from 1. It serves as a logical clock: entries record the
	// review that made them, and the caller's timers name the review whose entries have expired.
	Reviews int
	// NeedsExpiry is true if there is a new entry that must expire. The caller clears it when it schedules Expire and
	// AllowOffers.
	NeedsExpiry bool
	// HasHeldChanged is true if the current review has changed Held.
	HasHeldChanged bool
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
	// fence is the token under which this member held the shard.
	fence uint64
	// to is the successor, or empty if the service has not named one yet.
	to string
	// endedIn is the first review in which this member does not hold the shard.
	endedIn int
	// mayOffer is true if no earlier offer for the shard could be unused when the hold ended.
	mayOffer bool
}

// incoming is an offer: a shard that its holder has released to this member.
type incoming struct {
	// fence is the token of the previous holder.
	fence uint64
	// receivedIn is the first review after the offer arrived.
	receivedIn int
}

// New returns the state of a member that claims nothing.
func New(shards int, hasHandover bool) *State {
	return &State{
		Owned:       shardset.New(shards),
		hasHandover: hasHandover,
		Claimed:     shardset.New(shards),
		confirmed:   shardset.New(shards),
		claims:      map[int]claim{},
		Held:        shardset.New(shards),
		taken:       make([]atomic.Uint64, shards),
		outgoing:    map[int]outgoing{},
		released:    shardset.New(shards),
		reserved:    shardset.New(shards),
		incoming:    map[int]incoming{},
		fresh:       map[int]int{},
		vacated:     map[int]int{},
		lastOthers:  shardset.New(shards),
	}
}

// Token returns the fencing token of a shard in Held, or 0. It is safe for concurrent use. The caller checks rule 5.
func (c *State) Token(shard int) uint64 { return c.taken[shard].Load() }

// BeginReview starts the next review, and returns its number.
func (c *State) BeginReview() int {
	c.Reviews++
	c.HasHeldChanged = false
	return c.Reviews
}

// NoteFence records a fencing token that another member has published.
func (c *State) NoteFence(fence uint64) {
	c.GreatestFence = max(c.GreatestFence, fence)
	c.OthersFence = max(c.OthersFence, fence)
}

// wanted returns the shards that this member should hold, of the 64 in one word of the sets.
func (c *State) wanted(at int) uint64 { return c.Owned[at] &^ c.released[at] }

// GiveUp stops holding the shards that this member no longer owns, and the shards that other members claim (others). It
// withdraws the claims for shards that it no longer owns, unless they are reserved or in promised (see Shards.Promise).
// It reports whether Claimed has changed.
func (c *State) GiveUp(others, promised shardset.Set) (hasChanged bool) {
	for at := range c.Claimed {
		moved := c.Claimed[at] &^ c.wanted(at)
		if c.KeepsUntilRelease {
			moved &^= c.Held[at]
		}
		for shard := range shardset.InWord(at, c.Held[at]&(moved|others[at])) {
			if c.fresh[shard] != 0 {
				continue
			}
			c.endHold(shard, c.Reviews)
			if c.hasHandover {
				c.reserved.Add(shard)
			}
			c.HasHeldChanged = true
		}
		lost := moved &^ c.reserved[at] &^ promised[at]
		for shard := range shardset.InWord(at, lost) {
			delete(c.claims, shard)
		}
		// Each claim that disappears may have left an offer behind.
		for shard := range shardset.InWord(at, lost|c.lastOthers[at]&^others[at]) {
			c.vacated[shard] = c.Reviews
			c.NeedsExpiry = true
		}
		c.lastOthers[at] = others[at]
		// A contested claim loses its token, because the competitor may use a greater one first.
		for shard := range shardset.InWord(at, c.Claimed[at]&^lost&others[at]) {
			c.claims[shard] = claim{madeIn: c.claims[shard].madeIn}
		}
		c.Claimed[at] &^= lost
		c.confirmed[at] &^= lost
		if lost != 0 {
			hasChanged = true
		}
	}
	return hasChanged
}

// endHold moves a shard from Held to outgoing. review is the first review in which the shard is not held.
func (c *State) endHold(shard, review int) {
	fence := c.taken[shard].Swap(0)
	c.Held.Remove(shard)
	c.outgoing[shard] = outgoing{fence: fence, endedIn: review, mayOffer: c.vacated[shard] == 0}
	c.NeedsExpiry = true
}

// Restart stops holding all shards after a gap in the node's contact, because other members may have taken them. The
// claims stay, with a new fencing token, and must be confirmed again.
func (c *State) Restart(clockFence uint64) {
	fence := c.nextFence(clockFence)
	for at := range c.Claimed {
		for shard := range shardset.InWord(at, c.Held[at]) {
			c.taken[shard].Store(0)
		}
		for shard := range shardset.InWord(at, c.Claimed[at]) {
			c.claims[shard] = claim{c.Reviews, fence}
		}
	}
	clear(c.Held)
	clear(c.confirmed)
	clear(c.outgoing)
	clear(c.incoming)
	clear(c.fresh)
	clear(c.released)
	clear(c.reserved)
	c.GreatestFence = fence
	c.NeedsExpiry = true
	c.HasHeldChanged = true
}

// ClaimFree claims the shards of which this member is the first owner, and that no other member claims. It
// reports whether there are new ones.
func (c *State) ClaimFree(others shardset.Set, clockFence uint64) (hasChanged bool) {
	fence := c.nextFence(clockFence)
	for at := range c.Claimed {
		found := c.wanted(at) &^ c.Claimed[at] &^ others[at]
		for shard := range shardset.InWord(at, found) {
			c.claims[shard] = claim{c.Reviews, fence}
			c.GreatestFence = fence
			c.NeedsExpiry = true
			hasChanged = true
		}
		c.Claimed[at] |= found
	}
	return hasChanged
}

// nextFence returns a token that is greater than all that this member knows.
func (c *State) nextFence(clockFence uint64) uint64 {
	return max(clockFence, c.GreatestFence+1)
}

// Take takes each claimed shard that no other member claims, if its previous holder has offered it to this member, or if
// the claim is confirmed. Without an offer, mayTakeUnreleased must be true too. It is false during the waits of rule 4.
func (c *State) Take(others shardset.Set, mayTakeUnreleased bool, clockFence uint64) {
	for shard, from := range c.incoming {
		if c.Claimed.Has(shard) && c.Owned.Has(shard) && !others.Has(shard) {
			c.hold(shard, max(from.fence, c.OthersFence), clockFence)
			delete(c.incoming, shard)
			delete(c.vacated, shard)
			if c.KeepsUntilRelease {
				c.fresh[shard] = c.Reviews
				c.NeedsExpiry = true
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
		previous = c.OthersFence
	}
	for at := range c.Claimed {
		for shard := range shardset.InWord(at, c.confirmed[at]&c.wanted(at)&^c.Held[at]&^others[at]) {
			c.hold(shard, previous, clockFence)
		}
	}
}

// hold makes this member hold a shard, with a token that is greater than the one of the previous holder.
func (c *State) hold(shard int, previous uint64, clockFence uint64) {
	fence := c.claims[shard].fence
	if fence <= previous {
		fence = max(clockFence, c.GreatestFence, previous+1) // one token for all shards of a review
		c.GreatestFence = fence
	}
	if c.claims[shard].madeIn == 0 {
		delete(c.claims, shard)
	}
	delete(c.outgoing, shard)
	c.reserved.Remove(shard)
	c.released.Remove(shard)
	c.taken[shard].Store(fence)
	c.Held.Add(shard)
	c.HasHeldChanged = true
}

// ConfirmUpTo notes that all members know the claims up to a review.
func (c *State) ConfirmUpTo(review int) {
	for shard, claimed := range c.claims {
		if claimed.madeIn == 0 || claimed.madeIn > review {
			continue
		}
		c.confirmed.Add(shard)
		c.claims[shard] = (claim{fence: claimed.fence})
		if c.Held.Has(shard) {
			delete(c.claims, shard)
		}
	}
}

// HasUnconfirmed reports whether there are claims that other members may not know.
func (c *State) HasUnconfirmed() bool {
	for at := range c.Claimed {
		if c.Claimed[at]&^c.confirmed[at] != 0 {
			return true
		}
	}
	return false
}

// Expire is called when Contact.Lag has passed since review. It confirms the claims of that review by their age, and ends
// the handovers that began in it and are still incomplete.
func (c *State) Expire(review int) {
	c.ConfirmUpTo(review)
	maps.DeleteFunc(c.outgoing, func(shard int, p outgoing) bool {
		if p.endedIn == review {
			c.reserved.Remove(shard)
			c.released.Remove(shard) // if this member is still the first owner, the other one has not taken it
		}
		return p.endedIn == review
	})
	maps.DeleteFunc(c.incoming, func(_ int, a incoming) bool { return a.receivedIn == review })
	maps.DeleteFunc(c.fresh, func(_, takenIn int) bool { return takenIn == review })
}

// AllowOffers is called when every offer made before review has expired. The shards that review marked as vacated may be
// offered again.
func (c *State) AllowOffers(review int) {
	maps.DeleteFunc(c.vacated, func(_, seenIn int) bool { return seenIn == review })
}

// Release ends the hold of a shard in favour of the member to. It returns the fencing token, which is the offer, or 0 if
// this member may make no offer. hasChanged reports whether a review must publish the result.
func (c *State) Release(shard int, to string) (fence uint64, hasChanged bool) {
	if c.Held.Has(shard) {
		c.endHold(shard, c.Reviews+1)
		if c.Owned.Has(shard) {
			c.released.Add(shard)
		}
	}
	p := c.outgoing[shard]
	hasOtherSuccessor := p.to != "" && p.to != to
	if p.fence == 0 || hasOtherSuccessor {
		return 0, false
	}
	p.to = to
	c.outgoing[shard] = p
	c.reserved.Remove(shard)
	if !p.mayOffer {
		return 0, true
	}
	c.vacated[shard] = c.Reviews + 1
	c.NeedsExpiry = true
	return p.fence, true
}

// NoteRelease notes that the previous holder has released a shard to this member.
func (c *State) NoteRelease(shard int, fence uint64) {
	if fence > max(c.taken[shard].Load(), c.outgoing[shard].fence) { // else it is an old message
		c.incoming[shard] = incoming{fence, c.Reviews + 1}
		c.NeedsExpiry = true
		c.GreatestFence = max(c.GreatestFence, fence)
	}
}

package membership

import (
	"cmp"
	"time"
)

// subLease is one of the two parts of the gossip lease (lease.go). One part yields Contact.Majority, and the other Contact.Live.
// Both are extended by the same acks and polls (probes of all members), and differ only in which members count.
// gossipLease.renewSubLease decides when contact is proven, and this type keeps the resulting phase and expiry.
type subLease struct {
	// voters has the members of which this lease needs a majority.
	voters voterSet
	// phase tells whether a proof of contact extends the lease.
	phase leasePhase
	// until is when the lease expires, or 0. It rises only in the phase leaseHeld.
	until Instant
	// needs caches whose votes the lease needs. count keeps it up to date.
	needs neededVotes
	// counted is the view for which needs was computed.
	counted *View
	// countedChanges is the value of voters.changes for which needs was computed.
	countedChanges int
	// reachedAt is the time of the proof of contact that began the phase leaseCatchingUp.
	reachedAt Instant
	// heldAt is when the phase first became leaseHeld after the last call of end, or 0.
	heldAt Instant
	// wonAt is the start of the last poll that had enough votes for this lease.
	wonAt Instant
}

// leasePhase is how far a node has come towards holding a lease. It returns to the first phase when the lease expires, when
// a poll is lost, or when the node is declared dead.
type leasePhase uint8

const (
	leaseUnproven   leasePhase = iota // nothing proves contact; any time that remains of the lease is not extended
	leaseCatchingUp                   // the node is in contact, but may not have received the changes that it has missed
	leaseHeld                         // each proof of contact extends the lease
)

// neededVotes tells whose votes a lease needs.
type neededVotes uint8

const (
	moreThanAllLive neededVotes = iota // the votes of all live members would not be enough
	votesOfOthers                      // the lease needs the votes of some other members
	ownVoteOnly                        // this node's own vote is enough
)

func (g *subLease) isHeld() bool { return g.phase == leaseHeld }

func (g *subLease) end() {
	g.phase = leaseUnproven
	g.until = 0
	g.heldAt = 0
}

// runOut lets the lease expire at by or earlier, unless the node proves contact and catches up again.
func (g *subLease) runOut(by Instant) {
	g.phase = leaseUnproven
	g.until = min(g.until, by)
}

// prove records that the node was in contact with a majority at provenAt, and can pass through several phases at once.
// period is the probe interval. hasCaughtUp reports whether all members have this node's member table, which ends
// leaseCatchingUp early.
func (g *subLease) prove(now, provenAt Instant, period time.Duration, hasCaughtUp func() bool) {
	if g.phase == leaseUnproven {
		g.phase = leaseCatchingUp
		g.reachedAt = provenAt
	}
	if g.phase == leaseCatchingUp {
		if hasCaughtUp() || now.Sub(g.reachedAt) >= catchUpPeriods*period {
			g.phase = leaseHeld
			g.heldAt = cmp.Or(g.heldAt, now)
		}
	}
	if g.phase == leaseHeld {
		g.until = max(g.until, provenAt.Add(leasePeriods*period))
	}
}

// count computes needs again if the view or the voters have changed. self is this node's ID.
func (g *subLease) count(view *View, self string) {
	if g.counted == view && g.countedChanges == g.voters.changes {
		return
	}
	g.counted = view
	g.countedChanges = g.voters.changes
	switch {
	case !g.voters.isWon(view, view.Len(), func(string) bool { return true }):
		g.needs = moreThanAllLive
	case g.voters.isWon(view, 1, func(id string) bool { return id == self }):
		g.needs = ownVoteOnly
	default:
		g.needs = votesOfOthers
	}
}

package membership

import (
	"cmp"
	"time"
)

// subLease is the lease for one electorate. There is one for Contact.Majority, and one for Contact.Live.
type subLease struct {
	electorate electorate
	phase      leasePhase
	until      Instant
	// quorum is for the view counted, after countedChanges of the electorate.
	quorum         quorum
	counted        *View
	countedChanges int
	// reachedAt is the start of leaseCatchingUp. heldAt is the first start of leaseHeld since the last gap, or 0.
	reachedAt, heldAt Instant
	// wonAt is when the last poll began that was won.
	wonAt Instant
}

// leasePhase is how far a node is with a grant. A gap, or a verdict against the node, leads back to the first phase.
type leasePhase uint8

const (
	leaseUnproven   leasePhase = iota // no answers prove contact; what a verdict has left of the grant runs out
	leaseCatchingUp                   // the node is in contact, but may not have seen what it has missed
	leaseHeld                         // each proof of contact extends the grant
)

// quorum is whose votes a grant needs.
type quorum uint8

const (
	quorumOutOfReach quorum = iota // those of all live members would not be enough
	quorumWithOthers
	quorumAlone // this node's own vote is enough
)

func (g *subLease) isHeld() bool { return g.phase == leaseHeld }

// end ends the grant at once.
func (g *subLease) end() { g.phase, g.until, g.heldAt = leaseUnproven, 0, 0 }

// runOut ends the grant by a time, unless the node catches up again.
func (g *subLease) runOut(by Instant) { g.phase, g.until = leaseUnproven, min(g.until, by) }

// prove notes that the node was in contact at provenAt.
func (g *subLease) prove(now, provenAt Instant, period time.Duration, hasCaughtUp func() bool) {
	if g.phase == leaseUnproven {
		g.phase, g.reachedAt = leaseCatchingUp, provenAt
	}
	if g.phase == leaseCatchingUp && (hasCaughtUp() || now.Sub(g.reachedAt) >= catchUpPeriods*period) {
		g.phase, g.heldAt = leaseHeld, cmp.Or(g.heldAt, now)
	}
	if g.phase == leaseHeld {
		g.until = max(g.until, provenAt.Add(leasePeriods*period))
	}
}

// count counts the members if they have changed.
func (g *subLease) count(view *View, self string) {
	if g.counted == view && g.countedChanges == g.electorate.changes {
		return
	}
	g.counted, g.countedChanges = view, g.electorate.changes
	switch {
	case !g.electorate.isWon(view, view.Len(), func(string) bool { return true }):
		g.quorum = quorumOutOfReach
	case g.electorate.isWon(view, 1, func(id string) bool { return id == self }):
		g.quorum = quorumAlone
	default:
		g.quorum = quorumWithOthers
	}
}

package membership

import (
	"cmp"
	"time"
)

// grant is the lease for one electorate. There is one for Contact.Majority, and one for Contact.Live.
type grant struct {
	electorate electorate
	phase      grantPhase
	until      Instant
	// quorum is for the view counted, after countedChanges of the electorate.
	quorum         quorum
	counted        *View
	countedChanges int
	// reachedAt is the start of grantCatchingUp. heldAt is the first start of grantHeld since the last gap, or 0.
	reachedAt, heldAt Instant
	// wonAt is when the last poll began that was won.
	wonAt Instant
}

// grantPhase is how far a node is with a grant. A gap, or a verdict against the node, leads back to the first phase.
type grantPhase uint8

const (
	grantUnproven   grantPhase = iota // no answers prove contact; what a verdict has left of the grant runs out
	grantCatchingUp                   // the node is in contact, but may not have seen what it has missed
	grantHeld                         // each proof of contact extends the grant
)

// quorum is whose votes a grant needs.
type quorum uint8

const (
	quorumOutOfReach quorum = iota // those of all live members would not be enough
	quorumWithOthers
	quorumAlone // this node's own vote is enough
)

func (g *grant) isHeld() bool { return g.phase == grantHeld }

// end ends the grant at once.
func (g *grant) end() { g.phase, g.until, g.heldAt = grantUnproven, 0, 0 }

// runOut ends the grant by a time, unless the node catches up again.
func (g *grant) runOut(by Instant) { g.phase, g.until = grantUnproven, min(g.until, by) }

// prove notes that the node was in contact at provenAt.
func (g *grant) prove(now, provenAt Instant, period time.Duration, hasCaughtUp func() bool) {
	if g.phase == grantUnproven {
		g.phase, g.reachedAt = grantCatchingUp, provenAt
	}
	if g.phase == grantCatchingUp && (hasCaughtUp() || now.Sub(g.reachedAt) >= catchUpPeriods*period) {
		g.phase, g.heldAt = grantHeld, cmp.Or(g.heldAt, now)
	}
	if g.phase == grantHeld {
		g.until = max(g.until, provenAt.Add(leasePeriods*period))
	}
}

// count counts the members if they have changed.
func (g *grant) count(view *View, self string) {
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

package placement

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// guard keeps mutual exclusion if an operator skips StageBoth (see switch_stage.go). It stops this member from holding
// shards while it has a rival: a member with which it shares no lease, because one of the two uses only the gossip lease,
// and the other only the quorum. Shards.mu protects the guard, except for finding.
//
// A member at StageQuorum gives way to every member at StageGossip, and shows that by clearing Exclusive in its
// published entry. A member at StageGossip waits until no entry has Exclusive set.
//
// Dead members count, because they may be running behind a partition. A new process learns their IDs, but not their
// entries. So it presumes that they use each lease of whose users it hears at its start. Members also publish whether
// they know of a dead user of a lease (MissesGossip, MissesQuorum). That carries the knowledge through any number of
// rolling restarts.
type guard struct {
	s     *Shards
	stage Stage
	// gossip has the other members at StageGossip.
	gossip leaseUsers
	// quorum has the other members at StageQuorum that have not given way.
	quorum leaseUsers
	// rivals points to quorum at StageGossip, to gossip at StageQuorum, and to an empty set at StageBoth.
	rivals *leaseUsers
	// phase says whether the guard still makes presumptions about dead members.
	phase guardPhase
	// openWaits counts the running timers that began when the last rival went away. The guard stays closed during them,
	// because a replaced or forgotten process keeps its lease for a moment.
	openWaits int
	// greatestFence is the greatest token that a member with the gossip lease has published.
	greatestFence uint64
	// finding is the finding "skipped_stage", or nil without rivals.
	finding atomic.Pointer[hearsay.Finding]
}

// guardedLease connects a guard to the placement: it passes changes of the members to the guard, and adds the guard's
// results to what the wrapped lease publishes and reports. The wrapped lease calls guard.isBarred itself.
type guardedLease struct {
	leaseSource
	guard *guard
}

func (l *guardedLease) followMembers(changes inputChanges) (hasContactChanged bool) {
	l.guard.reviewRivals(changes)
	return l.leaseSource.followMembers(changes)
}

func (l *guardedLease) problem() string {
	if f := l.guard.finding.Load(); f != nil {
		return f.String()
	}
	return l.leaseSource.problem()
}

func (l *guardedLease) findings() leaseFindings {
	found := l.leaseSource.findings()
	found.skippedStage = l.guard.finding.Load()
	return found
}

func (l *guardedLease) describe(p *hearsayv1.PlacementSettings) {
	l.leaseSource.describe(p)
	l.guard.describe(p)
}

// guardPhase says how much a process has learned about the cluster since its start. It only advances.
type guardPhase int

const (
	// guardAlone means that the process has seen no other member.
	guardAlone guardPhase = iota
	// guardLearning means that the entries of the other members are still arriving.
	guardLearning
	// guardInformed means that the process sees the entries of members before they die, and presumes nothing more.
	guardInformed
)

const (
	// learningIntervals is the length of guardLearning, in probe intervals.
	learningIntervals = 10
	maxNamedRivals    = 16
)

// leaseUsers has the other members that hold shards by only one of the two leases.
type leaseUsers struct {
	live map[string]bool
	// dead has the IDs of the dead members that are known or presumed to be users.
	dead map[string]bool
	// isHeardOf is true once this process has seen a user, or a member that knows of a dead user. It never becomes false
	// again.
	isHeardOf bool
}

func newLeaseUsers() leaseUsers { return leaseUsers{live: map[string]bool{}, dead: map[string]bool{}} }

func (c *leaseUsers) has(id string) bool { return c.live[id] || c.dead[id] }

func (c *leaseUsers) isEmpty() bool { return len(c.live)+len(c.dead) == 0 }

// set records whether the member id is a user (isIn), and whether it is dead.
func (c *leaseUsers) set(id string, isIn, isDead bool) {
	delete(c.live, id)
	delete(c.dead, id)
	switch {
	case isIn && isDead:
		c.dead[id] = true
	case isIn:
		c.live[id] = true
	}
}

func newGuard(s *Shards, stage Stage) *guard {
	g := &guard{s: s, stage: stage, gossip: newLeaseUsers(), quorum: newLeaseUsers(), rivals: &leaseUsers{}}
	switch stage {
	case StageGossip:
		g.rivals = &g.quorum
	case StageQuorum:
		g.rivals = &g.gossip
	}
	return g
}

// isBarred reports whether this member must hold no shards, because a rival may hold them.
func (g *guard) isBarred() bool { return !g.rivals.isEmpty() || g.openWaits > 0 }

// tokenFloor implements holdGuard.
func (g *guard) tokenFloor() uint64 { return g.greatestFence }

// describe notes in this member's entry which leases have dead users. It omits the member's own lease, of which a reader
// hears from the entry anyway. So a cluster at one stage publishes nothing after a death.
func (g *guard) describe(p *hearsayv1.PlacementSettings) {
	p.MissesGossip = len(g.gossip.dead) > 0 && stageOf(p) != StageGossip
	p.MissesQuorum = len(g.quorum.dead) > 0 && !p.Exclusive
}

// note records the entry of a member, which is nil if it has none.
func (g *guard) note(id string, p *hearsayv1.PlacementSettings, isDead bool) {
	g.gossip.set(id, p != nil && stageOf(p) == StageGossip, isDead)
	g.quorum.set(id, p != nil && p.Exclusive, isDead)
	if p == nil {
		return
	}
	if g.gossip.has(id) || p.MissesGossip {
		g.gossip.isHeardOf = true
	}
	if g.quorum.has(id) || p.MissesQuorum {
		g.quorum.isHeardOf = true
	}
	// Fence is the greatest fencing token that the member knows. Values from maxFence on are invalid.
	if stageOf(p) != StageQuorum && p.Fence < maxFence {
		g.greatestFence = max(g.greatestFence, p.Fence)
	}
}

// noteUnknown records a dead member without state: it died before the start of this process, or has been reaped.
func (g *guard) noteUnknown(id string) {
	for _, c := range []*leaseUsers{&g.gossip, &g.quorum} {
		isPresumed := c.isHeardOf && g.phase != guardInformed
		c.set(id, c.has(id) || isPresumed, true)
	}
}

// reviewRivals reads the members that have changed. The caller holds mu.
func (g *guard) reviewRivals(found inputChanges) {
	s := g.s
	if s.isClosed || s.node.Observer() {
		return
	}
	view := found.view
	if g.phase == guardAlone && view.Len() > 1 {
		g.beginLearning()
	}
	knewGossip, knewQuorum := g.gossip.isHeardOf, g.quorum.isHeardOf
	deadGossip := len(g.gossip.dead)
	deadQuorum := len(g.quorum.dead)
	for i, id := range found.changed {
		if m, _ := view.Get(id); m.Status == hearsay.StatusDead {
			g.noteDead(id)
		} else if id != s.self {
			g.note(id, found.entries[i], false)
		}
	}
	// News of a lease changes what must be presumed about all dead members.
	if knewGossip != g.gossip.isHeardOf || knewQuorum != g.quorum.isHeardOf {
		for m := range view.Dead() {
			g.noteDead(m.ID)
		}
	}
	haveDeadChanged := deadGossip != len(g.gossip.dead) || deadQuorum != len(g.quorum.dead)
	if haveDeadChanged && g.isEntryOutdated() {
		s.isUnpublished = true
	}
	g.reportRivals()
}

func (g *guard) beginLearning() {
	s := g.s
	g.phase = guardLearning
	s.node.After(learningIntervals*s.runtime.ProbeInterval(), func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		g.phase = guardInformed
	})
}

// noteDead records a dead member, by its last entry if this process has that.
func (g *guard) noteDead(id string) {
	s := g.s
	if id == s.self {
		return
	}
	if state, isKnown := s.replica.Of(id); isKnown {
		g.note(id, state.Placements[s.config.Name], true)
	} else {
		g.noteUnknown(id)
	}
}

// isEntryOutdated reports whether describe would change the entry that this member has published.
func (g *guard) isEntryOutdated() bool {
	s := g.s
	p := s.replica.Own().Placements[s.config.Name]
	if p == nil {
		return false // the node has ended
	}
	next := hearsayv1.PlacementSettings{Stage: p.Stage, Exclusive: p.Exclusive}
	g.describe(&next)
	return next.MissesGossip != p.MissesGossip || next.MissesQuorum != p.MissesQuorum
}

// reportRivals updates the finding, and starts the wait when the last rival has gone.
func (g *guard) reportRivals() {
	s := g.s
	if !g.rivals.isEmpty() {
		f := g.skippedStage()
		previous := g.finding.Swap(f)
		if previous == nil {
			s.warn(f.String(), "finding", f.Kind)
		}
		return
	}
	previous := g.finding.Swap(nil)
	if previous != nil {
		g.openWaits++
		s.reviewAfter(handoverIntervals*s.runtime.ProbeInterval(), func() { g.openWaits-- })
	}
}

// skippedStage returns the finding for the rivals. It names the live ones if there are any.
func (g *guard) skippedStage() *hearsay.Finding {
	s := g.s
	theirs := StageGossip
	if g.stage == StageGossip {
		theirs = StageQuorum
	}
	f := &hearsay.Finding{
		Kind: "skipped_stage", Nodes: []string{s.self},
		Problem: fmt.Sprintf("holds no shard of placement %q, because its stage %s shares no lease with stage %s",
			s.config.Name, g.stage, theirs),
		Remedy: "restart the members of one of the two stages with Quorum and KeepGossipLease (agent.quorum.shards: both)",
	}
	if live := firstNames(g.rivals.live); len(live) > 0 {
		f.Problem += " of " + strings.Join(live, ", ")
		// At StageBoth, this member would hold nothing until the others have started the quorum.
		if theirs == StageGossip {
			f.Remedy = "restart this member without Quorum (agent.quorum.shards: gossip); when the quorum is ready, " +
				"restart all members with Quorum and KeepGossipLease (agent.quorum.shards: both)"
		}
		return f
	}
	dead := firstNames(g.rivals.dead)
	f.Problem += ", at which these dead members may still be running: " + strings.Join(dead, ", ")
	f.Remedy += "; or, only if the dead ones are down, run: hearsay forget " + strings.Join(dead, " ")
	return f
}

func firstNames(members map[string]bool) []string {
	return slices.Sorted(maps.Keys(members))[:min(len(members), maxNamedRivals)]
}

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

// guard stops a member from holding shards while it has a rival: a member with which it shares no lease, because StageBoth
// was skipped. Shards.mu protects it, except for finding.
//
// A member at StageQuorum gives way to each one at StageGossip, since earlier releases have no guard. One at StageGossip waits
// until the others have published that they do.
//
// Dead members count, because they may be running behind a partition. A new process learns their IDs, but not their state.
// So it presumes that they are in each camp of which it hears at its start, and members publish whether they miss someone of
// a camp. That carries the knowledge through any number of rolling restarts.
type guard struct {
	// gossip has the members at StageGossip, and quorum those that may hold shards at StageQuorum.
	gossip, quorum camp
	// rivals is one of the two, or an empty camp at StageBoth.
	rivals *camp
	phase  guardPhase
	// openWaits counts the waits after the last rival has gone. A replaced or forgotten process keeps its lease for a moment.
	openWaits int
	// greatestFence is the greatest token that a member with the gossip lease has published.
	greatestFence uint64
	// finding is nil without rivals.
	finding atomic.Pointer[hearsay.Finding]
}

type guardPhase int

const (
	guardAlone    guardPhase = iota // the process has seen no other member
	guardLearning                   // their state is arriving, for learningPeriods
	guardInformed                   // it sees members before they die, and presumes nothing more
)

const (
	learningPeriods = 10
	// maxNamedRivals limits the length of the finding.
	maxNamedRivals = 16
)

// camp has the other members that hold shards by only one of the two leases.
type camp struct {
	live, dead map[string]bool
	// isHeardOf: a member has been in it, or has missed someone of it.
	isHeardOf bool
}

func newCamp() camp { return camp{live: map[string]bool{}, dead: map[string]bool{}} }

func (c *camp) has(id string) bool { return c.live[id] || c.dead[id] }

func (c *camp) isEmpty() bool { return len(c.live)+len(c.dead) == 0 }

// set notes whether a member is in the camp.
func (c *camp) set(id string, isIn, isDead bool) {
	delete(c.live, id)
	delete(c.dead, id)
	switch {
	case isIn && isDead:
		c.dead[id] = true
	case isIn:
		c.live[id] = true
	}
}

func newGuard(stage Stage) *guard {
	g := &guard{gossip: newCamp(), quorum: newCamp(), rivals: &camp{}}
	switch stage {
	case StageGossip:
		g.rivals = &g.quorum
	case StageQuorum:
		g.rivals = &g.gossip
	}
	return g
}

func (g *guard) isBarred() bool { return !g.rivals.isEmpty() || g.openWaits > 0 }

// describe adds the camps with dead members to an entry. The member's own camp goes without saying, so a cluster at one
// stage publishes nothing after a death.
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
	g.gossip.isHeardOf = g.gossip.isHeardOf || g.gossip.has(id) || p.MissesGossip
	g.quorum.isHeardOf = g.quorum.isHeardOf || g.quorum.has(id) || p.MissesQuorum
	if stageOf(p) != StageQuorum && p.Fence < maxFence {
		g.greatestFence = max(g.greatestFence, p.Fence)
	}
}

// noteUnknown records a dead member without state: it died before the start of this process, or has been reaped.
func (g *guard) noteUnknown(id string) {
	for _, c := range []*camp{&g.gossip, &g.quorum} {
		c.set(id, c.has(id) || c.isHeardOf && g.phase != guardInformed, true)
	}
}

// reviewRivals reads the members that have changed. The caller holds mu.
func (s *Shards) reviewRivals(found news) {
	if s.isClosed || s.node.Observer() {
		return
	}
	g, view := s.guard, found.view
	if g.phase == guardAlone && view.Len() > 1 {
		s.beginLearning()
	}
	gossip, quorum := g.gossip.isHeardOf, g.quorum.isHeardOf
	missed := [2]int{len(g.gossip.dead), len(g.quorum.dead)}
	for i, id := range found.changed {
		if m, _ := view.Get(id); m.Status == hearsay.StatusDead {
			s.noteDead(id)
		} else if id != s.self {
			g.note(id, found.entries[i], false)
		}
	}
	if gossip != g.gossip.isHeardOf || quorum != g.quorum.isHeardOf {
		for m := range view.Dead() {
			s.noteDead(m.ID)
		}
	}
	if missed != [2]int{len(g.gossip.dead), len(g.quorum.dead)} && s.hasNewMisses() {
		s.isUnpublished = true
	}
	s.reportRivals()
}

func (s *Shards) beginLearning() {
	s.guard.phase = guardLearning
	s.node.After(learningPeriods*s.runtime.ProbeInterval(), func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.guard.phase = guardInformed
	})
}

func (s *Shards) noteDead(id string) {
	if id == s.self {
		return
	}
	if state, isKnown := s.replica.Of(id); isKnown {
		s.guard.note(id, state.Placements[s.config.Name], true)
	} else {
		s.guard.noteUnknown(id)
	}
}

// hasNewMisses reports whether guard.describe would change the published entry.
func (s *Shards) hasNewMisses() bool {
	p := s.replica.Own().Placements[s.config.Name]
	if p == nil {
		return false // the node has ended
	}
	next := hearsayv1.PlacementSettings{Stage: p.Stage, Exclusive: p.Exclusive}
	s.guard.describe(&next)
	return next.MissesGossip != p.MissesGossip || next.MissesQuorum != p.MissesQuorum
}

// reportRivals updates the finding, and starts the wait when the last rival has gone.
func (s *Shards) reportRivals() {
	g := s.guard
	if !g.rivals.isEmpty() {
		if f := s.skippedStage(); g.finding.Swap(f) == nil {
			s.warn(f.String(), "finding", f.Kind)
		}
	} else if g.finding.Swap(nil) != nil {
		g.openWaits++
		s.reviewAfter(lagPeriods*s.runtime.ProbeInterval(), func() { g.openWaits-- })
	}
}

// skippedStage returns the finding for the rivals. It names the live ones if there are any.
func (s *Shards) skippedStage() *hearsay.Finding {
	theirs := StageGossip
	if s.config.stage() == StageGossip {
		theirs = StageQuorum
	}
	f := &hearsay.Finding{
		Kind: "skipped_stage", Nodes: []string{s.self},
		Problem: fmt.Sprintf("holds no shard of placement %q, because its stage %s shares no lease with stage %s", s.config.Name, s.config.stage(), theirs),
		Remedy:  "restart the members of one of the two stages with Quorum and KeepGossipLease (agent.quorum.shards: both)",
	}
	if live := firstNames(s.guard.rivals.live); len(live) > 0 {
		f.Problem += " of " + strings.Join(live, ", ")
		if theirs == StageGossip { // at StageBoth, it would hold nothing until the others have started the quorum
			f.Remedy = "restart this member without Quorum (agent.quorum.shards: gossip); when the quorum is ready, " +
				"restart all members with Quorum and KeepGossipLease (agent.quorum.shards: both)"
		}
		return f
	}
	dead := firstNames(s.guard.rivals.dead)
	f.Problem += ", at which these dead members may still be running: " + strings.Join(dead, ", ")
	f.Remedy += "; or, only if the dead ones are down, run: hearsay forget " + strings.Join(dead, " ")
	return f
}

func firstNames(members map[string]bool) []string {
	return slices.Sorted(maps.Keys(members))[:min(len(members), maxNamedRivals)]
}

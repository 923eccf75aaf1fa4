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

// guard stops a member with a quorum from holding shards while it has a rival: a member of release 0.6 that uses the gossip
// lease, which the quorum does not control. The member shows that it has given way by clearing Exclusive in its entry, for
// which the rival waits.
//
// Dead rivals count, because they may be running behind a partition. A new process learns the IDs of dead members, but not
// their entries. So it presumes that they are rivals if it hears of any at its start. Members also publish whether they know
// of a dead one, which carries the knowledge through any number of rolling restarts.
//
// Shards.mu protects the guard, except for finding.
type guard struct {
	s *Shards
	// liveRivals has the IDs of the live rivals, and deadRivals those of the dead ones, known or presumed.
	liveRivals, deadRivals map[string]bool
	// deadExclusive has the IDs of the dead members that had not given way. A rival that starts later must hear of them.
	deadExclusive map[string]bool
	// hasHeardOfRival is true once this process has seen a rival, or a member that knows of a dead one.
	hasHeardOfRival bool
	phase           guardPhase
	// awaitsView is true from the start until the node knows its cluster, at most for learningIntervals. A restarted voter can get
	// its lease before it has heard of any rival.
	awaitsView bool
	// openWaits counts the running timers that began when the last rival went away. The guard stays closed during them,
	// because a replaced or forgotten process keeps its lease for a moment.
	openWaits int
	// greatestFence is the greatest token that a rival has published. New locks must get greater ones.
	greatestFence uint64
	// finding is the finding "gossip_lease", or nil without rivals.
	finding atomic.Pointer[hearsay.Finding]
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
	// lingerIntervals is how long a replaced or forgotten rival may keep its lease.
	lingerIntervals = 3
	maxNamedRivals  = 16
	// maxFence is above all valid fencing tokens. Databases store them as signed numbers.
	maxFence = 1 << 62
)

// What a member says about live rivals.
const (
	stillGossip = "these members of release 0.6 still use the gossip lease"
	upgradeStep = "start this member with 0.6 again, and finish the switch to the quorum with that release; " +
		"or stop all members, and start all with this release and a quorum"
)

func newGuard(s *Shards) *guard {
	return &guard{s: s, liveRivals: map[string]bool{}, deadRivals: map[string]bool{}, deadExclusive: map[string]bool{}, awaitsView: true}
}

// limitWaitForView ends awaitsView after its time. A view stays pending while most members are down, although the voters may run.
func (g *guard) limitWaitForView() {
	g.s.lease.reviewAfter(learningIntervals*g.s.runtime.ProbeInterval(), func() { g.awaitsView = false })
}

// usesGossipLease reports whether an entry is that of release 0.6 at its stage "gossip" or "both".
func usesGossipLease(p *hearsayv1.PlacementSettings) bool {
	return p.Stage == hearsayv1.PlacementStageUnspecified || p.Stage == hearsayv1.PlacementStageBoth
}

// isRival reports whether the member with an entry, which may be nil, is a rival. One that only reads owners has never
// published claims. In a sharded service, it may have data all the same.
func (s *Shards) isRival(p *hearsayv1.PlacementSettings) bool {
	return p != nil && usesGossipLease(p) && (len(p.Claims) > 0 || s.isSharded)
}

// isBarred reports whether this member must hold no shards, because a rival may hold them.
func (g *guard) isBarred() bool {
	return g.awaitsView || len(g.liveRivals)+len(g.deadRivals)+g.openWaits > 0
}

// missed returns what this member publishes about dead members: whether some are rivals, and whether some are exclusive. An
// exclusive member omits the second, which a rival presumes anyway. So an ordinary death changes no entry.
func (g *guard) missed() (rivals, exclusive bool) {
	return len(g.deadRivals) > 0, len(g.deadExclusive) > 0 && !g.s.lease.isExclusive
}

// follow reads the members that have changed.
func (g *guard) follow(found inputChanges) {
	s := g.s
	if found.view.Freshness != hearsay.FreshnessPending {
		g.awaitsView = false
	}
	if g.phase == guardAlone && found.view.Len() > 1 {
		g.beginLearning()
	}
	hadHeardOfRival := g.hasHeardOfRival
	missedRivals, missedExclusive := g.missed()
	for i, id := range found.changed {
		switch m, _ := found.view.Get(id); {
		case id == s.self:
		case m.Status == hearsay.StatusDead:
			g.noteDead(id)
		default:
			g.note(id, found.entries[i], g.liveRivals)
		}
	}
	// News of a rival changes what must be presumed about all dead members.
	if g.hasHeardOfRival != hadHeardOfRival {
		for m := range found.view.Dead() {
			if m.ID != s.self {
				g.noteDead(m.ID)
			}
		}
	}
	if rivals, exclusive := g.missed(); rivals != missedRivals || exclusive != missedExclusive {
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

// note replaces what is known of a member by its entry, which may be nil. If it is a rival, it joins rivals.
func (g *guard) note(id string, p *hearsayv1.PlacementSettings, rivals map[string]bool) {
	delete(g.liveRivals, id)
	delete(g.deadRivals, id)
	delete(g.deadExclusive, id)
	if g.s.isRival(p) {
		rivals[id] = true
		g.hasHeardOfRival = true
		if p.Fence < maxFence {
			g.greatestFence = max(g.greatestFence, p.Fence)
		}
	}
	if p.GetMissesGossip() {
		g.hasHeardOfRival = true
	}
}

// noteDead records a dead member, by its last entry if this process has that. Otherwise the member died before the start of
// this process, or has been reaped.
func (g *guard) noteDead(id string) {
	if state, isKnown := g.s.replica.Of(id); isKnown {
		p := state.Placements[g.s.config.Name]
		g.note(id, p, g.deadRivals)
		if p.GetExclusive() {
			g.deadExclusive[id] = true
		}
		return
	}
	isPresumed := g.hasHeardOfRival && g.phase != guardInformed
	if g.liveRivals[id] || isPresumed {
		delete(g.liveRivals, id)
		g.deadRivals[id] = true
	}
}

// reportRivals updates the finding, and starts the wait when the last rival has gone.
func (g *guard) reportRivals() {
	s := g.s
	if len(g.liveRivals)+len(g.deadRivals) > 0 {
		f := g.newFinding()
		if previous := g.finding.Swap(f); previous == nil {
			s.warn(f.String(), "finding", f.Kind)
		}
		return
	}
	if previous := g.finding.Swap(nil); previous != nil {
		g.openWaits++
		s.lease.reviewAfter(lingerIntervals*s.runtime.ProbeInterval(), func() { g.openWaits-- })
	}
}

// newFinding returns the finding for the rivals. It names the live ones if there are any.
func (g *guard) newFinding() *hearsay.Finding {
	f := &hearsay.Finding{
		Kind: "gossip_lease", Nodes: []string{g.s.self},
		Problem: fmt.Sprintf("holds no shard of placement %q, because ", g.s.config.Name),
	}
	if len(g.liveRivals) > 0 {
		f.Problem += stillGossip + ": " + strings.Join(firstNames(g.liveRivals), ", ")
		f.Remedy = upgradeStep
		return f
	}
	dead := firstNames(g.deadRivals)
	f.Problem += "these dead members may still be running with the gossip lease of release 0.6: " + strings.Join(dead, ", ")
	f.Remedy = "start them with this release; or, only if they are down, run: hearsay forget " + strings.Join(dead, " ")
	return f
}

func firstNames(members map[string]bool) []string {
	return slices.Sorted(maps.Keys(members))[:min(len(members), maxNamedRivals)]
}

package placement

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// guard stops a member from holding shards while it has a rival: a member with which it shares no lease, because StageBoth
// was skipped. Shards.mu protects it, except for finding.
//
// A member at StageQuorum gives way to each one at StageGossip, since earlier releases have no guard. One at StageGossip waits
// until the others have published that they do. Dead members count, because they may be running behind a partition.
type guard struct {
	// rivals has the status of each rival.
	rivals map[string]hearsay.Status
	// openWaits counts the waits after the last rival has gone. A replaced or forgotten process keeps its lease for a moment.
	openWaits int
	// greatestFence is the greatest token that a member with the gossip lease has published.
	greatestFence uint64
	// finding is nil without rivals.
	finding atomic.Pointer[hearsay.Finding]
}

func (g *guard) isBarred() bool { return len(g.rivals) > 0 || g.openWaits > 0 }

// reviewRivals reads the members that have changed. The caller holds mu.
func (s *Shards) reviewRivals(view *hearsay.View, changed []string) {
	if s.isClosed || s.node.Observer() {
		return
	}
	g := &s.guard
	before := maps.Clone(g.rivals)
	for _, id := range changed {
		if m, _ := view.Get(id); id != s.self {
			s.noteRival(id, m)
		}
	}
	switch {
	case maps.Equal(before, g.rivals):
	case len(g.rivals) == 0:
		g.finding.Store(nil)
		g.openWaits++
		s.reviewAfter(lagPeriods*s.runtime.ProbeInterval(), func() { g.openWaits-- })
	default:
		if f := s.skippedStage(); g.finding.Swap(f) == nil {
			s.warn(f.String(), "finding", f.Kind)
		}
	}
}

func (s *Shards) noteRival(id string, m hearsay.Member) {
	g, p := &s.guard, s.entryOf(m)
	if m.Status == hearsay.StatusDead {
		if state, isKnown := s.replica.Of(id); isKnown {
			p = state.Placements[s.config.Name]
		} else if _, wasRival := g.rivals[id]; wasRival { // reaping drops its state, but does not stop it
			g.rivals[id] = m.Status
			return
		}
	}
	if p != nil && stageOf(p) != StageQuorum && p.Fence < maxFence {
		g.greatestFence = max(g.greatestFence, p.Fence)
	}
	if p != nil && s.isRival(p) {
		g.rivals[id] = m.Status
	} else {
		delete(g.rivals, id)
	}
}

func (s *Shards) isRival(p *hearsayv1.PlacementSettings) bool {
	switch s.config.stage() {
	case StageGossip:
		return p.Exclusive
	case StageQuorum:
		return stageOf(p) == StageGossip
	}
	return false
}

// skippedStage returns the finding for the rivals.
func (s *Shards) skippedStage() *hearsay.Finding {
	ids := slices.Sorted(maps.Keys(s.guard.rivals))
	who, theirs := ids[0]+" is", StageGossip
	if len(ids) > 1 {
		who = fmt.Sprintf("%s and %d more are", ids[0], len(ids)-1)
	}
	if s.config.stage() == StageGossip {
		theirs = StageQuorum
	}
	f := &hearsay.Finding{
		Kind: "skipped_stage", Nodes: []string{s.self},
		Problem: fmt.Sprintf("holds no shard of placement %q, because it is at stage %s while %s at stage %s, and these stages share no lease",
			s.config.Name, s.config.stage(), who, theirs),
		Remedy: "restart the members of one of the two stages with Quorum and KeepGossipLease (agent.quorum.shards: both)",
	}
	if i := slices.IndexFunc(ids, func(id string) bool { return s.guard.rivals[id] == hearsay.StatusDead }); i >= 0 {
		f.Remedy += fmt.Sprintf("; %s seems dead, but may be running; if it has stopped for good, run: hearsay forget %[1]s", ids[i])
	}
	return f
}

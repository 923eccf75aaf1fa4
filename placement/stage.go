package placement

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
)

// Stage says which leases a member needs to hold a shard. A running cluster moves by one stage at a time, as
// docs/operate/switch-to-quorum.md describes.
type Stage string

// The stages, in their order.
const (
	// StageGossip is that of a member without Config.Quorum, and of all releases that lack the field.
	StageGossip Stage = "gossip"
	// StageBoth is that of a member with Config.Quorum and Config.KeepGossipLease.
	StageBoth Stage = "both"
	// StageQuorum is that of a member with Config.Quorum alone.
	StageQuorum Stage = "quorum"
)

func (c Config) stage() Stage {
	switch {
	case c.Quorum == nil:
		return StageGossip
	case c.KeepGossipLease:
		return StageBoth
	}
	return StageQuorum
}

func stageOf(p *hearsayv1.PlacementSettings) Stage {
	switch p.Stage {
	case hearsayv1.PlacementStageUnspecified:
		return StageGossip
	case hearsayv1.PlacementStageBoth:
		return StageBoth
	}
	return StageQuorum
}

// MemberStage is the stage at which a member has opened a placement.
type MemberStage struct {
	// Placement is Config.Name, and Member the node ID.
	Placement string `json:"placement"`
	Member    string `json:"member"`
	Stage     Stage  `json:"stage"`
	// Dead reports whether the view shows the member as dead. It may still be running behind a partition. During a switch,
	// Stage is then the one that a restarted member has to presume.
	Dead bool `json:"dead"`
}

// Stages returns the stages that live and dead members have published, sorted by placement and member. A step of the switch
// is complete when all members of a placement have the same stage. The node needs no placement of its own.
//
// The error matches hearsay.ErrClosed if the node has stopped.
func Stages(node hearsay.AnyNode) ([]MemberStage, error) {
	replica, err := hearsay.Attach(node, hearsayv1.NewPlacementStateReplica())
	if replica == nil {
		return nil, fmt.Errorf("placement: %w", errortext.Cause(err))
	}
	view, stages := node.View(), []MemberStage{}
	missed := map[string]Stage{} // by placement
	for m := range view.Members() {
		for name, p := range placementsOf(replica, m.ID) {
			stages = append(stages, MemberStage{name, m.ID, stageOf(p), false})
			if p.MissesGossip {
				missed[name] = StageGossip
			} else if p.MissesQuorum {
				missed[name] = cmp.Or(missed[name], StageQuorum)
			}
		}
	}
	for m := range view.Dead() {
		last := maps.Clone(missed)
		for name, p := range placementsOf(replica, m.ID) {
			last[name] = cmp.Or(last[name], stageOf(p))
		}
		for name, stage := range last {
			stages = append(stages, MemberStage{name, m.ID, stage, true})
		}
	}
	slices.SortFunc(stages, func(a, b MemberStage) int {
		return cmp.Or(cmp.Compare(a.Placement, b.Placement), cmp.Compare(a.Member, b.Member))
	})
	return stages, nil
}

// placementsOf returns the placements that a member has opened, without those that it only announces.
func placementsOf(replica *hearsayv1.PlacementStateReplica, id string) map[string]*hearsayv1.PlacementSettings {
	state, isKnown := replica.Of(id)
	if !isKnown {
		return nil
	}
	maps.DeleteFunc(state.Placements, func(_ string, p *hearsayv1.PlacementSettings) bool { return p == nil || p.Rule == 0 })
	return state.Placements
}

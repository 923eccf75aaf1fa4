package placement

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/errortext"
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
	// Dead reports whether the view shows the member as dead. It may still be running behind a partition.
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
	for _, m := range slices.AppendSeq(slices.Collect(view.Members()), view.Dead()) {
		state, isKnown := replica.Of(m.ID)
		if !isKnown {
			continue
		}
		for name, p := range state.Placements {
			if p != nil && p.Rule != 0 { // else it only announces a placement
				stages = append(stages, MemberStage{name, m.ID, stageOf(p), m.Status == hearsay.StatusDead})
			}
		}
	}
	slices.SortFunc(stages, func(a, b MemberStage) int {
		return cmp.Or(cmp.Compare(a.Placement, b.Placement), cmp.Compare(a.Member, b.Member))
	})
	return stages, nil
}

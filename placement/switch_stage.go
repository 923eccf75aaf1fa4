package placement

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
)

// A placement has two kinds of lease: the quorum lease (quorum_lease.go) and the older gossip lease (gossip_lease.go). A
// running cluster switches between them through a stage at which a leaseholder needs both (switch_lease.go). This file
// chooses the lease of this member, and reads the stages of the others.

// Stage says which leases a member needs to hold a shard. A running cluster moves by one stage at a time, as
// docs/operate/switch-to-quorum.md describes.
type Stage string

// The stages, in their order.
const (
	// StageGossip is the stage of a member without Config.Quorum.
	StageGossip Stage = "gossip"
	// StageBoth is the stage of a member with Config.Quorum and Config.KeepGossipLease.
	StageBoth Stage = "both"
	// StageQuorum is the stage of a member with Config.Quorum alone.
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

// chooseLeaseSource returns the lease for the configured stage. It is the only place that selects an implementation.
func chooseLeaseSource(s *Shards) (leaseSource, error) {
	stage := s.config.stage()
	// The guard stops this member from holding shards while another member shares no lease with it (switch_guard.go).
	guard := newGuard(s, stage)
	if stage == StageGossip {
		return &guardedLease{&gossipLease{s: s, guard: guard}, guard}, nil
	}
	if s.node.Observer() {
		return nil, errors.New("placement: Quorum is set on an observer, which holds no shards: leave it unset")
	}
	quorum, err := openQuorumLease(s, guard)
	if err != nil {
		return nil, err
	}
	if stage == StageQuorum {
		return &guardedLease{quorum, guard}, nil
	}
	both := &bothLeases{groupLink: quorum, s: s, gossip: &gossipLease{s: s, guard: guard}, quorum: quorum}
	return &guardedLease{both, guard}, nil
}

// stageOf returns the stage in the entry that a member has published.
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
	// Placement is Config.Name.
	Placement string `json:"placement"`
	// Member is the node ID.
	Member string `json:"member"`
	// Stage is the stage that the member has published.
	Stage Stage `json:"stage"`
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
	// If the replica is attached already, Attach returns it along with an error.
	if replica == nil {
		return nil, fmt.Errorf("placement: %w", errortext.Cause(err))
	}
	view := node.View()
	stages := []MemberStage{}
	// missed has, by placement, the stage at which live members say that some dead member may still be running.
	missed := map[string]Stage{}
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

// placementsOf returns the entries of the placements that a member has opened. It omits the entries of inside.AdvertiseLoading,
// which have no rule version.
func placementsOf(replica *hearsayv1.PlacementStateReplica, id string) map[string]*hearsayv1.PlacementSettings {
	state, isKnown := replica.Of(id)
	if !isKnown {
		return nil
	}
	maps.DeleteFunc(state.Placements, func(_ string, p *hearsayv1.PlacementSettings) bool { return p == nil || p.Rule == 0 })
	return state.Placements
}

// hasMajority is lease.hasMajority for Inspect, which has no lease and goes by the published entries. Calling Contact
// starts the node's gossip lease, so hasMajority does that only if some placement uses that lease.
func hasMajority(node *hearsay.Node) bool {
	states, _ := statesIn(node.View().LastGood(), node) // Inspect reports the end of the node
	hasSession := false
	for id, state := range states {
		for _, p := range state.Placements {
			if stageOf(p) != StageQuorum {
				return node.Contact().Majority
			}
			if id == node.ID() && p.Session == sessionWorking {
				hasSession = true
			}
		}
	}
	return hasSession
}

package placement

import (
	"fmt"
	"strconv"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
)

// Each member publishes an entry (hearsayv1.PlacementSettings) in its member state for each placement that it has opened.
// The entries are all that the members know of each other's placements. This file writes this member's entry, reads the
// entries of others, and reports settings that differ.

// settings is the comparable part of a member's entry.
type settings struct {
	// rule is the member's ruleVersion: the version of the algorithm that computes the owners.
	rule   uint32
	shards uint32
	copies uint32
	weight uint32
	filter string
	// hasQuorum is true if the member has Config.Quorum.
	hasQuorum bool
	// lacksSession is true if the member does not offer to own shards, usually because it has no session with its quorum.
	lacksSession bool
}

// isConfiguredAs reports whether the values from the Config are equal.
func (s settings) isConfiguredAs(other settings) bool {
	s.lacksSession = other.lacksSession
	return s == other
}

// stateOf returns the settings that a member has published, or nil. After a restart of the
// member, old values do not count.
type stateOf func(hearsay.Member) *hearsayv1.PlacementState

// entryOf returns the entry of m. It returns nil if m is not live, belongs to an unrelated quorum (see lineage.go), or
// has not opened the placement.
func (s *Shards) entryOf(m hearsay.Member) *hearsayv1.PlacementSettings {
	if !m.Status.Live() || s.isOfOtherGroup(m) {
		return nil
	}
	return s.stateOf(m).GetPlacements()[s.config.Name]
}

// parseEntry returns the settings in an entry, and the shards whose data its member has. ok is false for a nil entry.
func (s *Shards) parseEntry(p *hearsayv1.PlacementSettings) (found settings, ready ReadySet, ok bool) {
	if p == nil {
		return settings{}, "", false
	}
	if len(p.Ready) == readySize(s.config.Shards) {
		ready = ReadySet(p.Ready)
	}
	return settings{p.Rule, p.Shards, p.Copies, p.Weight, p.Filter, usesQuorum(p), p.Session == sessionNone}, ready, true
}

// usesQuorum reports whether the member with an entry, which may be nil, has Config.Quorum.
func usesQuorum(p *hearsayv1.PlacementSettings) bool {
	return p.GetStage() == hearsayv1.PlacementStageQuorum || p.GetStage() == hearsayv1.PlacementStageBoth
}

// publish replaces this member's entry. The caller holds mu.
func (s *Shards) publish() error {
	s.isUnpublished = false
	p := &hearsayv1.PlacementSettings{
		Rule:   s.own.rule,
		Shards: s.own.shards,
		Copies: s.own.copies,
		Weight: s.own.weight,
		Filter: s.own.filter,
		Annex:  s.advert,
		Stage:  hearsayv1.PlacementStageNone,
	}
	if s.handover != nil {
		p.Ready = s.handover.ready
	}
	if s.lease != nil {
		s.lease.describe(p)
	}
	return s.replica.SetPlacementsEntry(s.config.Name, p)
}

// Mismatch is a setting that differs between this node and another member.
type Mismatch struct {
	// Placement is Config.Name.
	Placement string
	// Member is the ID of the other member.
	Member string
	// Field is the name of the field in Config, or "rule" if the member uses a version of this
	// package that computes other owners.
	Field string
	// Here is the value on this node.
	Here string
	// There is the value on the other member.
	There string
}

// String describes the mismatch for a log.
func (m Mismatch) String() string {
	return fmt.Sprintf("placement %q: %s has %s %s, and this node has %s", m.Placement, m.Member, m.Field, m.There, m.Here)
}

// reportMismatch passes a mismatch to Config.OnMismatch, or to the log of the node.
func (s *Shards) reportMismatch(m Mismatch) {
	if s.config.OnMismatch != nil {
		s.config.OnMismatch(m)
		return
	}
	if m.Field == "Quorum" {
		s.warn("a member has opened the placement without a quorum, so it cannot hold its shards; give it the quorum",
			"placement", m.Placement, "member", m.Member)
		return
	}
	s.warn("placement settings differ, so the members have different owners; open the placement with equal settings on all members",
		"placement", m.Placement, "member", m.Member, "field", m.Field, "here", m.Here, "there", m.There,
		"finding", diagnosis.SettingsDiffer)
}

// warn logs a warning without waiting for the logger.
func (s *Shards) warn(message string, args ...any) {
	s.node.Go(func() { s.node.Logger().Warn(message, args...) })
}

// mismatches returns the differences to the settings of another member.
func (s *Shards) mismatches(m hearsay.Member, other settings) []Mismatch {
	var found []Mismatch
	compare := func(field string, here, there any) {
		if here != there {
			found = append(found, Mismatch{s.config.Name, m.ID, field, fmt.Sprint(here), fmt.Sprint(there)})
		}
	}
	compare("rule", s.own.rule, other.rule)
	compare("Shards", s.own.shards, other.shards)
	compare("Copies", s.own.copies, other.copies)
	compare("Filter", strconv.Quote(s.own.filter), strconv.Quote(other.filter))
	if s.lease != nil && !other.hasQuorum && s.isAccepted(m) { // its shards have no leaseholder
		compare("Quorum", "set", "unset")
	}
	return found
}

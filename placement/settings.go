package placement

import (
	"fmt"
	"strconv"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// settings are the settings that a member has published for a placement.
type settings struct {
	rule, shards, copies, weight uint32
	filter                       string
	// lacksSession: the member cannot hold shards with its quorum.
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

// entryOf returns what a member has published for the placement, or nil if it is not live, is in another group, or has not opened it.
func (s *Shards) entryOf(m hearsay.Member) *hearsayv1.PlacementSettings {
	if !m.Status.Live() || s.isOfOtherGroup(m) {
		return nil
	}
	if state := s.stateOf(m); state != nil {
		return state.Placements[s.config.Name]
	}
	return nil
}

// published returns the settings in the entry of a member and the shards for which it is ready. It returns
// false if the member has not opened the placement.
func (s *Shards) published(p *hearsayv1.PlacementSettings) (found settings, ready ReadySet, ok bool) {
	if p == nil {
		return settings{}, "", false
	}
	if len(p.Ready) == readySize(s.config.Shards) {
		ready = ReadySet(p.Ready)
	}
	return settings{p.Rule, p.Shards, p.Copies, p.Weight, p.Filter, p.Session == sessionNone}, ready, true
}

// publish publishes the settings of this node, and the shards for which it is ready and that it claims.
func (s *Shards) publish() error {
	s.isUnpublished = false
	p := &hearsayv1.PlacementSettings{
		Rule: s.own.rule, Shards: s.own.shards, Copies: s.own.copies, Weight: s.own.weight, Filter: s.own.filter, Annex: s.advert,
	}
	if s.handover != nil {
		p.Ready = s.handover.ready
	}
	s.lease.describe(p)
	s.guard.describe(p)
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
	// Here is the value on this node, and There the value on the other member.
	Here, There string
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
	s.warn("placement settings differ, so the members have different owners; open the placement with equal settings on all members",
		"placement", m.Placement, "member", m.Member, "field", m.Field, "here", m.Here, "there", m.There)
}

// warn logs a warning without waiting for the logger.
func (s *Shards) warn(message string, args ...any) {
	s.node.Go(func() { s.node.Logger().Warn(message, args...) })
}

// mismatches returns the differences to the settings of another member.
func (s *Shards) mismatches(member string, other settings) []Mismatch {
	var found []Mismatch
	compare := func(field string, here, there any) {
		if here != there {
			found = append(found, Mismatch{s.config.Name, member, field, fmt.Sprint(here), fmt.Sprint(there)})
		}
	}
	compare("rule", s.own.rule, other.rule)
	compare("Shards", s.own.shards, other.shards)
	compare("Copies", s.own.copies, other.copies)
	compare("Filter", strconv.Quote(s.own.filter), strconv.Quote(other.filter))
	return found
}

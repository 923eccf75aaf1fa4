package placement

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/legacy"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/wire"
)

// overlaps finds out afterwards that a shard has had two holders. Shards.mu protects it.
//
// Claims cannot show that: a member returns from a pause with claims for which it had no lease, and withdraws true ones
// before others see them. So a member remembers when it has held sampleShard, and asks each member that appears for its
// times. One shard is enough, because each side of a split that holds anything assigns all shards.
type overlaps struct {
	// terms has the latest times in which this member has held sampleShard, the oldest first.
	terms []term
	// lookedAt is the time of the last call of look.
	lookedAt time.Time
	// found is the finding of the latest overlap, or nil.
	found *hearsay.Finding
}

// term is a time in which a member has held a shard without a gap.
type term struct {
	fence       uint64
	from, until time.Time
}

const (
	sampleShard = 0
	maxTerms    = 8
	// termBytes is the size of a term in an answer: the microseconds since its beginning and since its end, little endian.
	termBytes = 16
	// overlapAge is the time for which a member asks about a term, and for which an overlap is a finding.
	overlapAge = time.Hour
	// maxLookGap is the longest time between two looks. After more, the clock may have been set.
	maxLookGap = 4 * watchInterval
)

// look notes the token with which this member holds sampleShard, or 0.
func (o *overlaps) look(fence uint64, now time.Time) {
	previous := o.lookedAt
	o.lookedAt = now
	if now.Before(previous) || now.Sub(previous) > maxLookGap {
		o.terms = nil
	}
	switch last := len(o.terms) - 1; {
	case fence == 0:
	case last >= 0 && o.terms[last].fence == fence && o.terms[last].until.Equal(previous):
		o.terms[last].until = now
	default:
		o.terms = append(o.terms, term{fence, now, now})
	}
	if len(o.terms) > maxTerms || len(o.terms) > 0 && now.Sub(o.terms[0].until) > overlapAge {
		o.terms = o.terms[1:]
	}
}

// encode returns the terms as ages, so that the clocks of two members need not agree.
func (o *overlaps) encode() (encoded []byte) {
	for _, t := range o.terms {
		encoded = binary.LittleEndian.AppendUint64(encoded, uint64(o.lookedAt.Sub(t.from).Microseconds()))
		encoded = binary.LittleEndian.AppendUint64(encoded, uint64(o.lookedAt.Sub(t.until).Microseconds()))
	}
	return encoded
}

// overlapsWith reports whether one of the terms certainly overlaps one of another member. That has encoded them between askedAt
// and the last look. Its clock can be a quarter faster or slower.
func (o *overlaps) overlapsWith(encoded []byte, askedAt time.Time) bool {
	age := func(b []byte) time.Duration {
		return time.Duration(min(binary.LittleEndian.Uint64(b), uint64(24*time.Hour/time.Microsecond))) * time.Microsecond
	}
	for ; len(encoded) >= termBytes; encoded = encoded[termBytes:] {
		from := o.lookedAt.Add(maxLookGap - age(encoded)*4/5)
		until := askedAt.Add(-maxLookGap - age(encoded[termBytes/2:])*5/4)
		overlaps := func(own term) bool { return own.from.Before(until) && from.Before(own.until) }
		if from.Before(until) && slices.ContainsFunc(o.terms, overlaps) {
			return true
		}
	}
	return false
}

// noteTerm brings the terms up to date. The caller holds mu.
func (s *Shards) noteTerm() { s.overlaps.look(s.Fence(sampleShard), s.node.Now()) }

// termsMethod returns the name of the method that returns the terms of a member.
func (s *Shards) termsMethod() string {
	return fmt.Sprintf("%splacement/terms/%016x", methods.PrivatePrefix, wire.Key(s.config.Name))
}

// handleTerms lets other members ask for the terms.
func (s *Shards) handleTerms() {
	if !legacy.HasCalls(s.node) {
		return
	}
	// An earlier placement with this name keeps the method. This one still asks, and so finds its overlaps.
	_ = s.node.HandleCalls(hearsay.Signature{Name: s.termsMethod()}, func(context.Context, []byte) ([]byte, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.noteTerm()
		return s.overlaps.encode(), nil
	})
}

// compareTerms starts to ask a member that has appeared for its terms. The caller holds mu.
func (s *Shards) compareTerms(id string) {
	if len(s.overlaps.terms) == 0 || !legacy.HasCalls(s.node) {
		return
	}
	s.node.Go(func() {
		ctx, cancel := s.node.WithTimeout(context.Background(), s.node.Contact().Lag)
		defer cancel()
		askedAt := s.node.Now()
		answers, _ := s.node.Call(ctx, s.termsMethod(), nil, id) // an earlier version has no answer
		s.mu.Lock()
		defer s.mu.Unlock()
		s.noteTerm()
		if len(answers) > 0 && s.overlaps.overlapsWith(answers[0].Response, askedAt) {
			s.reportOverlap(id)
		}
	})
}

// reportOverlap raises the finding for overlapAge. The caller holds mu.
func (s *Shards) reportOverlap(other string) {
	f := &hearsay.Finding{
		Kind: "two_holders", Nodes: []string{s.self},
		Problem: fmt.Sprintf("placement %q has had two leaseholders: %s and %s held a shard at the same time during a partition, "+
			"so one side's writes to any shard may be lost", s.config.Name, s.self, other),
		Remedy: "check the service's data; docs/reference/placement-guarantees.md lists the causes",
	}
	s.overlaps.found = f
	s.warn(f.String(), "finding", f.Kind)
	s.report()
	s.node.After(overlapAge, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.overlaps.found == f {
			s.overlaps.found = nil
			s.report()
		}
	})
}

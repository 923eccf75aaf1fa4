package placement

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/wire"
)

// overlaps detects afterwards that the gossip lease has given a shard two leaseholders, for the finding "two_holders".
// Shards.mu protects it.
//
// The published claims cannot show an overlap: a member returns from a pause with claims for which it had no lease, and
// withdraws valid claims before others see them. So a member records the spans of time in which it has held sampleShard.
// When another member appears, as after a partition, it asks for that member's spans and compares them with its own. One
// shard is enough, because each side of a partition that holds anything assigns all shards.
type overlaps struct {
	// spans has the latest times in which this member has held sampleShard, the oldest first.
	spans     []span
	sampledAt time.Time
	// found is the finding of the latest overlap, or nil.
	found *hearsay.Finding
}

// span is a time in which a member has held a shard without a gap.
type span struct {
	// fence is the fencing token under which the shard was held.
	fence uint64
	// from is the time of the first sample that found the shard held.
	from time.Time
	// until is the time of the last such sample.
	until time.Time
}

const (
	// sampleShard is the shard whose leaseholders are compared.
	sampleShard = 0
	maxSpans    = 8
	// spanBytes is the size of a span in an answer: the microseconds since its beginning and since its end, little endian.
	spanBytes = 16
	// overlapAge is the time for which a member asks about a span, and for which an overlap is a finding.
	overlapAge = time.Hour
	// maxSampleGap is the longest expected time between two samples. After a longer gap the clock may have been set, so
	// the recorded spans are discarded.
	maxSampleGap = 4 * watchInterval
)

// sample notes the token with which this member holds sampleShard, or 0.
func (o *overlaps) sample(fence uint64, now time.Time) {
	previous := o.sampledAt
	o.sampledAt = now
	if now.Before(previous) || now.Sub(previous) > maxSampleGap {
		o.spans = nil
	}
	switch last := len(o.spans) - 1; {
	case fence == 0: // the shard is not held, so there is nothing to record
	case last >= 0 && o.spans[last].fence == fence && o.spans[last].until.Equal(previous):
		o.spans[last].until = now
	default:
		o.spans = append(o.spans, span{fence, now, now})
	}
	isOldestExpired := len(o.spans) > 0 && now.Sub(o.spans[0].until) > overlapAge
	if len(o.spans) > maxSpans || isOldestExpired {
		o.spans = o.spans[1:]
	}
}

// encode returns the spans as ages, so that the clocks of two members need not agree.
func (o *overlaps) encode() (encoded []byte) {
	for _, t := range o.spans {
		encoded = binary.LittleEndian.AppendUint64(encoded, uint64(o.sampledAt.Sub(t.from).Microseconds()))
		encoded = binary.LittleEndian.AppendUint64(encoded, uint64(o.sampledAt.Sub(t.until).Microseconds()))
	}
	return encoded
}

// overlapsWith reports whether a span of this member certainly overlaps one of the encoded spans of another member. The
// other member encoded them at an unknown time between askedAt and the last sample, and its clock can be a quarter faster
// or slower. Each of its spans is shortened by these uncertainties, so that there are no false alarms.
func (o *overlaps) overlapsWith(encoded []byte, askedAt time.Time) bool {
	age := func(b []byte) time.Duration {
		return time.Duration(min(binary.LittleEndian.Uint64(b), uint64(24*time.Hour/time.Microsecond))) * time.Microsecond
	}
	for ; len(encoded) >= spanBytes; encoded = encoded[spanBytes:] {
		from := o.sampledAt.Add(maxSampleGap - age(encoded)*4/5)
		until := askedAt.Add(-maxSampleGap - age(encoded[spanBytes/2:])*5/4)
		overlaps := func(own span) bool { return own.from.Before(until) && from.Before(own.until) }
		if from.Before(until) && slices.ContainsFunc(o.spans, overlaps) {
			return true
		}
	}
	return false
}

// sampleHold brings the spans up to date. The caller holds mu.
func (g *gossipLease) sampleHold() { g.overlaps.sample(g.s.Fence(sampleShard), g.s.node.Now()) }

// spansMethod returns the name of the method that returns the spans of a member.
func (g *gossipLease) spansMethod() string {
	return fmt.Sprintf("%splacement/terms/%016x", methods.PrivatePrefix, wire.Key(g.s.config.Name))
}

// handleSpans lets other members ask for the spans.
func (g *gossipLease) handleSpans() {
	s := g.s
	// The registration fails if a closed placement with the same name has registered the method. This placement can still
	// ask other members, and so finds its overlaps.
	_ = s.node.HandleCalls(hearsay.Signature{Name: g.spansMethod()}, func(context.Context, []byte) ([]byte, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		g.sampleHold()
		return g.overlaps.encode(), nil
	})
}

// compareSpans starts to ask a member that has appeared for its spans. The caller holds mu.
func (g *gossipLease) compareSpans(id string) {
	s := g.s
	if len(g.overlaps.spans) == 0 {
		return
	}
	s.node.Go(func() {
		ctx, cancel := s.node.WithTimeout(context.Background(), s.node.Contact().Lag)
		defer cancel()
		askedAt := s.node.Now()
		answers, _ := s.node.Call(ctx, g.spansMethod(), nil, id) // without an answer, there is nothing to compare
		s.mu.Lock()
		defer s.mu.Unlock()
		g.sampleHold()
		if len(answers) > 0 && g.overlaps.overlapsWith(answers[0].Response, askedAt) {
			g.reportOverlap(id)
		}
	})
}

// reportOverlap raises the finding for overlapAge. The caller holds mu.
func (g *gossipLease) reportOverlap(other string) {
	s := g.s
	f := &hearsay.Finding{
		Kind: "two_holders", Nodes: []string{s.self},
		Problem: fmt.Sprintf("placement %q has had two leaseholders: %s and %s held a shard at the same time during a partition, "+
			"so one side's writes to any shard may be lost", s.config.Name, s.self, other),
		Remedy: "check the service's data; docs/reference/placement-guarantees.md lists the causes",
	}
	g.overlaps.found = f
	s.warn(f.String(), "finding", f.Kind)
	s.report()
	s.node.After(overlapAge, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if g.overlaps.found == f {
			g.overlaps.found = nil
			s.report()
		}
	})
}

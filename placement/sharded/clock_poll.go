package sharded

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// This file finds the cluster time, the median of the members' wall clocks. clusterClock.follow starts a poll, which asks
// some members for their clocks, and yields the correction for this member's clock. With an even number of clocks, the
// middle two can disagree. That is a tie, and the cluster time is then only known to lie between them.

// polledMembers is the number of other members whose service a poll asks.
const polledMembers = 4

// correction is the cluster time minus the wall clock of this member.
type correction struct {
	// least is the lower bound.
	least time.Duration
	// most is the upper bound. It equals least, except in a tie.
	most time.Duration
	// isAgreed is true if the correction comes from the median of several clocks, without a tie.
	isAgreed bool
}

func (c correction) isTied() bool { return c.least != c.most }

// clockSample is a measurement of a member's clock. The zero value is this member's own wall clock.
type clockSample struct {
	// offset is that clock minus this member's wall clock.
	offset time.Duration
	// margin is the uncertainty of offset, in both directions.
	margin time.Duration
}

func (s clockSample) agreesWith(other clockSample) bool {
	return (s.offset - other.offset).Abs() <= maxSkew+s.margin+other.margin
}

// correction returns the correction that makes a sample the cluster time. It is zero if this member's clock agrees with the
// sample.
func (s clockSample) correction() correction {
	if s.agreesWith(clockSample{}) {
		return correction{isAgreed: true}
	}
	return correction{least: s.offset, most: s.offset, isAgreed: true}
}

// clockPoll is one comparison of clocks.
type clockPoll struct {
	// began is the monotonic clock at the start of the poll.
	began time.Time
	// wall is the wall clock at the same moment.
	wall time.Time

	// mu protects the fields below while calls run.
	mu sync.Mutex
	// samples has the wall clocks by member, including this one.
	samples map[string]clockSample
	// earlier is the result of an earlier poll, of this member or else of a member that has responded. It breaks a tie, as
	// between two members while the third restarts.
	earlier correction
}

func (p *clockPoll) isUnanswered() bool { return len(p.samples) == 1 }

// result returns the correction that leads to the median.
func (p *clockPoll) result() correction {
	sorted := slices.SortedFunc(maps.Values(p.samples), func(a, b clockSample) int {
		return cmp.Or(cmp.Compare(a.offset, b.offset), cmp.Compare(a.margin, b.margin))
	})
	low, high := sorted[(len(sorted)-1)/2], sorted[len(sorted)/2]
	switch {
	case p.isUnanswered():
		return p.earlier
	case low.agreesWith(high):
		return nearer(0, low, high).correction()
	case p.earlier.isAgreed:
		return nearer(p.earlier.least, low, high).correction()
	default:
		return correction{least: low.offset, most: high.offset}
	}
}

// nearer returns the one of two samples that is nearer to an offset.
func nearer(offset time.Duration, a, b clockSample) clockSample {
	if (a.offset - offset).Abs() <= (b.offset - offset).Abs() {
		return a
	}
	return b
}

// poll asks other members for their clocks, and adopts the result.
func (c *clusterClock) poll(top *topology) {
	wall, setting := c.read()
	p := &clockPoll{began: c.s.node.Now(), wall: wall, samples: map[string]clockSample{top.self: {}}}
	if setting.isAgreed || setting.isTied() {
		p.earlier = setting.correction
	}
	err := c.askServices(p, top)
	if err != nil {
		return
	}
	isUndecided := p.isUnanswered() || !p.result().isAgreed
	if isUndecided && len(p.samples) < top.view.Len() {
		c.askNodes(p)
	}
	c.adopt(p)
}

// askServices asks the members of the placement with the lowest IDs, so that all members find about the same median. It
// fails only if the node has stopped.
func (c *clusterClock) askServices(p *clockPoll, top *topology) error {
	s, running := c.s, &semaphore{capacity: polledMembers}
	ctx, cancel := s.node.WithTimeout(s.ctx, s.timing.probeIntervals(1))
	defer cancel()
	members := slices.DeleteFunc(slices.Clone(top.others), func(m *member) bool { return !m.announcement.TellsTime })
	for _, m := range members[:min(len(members), polledMembers)] {
		_ = s.acquire(context.Background(), running, 1) // there is room for all
		s.node.Go(func() {
			defer running.release(1)
			c.askService(ctx, p, m)
		})
	}
	return s.acquire(context.Background(), running, polledMembers) // waits for all calls
}

// askService adds the clock of one member to a poll, if it responds. The reading is taken to be from the middle of the
// round trip.
func (c *clusterClock) askService(ctx context.Context, p *clockPoll, m *member) {
	question := shardedv1.Clock{Wall: p.wall.UnixMicro()}
	response := shardedv1.Clock{}
	encoded, err := c.s.calls.call(ctx, m, clockMethod, func([]byte) []byte { return question.AppendTo(nil) })
	if err == nil {
		err = response.Unmarshal(encoded)
	}
	if err != nil {
		return
	}
	margin := c.s.node.Now().Sub(p.began) / 2
	midway := p.wall.Add(margin)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.samples[m.ID] = clockSample{time.UnixMicro(response.Wall).Sub(midway), margin}
	if response.Agreed != 0 && !p.earlier.isAgreed {
		p.earlier = clockSample{time.UnixMicro(response.Agreed).Sub(midway), margin}.correction()
	}
}

// askNodes asks all members of the cluster, as Node.Diagnose does. That costs more and is only exact to a second, but
// includes members of earlier releases, and members without the service.
func (c *clusterClock) askNodes(p *clockPoll) {
	asked := c.wall()
	clocks, took := c.host.WallClocks(c.s.ctx)
	for id, clock := range clocks {
		if _, isKnown := p.samples[id]; !isKnown {
			p.samples[id] = clockSample{clock.Add(time.Second / 2).Sub(asked), took + time.Second/2}
		}
	}
}

// handlePoll answers askService.
func (c *clusterClock) handlePoll(_ context.Context, encoded []byte) ([]byte, error) {
	var question shardedv1.Clock
	err := question.Unmarshal(encoded)
	if err != nil {
		return nil, err
	}
	wall, setting := c.read()
	now := wall.Add(setting.least)
	response := shardedv1.Clock{Wall: wall.UnixMicro()}
	if setting.isAgreed {
		response.Agreed = now.UnixMicro()
	}
	if time.UnixMicro(question.Wall).Sub(now).Abs() > maxSkew {
		c.isChallenged.Store(true)
	}
	return response.AppendTo(nil), nil
}

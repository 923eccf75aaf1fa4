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

// polledMembers is the number of other members whose service a poll asks.
const polledMembers = 4

// correction has the bounds of the cluster time minus the wall clock of this member.
type correction struct {
	least, most time.Duration
	// isAgreed: it goes back to the median of several clocks. Its bounds are equal then.
	isAgreed bool
}

func (c correction) isTied() bool { return c.least != c.most }

// clockSample is the clock of a member minus the wall clock of this one, give or take a margin.
type clockSample struct{ offset, margin time.Duration }

func (s clockSample) agreesWith(other clockSample) bool {
	return (s.offset - other.offset).Abs() <= maxSkew+s.margin+other.margin
}

// correction makes a sample the cluster time. A wall clock that agrees with it is left alone.
func (s clockSample) correction() correction {
	if s.agreesWith(clockSample{}) {
		return correction{isAgreed: true}
	}
	return correction{s.offset, s.offset, true}
}

// clockPoll is one comparison of clocks.
type clockPoll struct {
	// began and wall are the steady clock and the wall clock at its start.
	began, wall time.Time

	// mu protects the fields below while calls run.
	mu sync.Mutex
	// samples has the wall clocks by member, including this one.
	samples map[string]clockSample
	// earlier is what this member, or else one that has answered, knows from earlier polls. It breaks a tie, as between two
	// members while the third restarts.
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
	isOpen := p.isUnanswered() || !p.result().isAgreed
	if isOpen && len(p.samples) < top.view.Len() {
		c.askNodes(p)
	}
	c.adopt(p)
}

// askServices asks the first members of the placement, so that all find about the same median. It fails only if the node has
// stopped.
func (c *clusterClock) askServices(p *clockPoll, top *topology) error {
	s, running := c.s, &gate{capacity: polledMembers}
	ctx, cancel := s.node.WithTimeout(s.ctx, s.timing.periods(1))
	defer cancel()
	members := slices.DeleteFunc(slices.Clone(top.others), func(m *member) bool { return !m.advert.TellsTime })
	for _, m := range members[:min(len(members), polledMembers)] {
		_ = s.enter(context.Background(), running, 1) // there is room for all
		s.node.Go(func() {
			defer running.leave(1)
			c.askService(ctx, p, m)
		})
	}
	return s.enter(context.Background(), running, polledMembers)
}

func (c *clusterClock) askService(ctx context.Context, p *clockPoll, m *member) {
	question, answer := shardedv1.Clock{Wall: p.wall.UnixMicro()}, shardedv1.Clock{}
	encoded, err := c.s.calls.call(ctx, m, clockMethod, func([]byte) []byte { return question.AppendTo(nil) })
	if err == nil {
		err = answer.Unmarshal(encoded)
	}
	if err != nil {
		return
	}
	margin := c.s.node.Now().Sub(p.began) / 2
	midway := p.wall.Add(margin)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.samples[m.ID] = clockSample{time.UnixMicro(answer.Wall).Sub(midway), margin}
	if answer.Agreed != 0 && !p.earlier.isAgreed {
		p.earlier = clockSample{time.UnixMicro(answer.Agreed).Sub(midway), margin}.correction()
	}
}

// askNodes asks all members of the cluster, as Node.Diagnose does. That is dearer and only exact to a second, but includes
// those of earlier releases, and those without the service.
func (c *clusterClock) askNodes(p *clockPoll) {
	asked := c.wall()
	clocks, took := c.machine.WallClocks(c.s.ctx)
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
	now, answer := wall.Add(setting.least), shardedv1.Clock{Wall: wall.UnixMicro()}
	if setting.isAgreed {
		answer.Agreed = now.UnixMicro()
	}
	if time.UnixMicro(question.Wall).Sub(now).Abs() > maxSkew {
		c.isChallenged.Store(true)
	}
	return answer.AppendTo(nil), nil
}

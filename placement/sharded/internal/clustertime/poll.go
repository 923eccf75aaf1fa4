package clustertime

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/semaphore"
)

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
func (c *Clock) poll(ctx context.Context, cluster Cluster) {
	wall, setting := c.read()
	p := &clockPoll{began: c.Node.Now(), wall: wall, samples: map[string]clockSample{c.Node.ID(): {}}}
	if setting.isAgreed || setting.isTied() {
		p.earlier = setting.correction
	}
	err := c.askServices(ctx, p, cluster)
	if err != nil {
		return
	}
	isUndecided := p.isUnanswered() || !p.result().isAgreed
	if isUndecided && len(p.samples) < cluster.Members {
		c.askNodes(ctx, p)
	}
	c.adopt(p)
}

// askServices asks the members of the placement with the lowest IDs, so that all members find about the same median. It
// fails only if the node has stopped.
func (c *Clock) askServices(ctx context.Context, p *clockPoll, cluster Cluster) error {
	running := &semaphore.Semaphore{Capacity: polledMembers}
	ctx, cancel := c.Node.WithTimeout(ctx, c.PollTimeout)
	defer cancel()
	members := cluster.Peers()
	for _, m := range members[:min(len(members), polledMembers)] {
		_ = running.Acquire(context.Background(), c.Node, 1) // there is room for all
		c.Node.Go(func() {
			defer running.Release(1)
			c.askService(ctx, p, m)
		})
	}
	return running.Acquire(context.Background(), c.Node, polledMembers) // waits for all calls
}

// askService adds the clock of one member to a poll, if it responds. The reading is taken to be from the middle of the
// round trip.
func (c *Clock) askService(ctx context.Context, p *clockPoll, m Peer) {
	question := shardedv1.Clock{Wall: p.wall.UnixMicro()}
	response := shardedv1.Clock{}
	encoded, err := m.Ask(ctx, question.AppendTo(nil))
	if err == nil {
		err = response.Unmarshal(encoded)
	}
	if err != nil {
		return
	}
	margin := c.Node.Now().Sub(p.began) / 2
	midway := p.wall.Add(margin)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.samples[m.ID] = clockSample{time.UnixMicro(response.Wall).Sub(midway), margin}
	if response.Agreed != 0 && !p.earlier.isAgreed {
		p.earlier = clockSample{time.UnixMicro(response.Agreed).Sub(midway), margin}.correction()
	}
}

// askNodes asks all members of the cluster, as Node.Diagnose does. That costs more and is only exact to a second, but
// includes the members without the service.
func (c *Clock) askNodes(ctx context.Context, p *clockPoll) {
	asked := c.Wall()
	clocks, took := c.AskNodes(ctx)
	for id, clock := range clocks {
		if _, isKnown := p.samples[id]; !isKnown {
			p.samples[id] = clockSample{clock.Add(time.Second / 2).Sub(asked), took + time.Second/2}
		}
	}
}

// HandlePoll answers Peer.Ask.
func (c *Clock) HandlePoll(_ context.Context, encoded []byte) ([]byte, error) {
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

package clustertime

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	clockv1 "github.com/hearsay-gossip/hearsay/internal/node/clustertime/gen/hearsay/clock/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
)

// Method is the name under which each member serves HandlePoll.
const Method = methods.PrivatePrefix + "clock.v1/Read"

const (
	// polledMembers is the number of other members that a poll asks.
	polledMembers = 4
	// groupSize is the number of members that ask the same ones. The last group can have up to twice as many.
	groupSize = 64
)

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

// isCompared reports whether the correction comes from several clocks.
func (c correction) isCompared() bool { return c.isAgreed || c.isTied() }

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
	began reading
	// isRoutine is true if an earlier poll has found an agreed median, and the wall clock has not stepped since.
	isRoutine bool

	// mu protects the fields below.
	mu sync.Mutex
	// samples has the wall clocks by member, including this one.
	samples map[string]clockSample
	// earlier is the result of an earlier poll, of this member or else of a member that has responded. It breaks a tie, as
	// between two members while the third restarts.
	earlier correction
	// hasMetOldMember is true if a member lacks Method, as those of release 0.6 do.
	hasMetOldMember bool
}

func newPoll(now reading, setting clockSetting, self string) *clockPoll {
	return &clockPoll{
		began:     now,
		isRoutine: setting.isChecked && setting.isAgreed,
		samples:   map[string]clockSample{self: {}},
		earlier:   setting.correction,
	}
}

func (p *clockPoll) isUnanswered() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.samples) == 1
}

// result returns the correction that leads to the median.
func (p *clockPoll) result() correction {
	p.mu.Lock()
	defer p.mu.Unlock()
	sorted := slices.SortedFunc(maps.Values(p.samples), func(a, b clockSample) int {
		return cmp.Or(cmp.Compare(a.offset, b.offset), cmp.Compare(a.margin, b.margin))
	})
	low, high := sorted[(len(sorted)-1)/2], sorted[len(sorted)/2]
	switch {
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

// choosePeers returns the members that self asks, given all sorted IDs. They are the first of its group, so that all members of
// a group find about the same median, and nobody is asked by the whole of a large cluster.
func choosePeers(ids []string, self string) []string {
	position, _ := slices.BinarySearch(ids, self)
	lastGroup := max(len(ids)/groupSize-1, 0)
	ids = ids[min(position/groupSize, lastGroup)*groupSize:]
	ids = slices.DeleteFunc(ids, func(id string) bool { return id == self })
	return slices.Clone(ids[:min(len(ids), polledMembers)])
}

// poll collects the clocks of other members.
func (c *Clock) poll(p *clockPoll, asked []string, timeout time.Duration) {
	ctx, cancel := c.config.Scheduler.WithTimeout(context.Background(), timeout)
	defer cancel()
	answered := make(chan struct{}, len(asked))
	for _, id := range asked {
		c.config.Scheduler.Go(func() {
			c.ask(ctx, p, id)
			answered <- struct{}{}
		})
	}
	for range asked {
		_ = c.config.Scheduler.WaitSignal(context.Background(), answered) // it fails once the node has ended
	}
	if p.needsCheckup() {
		c.runCheckup(p)
	}
}

// needsCheckup reports whether the clocks of old members could decide the poll. A checkup asks the whole cluster, so a
// routine poll does without.
func (p *clockPoll) needsCheckup() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.hasMetOldMember && !p.isRoutine
}

// ask adds the clock of one member to a poll, if it responds. The reading is taken to be from the middle of the round trip.
func (c *Clock) ask(ctx context.Context, p *clockPoll, id string) {
	question := clockv1.Reading{Wall: p.began.wall.UnixMicro()}
	response := clockv1.Reading{}
	encoded, err := c.config.Ask(ctx, id, question.AppendTo(nil))
	if err == nil {
		err = response.Unmarshal(encoded)
	}
	now, _ := c.config.Clocks()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		p.hasMetOldMember = p.hasMetOldMember || errors.Is(err, methods.ErrNoHandler)
		return
	}
	margin := now.Sub(p.began.monotonic) / 2
	midway := p.began.wall.Add(margin)
	p.samples[id] = clockSample{time.UnixMicro(response.Wall).Sub(midway), margin}
	if response.Agreed != 0 && !p.earlier.isAgreed {
		p.earlier = clockSample{time.UnixMicro(response.Agreed).Sub(midway), margin}.correction()
	}
}

// runCheckup adds the clocks of the members that lack Method, as Node.Diagnose reads them. They are only exact to a second.
func (c *Clock) runCheckup(p *clockPoll) {
	_, asked := c.config.Clocks()
	clocks, took := c.config.Checkup(context.Background())
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, clock := range clocks {
		if _, isKnown := p.samples[id]; !isKnown {
			p.samples[id] = clockSample{clock.Add(time.Second / 2).Sub(asked), took + time.Second/2}
		}
	}
}

// HandlePoll responds to the poll of another member.
func (c *Clock) HandlePoll(_ context.Context, encoded []byte) ([]byte, error) {
	var question clockv1.Reading
	err := question.Unmarshal(encoded)
	if err != nil {
		return nil, err
	}
	own, setting := c.read()
	now := own.wall.Add(setting.least)
	response := clockv1.Reading{Wall: own.wall.UnixMicro()}
	if setting.isAgreed {
		response.Agreed = now.UnixMicro()
	}
	if time.UnixMicro(question.Wall).Sub(now).Abs() > maxSkew {
		c.isChallenged.Store(true)
	}
	return response.AppendTo(nil), nil
}

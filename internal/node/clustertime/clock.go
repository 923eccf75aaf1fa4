package clustertime

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/membership"
)

const (
	// maxSkew is the greatest difference between clocks that agree, and the greatest step of a clock that goes unnoticed.
	maxSkew = time.Second
	// retryIntervals is the number of probe intervals between two polls while clocks differ.
	retryIntervals = 10
	// While they agree, polls only look for drift: after refreshIntervals if a library has called RefreshOften, or else after idleIntervals.
	refreshIntervals = 60
	idleIntervals    = 600
	// patientIntervals is how long a poll waits for responses if the one before it has had none. Any other waits for one interval.
	patientIntervals = 5
)

// Scheduler has the methods of hearsay.AnyNode with which a Clock starts goroutines and waits.
type Scheduler interface {
	// Go starts a function that can wait.
	Go(f func())
	// WithTimeout returns a context that ends after a time.
	WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)
	// WaitSignal waits until a channel receives, or ctx or the node ends.
	WaitSignal(ctx context.Context, signal <-chan struct{}) error
}

// Config is what a Clock needs of its node.
type Config struct {
	Scheduler     Scheduler
	ProbeInterval time.Duration
	// Clocks reads the monotonic clock of the process, and the wall clock.
	Clocks func() (membership.Instant, time.Time)
	View   func() *membership.View
	// Ask calls HandlePoll on another member.
	Ask func(ctx context.Context, id string, question []byte) ([]byte, error)
	// Checkup returns the clocks of all other members, by ID and rounded down to a second. They were read within took before its return.
	Checkup func(context.Context) (clocks map[string]time.Time, took time.Duration)
}

// Clock corrects this member's wall clock. It notices a step (a jump) of that by comparing with the monotonic clock. It is safe for
// concurrent use.
type Clock struct {
	config Config
	// setting has the present correction.
	setting atomic.Pointer[clockSetting]
	// isChallenged is true if a member with a deviating clock has polled this member since its own last poll. The median
	// may have moved.
	isChallenged atomic.Bool
	// refreshesOften is set by RefreshOften.
	refreshesOften atomic.Bool

	// mu protects the fields below, and changes of setting.
	mu sync.Mutex
	// pollEnded is closed at the end of the poll that runs. It is nil between polls.
	pollEnded chan struct{}
	// polledAt is when the last poll began.
	polledAt membership.Instant
	// polledPeers is the number of other live members at that time.
	polledPeers int
	// isCutOff is true if none of the members that the last poll has asked has responded.
	isCutOff bool
}

// reading has both clocks of this member at one moment.
type reading struct {
	monotonic membership.Instant
	wall      time.Time
}

// origin returns the wall clock at which the monotonic clock read 0. It moves when the wall clock is set, or the host is suspended.
func (r reading) origin() time.Time {
	return r.wall.Round(0).Add(-time.Duration(r.monotonic)) // Round strips Go's own monotonic reading
}

// clockSetting turns the wall clock into the cluster time.
type clockSetting struct {
	correction
	// origin is that of the latest reading.
	origin time.Time
	// isChecked is true if a poll has had a result since the start, and since the last step of the wall clock.
	isChecked bool
}

// at returns the setting for a new reading. It cancels out a step, so that a time which others have confirmed does not jump.
func (c clockSetting) at(now reading) clockSetting {
	origin := now.origin()
	step := origin.Sub(c.origin)
	c.origin = origin
	if step.Abs() <= maxSkew {
		return c
	}
	if c.isCompared() {
		c.least -= step
		c.most -= step
	}
	c.isChecked = false
	return c
}

// Time is a reading of a Clock. Its bounds differ only while the clocks disagree and none has a majority.
// That uncertainty must only delay what happens at a time.
type Time struct {
	// Earliest is the lower bound, by which keys expire and jobs become due.
	Earliest time.Time
	// Latest is the upper bound, from which lifetimes count.
	Latest time.Time
	// IsChecked is false from the start or a step of the wall clock until the next poll. Meanwhile, the time may be wrong,
	// and nothing must begin to expire.
	IsChecked bool
	// IsCompared is false if the time is only this member's own, because no other has ever responded.
	IsCompared bool
}

// New returns a clock that has not polled yet. It does not call the functions of config.
func New(config Config) *Clock {
	c := &Clock{config: config}
	c.setting.Store(new(clockSetting))
	return c
}

// Run follows the wall clock and the members until the node ends.
func (c *Clock) Run() {
	for {
		c.Follow()
		ctx, cancel := c.config.Scheduler.WithTimeout(context.Background(), c.config.ProbeInterval)
		_ = c.config.Scheduler.WaitSignal(ctx, nil)
		hasEnded := ctx.Err() == nil
		cancel()
		if hasEnded {
			return
		}
	}
}

// RefreshOften makes the clock notice drift sooner, for a library that sends messages at all times anyway.
func (c *Clock) RefreshOften() { c.refreshesOften.Store(true) }

// read returns the member's own clocks, and the setting for them.
func (c *Clock) read() (reading, clockSetting) {
	monotonic, wall := c.config.Clocks()
	now := reading{monotonic, wall}
	return now, c.setting.Load().at(now)
}

// Correction returns the bounds of the cluster time minus the wall clock, and Time.IsChecked.
func (c *Clock) Correction() (least, most time.Duration, isChecked bool) {
	_, setting := c.read()
	return setting.least, setting.most, setting.isChecked
}

// Now returns the cluster time.
func (c *Clock) Now() Time {
	now, setting := c.read()
	wall := now.wall.Round(0)
	return Time{wall.Add(setting.least), wall.Add(setting.most), setting.isChecked, setting.isCompared()}
}

// Latest returns Time.Latest, so that an expiry or a due time which a program computes from it cannot come early. If that is the
// wall clock, it is returned as it was read, with its monotonic reading.
func (c *Clock) Latest() time.Time {
	now, setting := c.read()
	if setting.most == 0 {
		return now.wall
	}
	return now.wall.Round(0).Add(setting.most)
}

// AwaitCheck waits for the poll that is to check the clock, if it is unchecked. It does not wait on a member that is known to be cut
// off, so the clock can still be unchecked afterwards.
func (c *Clock) AwaitCheck(ctx context.Context) error {
	c.Follow()
	c.mu.Lock()
	ended := c.pollEnded
	mustWait := ended != nil && !c.isCutOff && !c.setting.Load().isChecked
	c.mu.Unlock()
	if !mustWait {
		return nil
	}
	return c.config.Scheduler.WaitSignal(ctx, ended)
}

// Follow notes steps of the wall clock and new members, and starts a poll if one is due. Run calls it in each probe interval. A
// library calls it before it acts on a new view.
func (c *Clock) Follow() {
	c.mu.Lock()
	defer c.mu.Unlock()
	view := c.config.View()
	peers := view.Len()
	if self, _ := view.Get(view.Self); self.Status.Live() {
		peers--
	}
	now, setting := c.read()
	if c.polledPeers == 0 && peers > 0 { // there was nobody to ask
		setting.isChecked = false
	}
	if c.pollEnded == nil && c.isPollDue(setting, now.monotonic.Sub(c.polledAt), peers) {
		c.polledAt, c.polledPeers = now.monotonic, peers
		c.isChallenged.Store(false)
		if asked := choosePeers(methods.Everybody(view), view.Self); len(asked) > 0 {
			c.startPoll(newPoll(now, setting, view.Self), asked)
		} else {
			setting.isChecked, c.isCutOff = true, false
		}
	}
	c.setting.Store(&setting)
}

// isPollDue polls at once if there is news to expect, often while clocks differ, and otherwise rarely. age is that of the last poll.
func (c *Clock) isPollDue(setting clockSetting, age time.Duration, peers int) bool {
	switch {
	case !setting.isChecked:
		return true
	case !setting.isAgreed && peers > c.polledPeers:
		// The last poll found no agreed median, and members have joined that may break the tie.
		return true
	case !setting.isAgreed, setting.least != 0, c.isChallenged.Load():
		return age >= retryIntervals*c.config.ProbeInterval
	case c.refreshesOften.Load():
		return age >= refreshIntervals*c.config.ProbeInterval
	default:
		return age >= idleIntervals*c.config.ProbeInterval
	}
}

// startPoll runs a poll in the background. The caller holds c.mu.
func (c *Clock) startPoll(p *clockPoll, asked []string) {
	timeout := c.config.ProbeInterval
	if c.isCutOff { // the round trip may be longer
		timeout *= patientIntervals
	}
	c.pollEnded = make(chan struct{})
	c.config.Scheduler.Go(func() {
		c.poll(p, asked, timeout)
		c.adopt(p)
	})
}

// adopt ends a poll, and uses its result. It discards a poll during which the member was cut off or paused, or its clock
// jumped.
func (c *Clock) adopt(p *clockPoll) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.pollEnded)
	c.pollEnded = nil
	c.isCutOff = p.isUnanswered()
	now, setting := c.read()
	hasStepped := now.origin().Sub(p.began.origin()).Abs() > maxSkew
	wasPaused := now.monotonic.Sub(p.began.monotonic) > retryIntervals*c.config.ProbeInterval
	if c.isCutOff || hasStepped || wasPaused {
		return
	}
	setting.correction = p.result()
	setting.isChecked = true
	c.setting.Store(&setting)
}

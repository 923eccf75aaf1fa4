package clustertime

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyindex"
)

// maxSkew is the greatest difference between clocks that agree, and the greatest step of a clock that goes unnoticed.
const maxSkew = time.Second

// Config is what a Clock needs of its member.
type Config struct {
	// Node has a monotonic Now.
	Node hearsay.AnyNode
	Wall func() time.Time
	// AskNodes is nodeapi.Host.WallClocks.
	AskNodes func(context.Context) (map[string]time.Time, time.Duration)
	// Retry is the time between two polls while clocks differ, and Refresh while they agree and HasExpiry is true.
	PollTimeout, Retry, Refresh time.Duration
	InContact, HasExpiry        func() bool
	// OnPolled runs under the clock's mutex when a poll has had a result.
	OnPolled func()
}

// Cluster is a snapshot of the members.
type Cluster struct {
	Now time.Time
	// Members counts the live members, including this one.
	Members       int
	ReachesOthers bool
	// Peers returns the other members that answer polls, sorted by ID.
	Peers func() []Peer
}

// Peer is another member. Ask calls its HandlePoll.
type Peer struct {
	ID  string
	Ask func(ctx context.Context, question []byte) ([]byte, error)
}

// Clock corrects this member's wall clock. It notices a step (a jump) of that by comparing with the monotonic clock.
type Clock struct {
	Config
	// setting has the present correction.
	setting atomic.Pointer[clockSetting]
	// isChallenged is true if a member with a deviating clock has polled this member since its own last poll. The median
	// may have moved.
	isChallenged atomic.Bool

	// mu protects the fields below, and changes of setting.
	mu        sync.Mutex
	isPolling bool
	// polledAt is when the last poll began.
	polledAt time.Time
	// polledAmong is the number of live members at that time.
	polledAmong int
}

// clockSetting turns the wall clock into the cluster time.
type clockSetting struct {
	correction
	// lead is the wall clock minus the monotonic clock. It changes when the wall clock is set, or the host is suspended.
	lead time.Duration
	// isChecked is true if a poll has ended since the start, and since the last step of the wall clock.
	isChecked bool
}

// at returns the setting for a new measurement of lead. It cancels out a step, so that the cluster time does not jump.
func (c clockSetting) at(lead time.Duration) clockSetting {
	step := lead - c.lead
	c.lead = lead
	if step.Abs() > maxSkew {
		c.least -= step
		c.most -= step
		c.isChecked = false
	}
	return c
}

// Time is a reading of a Clock. Its bounds differ only while the clocks disagree and none has a majority.
// That uncertainty can only prolong the life of a key.
type Time struct {
	// Earliest is the lower bound, by which keys expire.
	Earliest time.Time
	// Latest is the upper bound, by which writes are dated.
	Latest time.Time
	// IsChecked is false from the start or a step of the wall clock until the next poll. Meanwhile, the time may be wrong,
	// and nothing must begin to expire.
	IsChecked bool
}

// HasReached reports whether a time of expiry has come. 0 stands for never.
func (t Time) HasReached(expires uint64) bool {
	return expires != 0 && expires <= keyindex.Micros(t.Earliest)
}

// New returns a clock that has not polled yet.
func New(config Config) *Clock {
	c := &Clock{Config: config}
	c.setting.Store(&clockSetting{lead: c.leadOf(c.Wall())})
	return c
}

func (c *Clock) leadOf(wall time.Time) time.Duration {
	return wall.Round(0).Sub(c.Node.Now()) // Round strips the monotonic reading
}

// read returns the wall clock, and the setting for it.
func (c *Clock) read() (time.Time, clockSetting) {
	wall := c.Wall().Round(0)
	return wall, c.setting.Load().at(c.leadOf(wall))
}

// Correction returns the bounds of the cluster time minus the wall clock, and Time.IsChecked.
func (c *Clock) Correction() (least, most time.Duration, isChecked bool) {
	_, setting := c.read()
	return setting.least, setting.most, setting.isChecked
}

// Now returns the cluster time.
func (c *Clock) Now() Time {
	wall, setting := c.read()
	return Time{wall.Add(setting.least), wall.Add(setting.most), setting.isChecked}
}

// HasReached reports whether a time of expiry has come by now. It reads no clock for a key that never expires.
func (c *Clock) HasReached(expires uint64) bool {
	return expires != 0 && c.Now().HasReached(expires)
}

// Follow notes steps of the wall clock, and starts a poll if one is due.
func (c *Clock) Follow(ctx context.Context, cluster Cluster) {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, setting := c.read()
	if c.polledAmong <= 1 && cluster.Members > 1 { // there was nobody to ask
		setting.isChecked = false
	}
	c.setting.Store(&setting)
	if c.isPolling || !cluster.ReachesOthers || !c.isPollDue(setting, cluster) {
		return
	}
	c.isPolling = true
	c.polledAt = cluster.Now
	c.polledAmong = cluster.Members
	c.isChallenged.Store(false)
	c.Node.Go(func() { c.poll(ctx, cluster) })
}

// isPollDue polls at once if there is news to expect, often while clocks differ, and otherwise rarely.
func (c *Clock) isPollDue(setting clockSetting, cluster Cluster) bool {
	age := cluster.Now.Sub(c.polledAt)
	switch {
	case !setting.isChecked:
		return true
	case !setting.isAgreed && cluster.Members > c.polledAmong:
		// The last poll found no agreed median, and members have joined that may break the tie.
		return true
	case !setting.isAgreed, setting.least != 0, c.isChallenged.Load():
		return age >= c.Retry
	default:
		return c.HasExpiry() && age >= c.Refresh
	}
}

// adopt ends a poll, and uses its result. It discards a poll during which the member was cut off or paused, or its clock
// jumped.
func (c *Clock) adopt(p *clockPoll) {
	isCutOff := p.isUnanswered() && !c.InContact()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isPolling = false
	wall, setting := c.read()
	took := c.Node.Now().Sub(p.began)
	hasStepped := (wall.Sub(p.wall) - took).Abs() > maxSkew
	if isCutOff || hasStepped || took > c.Retry {
		return
	}
	setting.correction = p.result()
	setting.isChecked = true
	c.setting.Store(&setting)
	c.OnPolled()
}

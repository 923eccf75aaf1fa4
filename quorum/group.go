package quorum

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/raftlog"
)

// Group is one member's part in the group of its cluster. It runs until the node stops. All methods are safe for concurrent use.
type Group struct {
	privatePart

	node    hearsay.AnyNode
	runtime *nodecore.Runtime
	rand    *rand.Rand
	config  Config
	// period is this member's probe interval.
	period time.Duration
	// largeAbove is largeGroup, except in tests.
	largeAbove int
	// version is protocolVersion, except in tests.
	version uint32
	// lease is nil without one.
	lease atomic.Pointer[lease]

	// mu protects the rest. Each input takes it through do. Nothing waits for the network or the disk under it.
	mu sync.Mutex
	// now is the time of the present input.
	now      instant
	tickedAt time.Duration
	alarm    *alarm
	waits    []*wait

	// Each member finds the group, and has a session with it.
	directory directory
	founding  founding
	session   session
	standby   standby
	holdings  holdings
	releases  releases
	departure departure
	reporter  reporter
	// log has the member's identity. Only that of a voter or learner has entries.
	log  *raftlog.Log
	disk disk
	// replica is nil unless the member is a candidate with a group and a working disk.
	replica *replica
	halt    halt
}

// privatePart makes a Group a placement.Quorum.
type privatePart = private.Part[locks.Service]

// Start makes a real or simulated node take part in the group of its cluster. Call it once, right after hearsay.Start. It does not
// wait for the group.
//
// The error matches hearsay.ErrOpen for a second call, hearsay.ErrObserver on an observer, and hearsay.ErrClosed if the node has
// stopped. A file that is in use, unreadable, of another cluster or of a newer version is an error too. A damaged one is
// set aside, with a finding. So is one of another node ID, once its group works without it.
func Start(node hearsay.AnyNode, config Config) (*Group, error) {
	if err := config.validate(); err != nil {
		return nil, err
	}
	g, err := start(node, config)
	if err != nil {
		return nil, fmt.Errorf("quorum: %w", errortext.Cause(err))
	}
	return g, nil
}

func start(node hearsay.AnyNode, config Config) (*Group, error) {
	core := nodecore.Of(node)
	if core.IsMock {
		return nil, errors.New("the node is a mock: use one of package sim")
	}
	if node.Observer() {
		return nil, fmt.Errorf("%w: start the node as a member, with Expect 0 if it must not vote", hearsay.ErrObserver)
	}
	adverts, err := hearsay.Attach(node, quorumv1.NewAdvertReplica())
	if adverts == nil { // an earlier call may have failed after attaching it
		return nil, err
	}
	if adverts.Own().Presence != nil {
		return nil, errStarted{}
	}
	runtime := hearsay.RuntimeOf(node)
	g := &Group{node: node, runtime: core, rand: runtime.Rand(), config: config, period: runtime.ProbeInterval(), largeAbove: largeGroup}
	g.version = protocolVersion
	g.privatePart = private.New[locks.Service](service{g})
	g.directory = directory{self: node.ID(), adverts: adverts, byMember: map[string]*peer{}, stored: map[string]uint64{}}
	g.now, g.tickedAt = g.readClocks(), longAgo
	if err := g.openDisk(); err != nil {
		return nil, err
	}
	g.resumeReleases()
	g.do(func() {
		g.beginSession()
		g.saveWhole()
		g.startReplica()
	})
	node.Go(func() {
		defer g.stop()
		_ = node.WaitSignal(context.Background(), nil) // until the node stops
	})
	g.runtime.Machine.AddPart(g.need)
	runtime.BeforeDrain(g.resign)
	node.OnDrain(g.drain)
	runtime.OnLeave(g.leave)
	nodecore.Register[locks.Group](core.Machine, served{g})
	return g, g.handleCalls()
}

type errStarted struct{}

func (errStarted) Error() string {
	return "the node has a group already: call Start once, and share the result"
}
func (errStarted) Unwrap() error { return hearsay.ErrOpen }

// do handles an input, and then all that follows from it or is due. It does nothing after the end of the node.
func (g *Group) do(input func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.err() != nil {
		return
	}
	g.now = g.readClocks()
	input()
	isTick := g.isDue(g.tickAt())
	if isTick {
		g.tickedAt = g.now.monotonic
		g.directory.update(g.node.View())
		g.findGroup()
		g.rememberVoters()
		g.watchForeignFile()
		g.mergeDiscards(g.directory.discards)
		g.noteLongLeases(g.directory.longLeases)
		g.watchMembers()
		g.watchDisk()
		g.watchHealth()
		g.keepStandby()
	}
	next := min(g.stepReplica(isTick), g.reviewLongSessions(), g.reviewLease(), g.stepSession())
	g.saveReleases()
	if isTick {
		g.advertise()
		g.report()
	}
	g.waits = slices.DeleteFunc(g.waits, (*wait).end)
	g.wakeAt(min(next, g.tickAt()))
}

// isIdle reports whether the member has nothing to do until its next renewal. That is so for most members of a large cluster.
func (g *Group) isIdle() bool {
	isStartingOrStopping := !g.isAdvertised() || g.departure.hasResigned
	isRenewed := g.holdings.hasLease && g.session.attempts == 0
	return !g.hasLog() && isRenewed && !isStartingOrStopping
}

// tickAt returns the time of the next tick. An idle member ticks with its renewal, so that its process wakes once for both.
func (g *Group) tickAt() time.Duration {
	beatAt := g.tickedAt + g.period/beatsPerPeriod
	if g.isIdle() {
		return max(beatAt, min(g.session.renewAt, g.tickedAt+2*g.period))
	}
	if g.holdsBack() {
		return g.tickedAt + g.period
	}
	return beatAt
}

// err returns the reason why the process of the node has ended, or nil. A simulated node may run the next one by then.
func (g *Group) err() error { return g.runtime.Machine.Err() }

// stop follows the end of the node.
func (g *Group) stop() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lease.Store(nil)
	for _, s := range g.holdings.longSessions {
		s.lose()
	}
	for _, t := range g.holdings.terms {
		t.cancel(g.err())
	}
	g.reviewLease()
	g.disk.closeIfIdle()
}

// wait is a caller of await.
type wait struct {
	condition func() bool
	done      chan struct{}
}

func (w *wait) end() bool {
	isMet := w.condition()
	if isMet {
		close(w.done)
	}
	return isMet
}

// await waits until a condition holds after an input. It calls it under mu.
func (g *Group) await(ctx context.Context, condition func() bool) error {
	if err := g.err(); err != nil {
		return err
	}
	w := &wait{condition, make(chan struct{})}
	g.do(func() { g.waits = append(g.waits, w) })
	err := g.node.WaitSignal(ctx, w.done)
	if err != nil {
		g.do(func() { g.waits = without(g.waits, w) })
	}
	return err
}

func without[T comparable](all []T, one T) []T {
	return slices.DeleteFunc(all, func(other T) bool { return other == one })
}

// newID returns a random ID that is neither 0 nor one of those that Raft reserves.
func (g *Group) newID() uint64 { return g.rand.Uint64()>>1 + 1 }

// id returns the ID of the group, or 0 if the member has none.
func (g *Group) id() uint64 { return groupOf(g.log.Identity.Charter) }

func groupOf(c *quorumv1.Charter) uint64 {
	if c == nil {
		return 0
	}
	return c.Group
}

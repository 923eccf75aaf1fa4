package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/discard"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/reportcalls"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/raftlog"
)

// A Group is a state machine under one mutex. Every input, such as a call, a response, a finished write or a timer, goes
// through Group.do. That applies the input, lets each part do what has become due, and sets one timer for the next step.
// Anything that must wait runs in a goroutine of the node, and returns its result through do. doc.go has the terms and a
// map of the parts.

// Group is one member's part in the group of its cluster. It runs until the node stops. All methods are safe for concurrent use.
type Group struct {
	handle

	node hearsay.AnyNode
	// runtime gives access to the node's clocks, data directory and lifecycle.
	runtime *nodeapi.Runtime
	// rand is the source of all IDs and random delays. A simulation seeds it.
	rand   *rand.Rand
	config Config
	// interval is this member's probe interval.
	interval time.Duration
	// largeAbove is the number of members above which the group counts as large. It is largeGroup, except in tests.
	largeAbove int
	// successors has the candidates that could take this member's vote during its stop.
	successors nodeapi.Successors
	// lease is the latest lease of the session. It may have run out, and is nil before the first. It is stored under mu,
	// and read without, because applications check it on every request.
	lease atomic.Pointer[lease]

	// mu protects the rest. Each input takes it through do. Nothing waits for the network or the disk under it.
	mu sync.Mutex
	// now is the time of the present input.
	now instant
	// tickedAt is the monotonic time of the last tick.
	tickedAt time.Duration
	// hurriesUntil limits the quick ticks at the start of a lone member (lone.go). It is longAgo on any other.
	hurriesUntil time.Duration
	// fearsLoneStart is true once watchForLoneStarts has seen a sign of a candidate with Expect 1.
	fearsLoneStart bool
	// isNewCandidate is true from a start without a vote or data on the disk until the member has joined a group and needs nothing more.
	isNewCandidate bool
	// advertWait delays readiness while the members know of too few candidates to found a group.
	advertWait nodeapi.AdvertWait
	// mustStepAgain is true if the present step has itself produced an input: the Raft leader's response to its own renewal.
	mustStepAgain bool
	alarm         *alarm
	// waits has the callers of await whose condition is not met yet.
	waits waits

	adverts advertIndex
	// founding has the progress towards a new group, while the member has none.
	founding founding
	session  session
	// standby keeps a connection to the likely next Raft leader of a large group.
	standby  standby
	holdings holdings
	// releases saves the unconfirmed releases of locks with a TTL.
	releases releases
	// restoredDiscards has the notices that the last process has left in its file (discards_file.go).
	restoredDiscards []quorumv1.Discard
	departure        departure
	reporter         reporter
	// log has the member's identity, including its group, and the Raft log, which is empty except on voters and learners.
	// It is never nil.
	log  *raftlog.Log
	disk disk
	// beats lets the member notice that its file is an old copy.
	beats ownBeats
	// replica runs Raft. It is nil unless the member is a candidate with a group and a working disk.
	replica *replica
	// halt records a bug that has stopped the replica.
	halt halt
}

// handle makes a Group a placement.Quorum.
type handle = locks.Handle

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
	g, err := start(node, config, hearsay.RuntimeOf(node).ProbeInterval())
	if err != nil {
		return nil, fmt.Errorf("quorum: %w", errortext.Cause(err))
	}
	return g, nil
}

func start(node hearsay.AnyNode, config Config, interval time.Duration) (*Group, error) {
	core := nodeapi.Of(node)
	if core.Host == nodeapi.NoHost {
		return nil, cmp.Or(node.Err(), errors.New("the node is a mock: use one of package sim"))
	}
	if node.Observer() {
		return nil, fmt.Errorf("%w: start the node as a member, with Expect 0 if it must not vote", hearsay.ErrObserver)
	}
	states, err := hearsay.Attach(node, quorumv1.NewAdvertReplica())
	if states == nil { // an earlier call may have failed after attaching it
		return nil, err
	}
	if states.Own().Presence != nil {
		return nil, errStarted{}
	}
	runtime := hearsay.RuntimeOf(node)
	g := &Group{
		node:       node,
		runtime:    core,
		rand:       runtime.Rand(),
		config:     config,
		interval:   interval,
		largeAbove: largeGroup,
		holdings:   newHoldings(),
		waits:      waits{parked: map[string][]*wait{}, turns: map[string][]*tenure{}},
	}
	g.handle = locks.NewHandle(service{g})
	g.adverts = advertIndex{
		self: node.ID(), version: protocolVersion, states: states,
		byMember: map[string]*peer{}, storedGroups: map[string]uint64{}, unread: map[string]bool{},
	}
	g.now = g.readClocks()
	g.tickedAt = longAgo
	g.hurriesUntil = longAgo
	if err := g.openDisk(); err != nil {
		return nil, err
	}
	g.isNewCandidate = g.hasNoVoteOnDisk()
	g.successors = core.Host.TrackSuccessors(g.isCandidate)
	g.resumeReleases()
	g.restoreDiscards()
	g.startBeats()
	g.do(func() {
		g.beginSession()
		g.saveWhole()
		g.startReplica()
	})
	node.Go(func() {
		defer g.stop()
		_ = node.WaitSignal(context.Background(), nil) // until the node stops
	})
	g.tryLoneStart()
	g.runtime.Host.AddPart(g.need)
	discard.AddPart(core.Host, node, g.answerAboutVolumes)
	reportcalls.Serve(core.Host) // a job is a lock, and only its holder knows how it fares
	runtime.BeforeDrain(g.resign)
	node.OnDrain(g.drain)
	runtime.OnLeave(g.leave)
	nodeapi.Register[locks.Group](core.Host, adminAPI{g})
	nodeapi.Register[locks.Provider](core.Host, g)
	return g, g.handleCalls()
}

// errStarted is the error of a second Start. It matches hearsay.ErrOpen, but has its own text.
type errStarted struct{}

func (errStarted) Error() string {
	return "the node has a group already: call Start once, and share the result"
}
func (errStarted) Unwrap() error { return hearsay.ErrOpen }

// do runs input under mu, and then all work that follows from it or has become due. After the node has stopped, it does
// not even run input.
func (g *Group) do(input func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.err() != nil {
		return
	}
	g.now = g.readClocks()
	input()
	g.step()
	for g.mustStepAgain {
		g.mustStepAgain = false
		g.step()
	}
}

// step lets each part do what has become due, and sets the timer.
func (g *Group) step() {
	isTick := g.isDue(g.tickAt()) || g.mayTickEarly()
	if isTick {
		g.tick()
	}
	// Each part returns the time at which it next needs to run.
	replicaAt := g.stepReplica(isTick)
	longLeasesAt := g.reviewLongSessions()
	leaseAt := g.reviewLease()
	sessionAt := g.stepSession()
	g.saveReleases()
	if isTick {
		g.publishBeat() // first, or others would remind a member that restarts
		g.publishAdvert()
		g.report()
	}
	g.waits.review()
	g.wakeAt(min(replicaAt, longLeasesAt, leaseAt, sessionAt, g.tickAt()))
}

// tick does the periodic work: it reads what the members have published, and checks the conditions that no input reports.
func (g *Group) tick() {
	g.tickedAt = g.now.monotonic
	g.readAdverts()
	g.findGroup()
	if !g.standsAside() {
		g.updateIdentity()
	}
	g.watchMembers()
	g.watchForLoneStarts()
	g.watchDisk()
	g.beat()
	g.saveHeardBeats()
	g.remindVoters()
	g.watchHealth()
	g.keepStandby()
}

// updateIdentity brings what the file says about the group up to date with the adverts.
func (g *Group) updateIdentity() {
	g.rememberVoters()
	g.watchOtherNodeFile()
	g.mergeDiscards(g.adverts.discards)
	g.mergeDiscards(g.restoredDiscards)
	g.noteLongLeases(g.adverts.longLeases)
}

// isIdle reports whether the member has nothing to do until its next renewal. That is so for most members of a large cluster.
func (g *Group) isIdle() bool {
	return !g.isVoterOrLearner() && g.isSteady() && g.session.attempts == 0
}

// isSteady reports whether the member has a lease, and neither starts nor stops.
func (g *Group) isSteady() bool {
	return g.holdings.hasLease && g.isCandidacyPublished() && !g.departure.hasStopBegun
}

// followsHeartbeats reports whether the member ticks when a heartbeat has woken its process anyway. Its timer then fires only if
// a heartbeat is late. Elections and leases have deadlines of their own.
func (g *Group) followsHeartbeats() bool {
	isFollower := g.isVoterOrLearner() && g.replica.leader == nil && g.replica.hasLeader()
	return isFollower && g.isSteady()
}

// mayTickEarly reports whether the present input comes from the Raft leader, and should bring the next tick forward.
func (g *Group) mayTickEarly() bool {
	isNear := g.ago(g.tickedAt) >= g.interval/beatsPerInterval/2
	return isNear && g.followsHeartbeats() && g.replica.election.heardAt == g.now.monotonic
}

// tickAt returns the time of the next tick. An idle member ticks with its renewal, so that its process wakes once for both.
func (g *Group) tickAt() time.Duration {
	if g.isHurried() {
		return g.tickedAt + g.interval/hurriedTicksPerInterval
	}
	beatAt := g.tickedAt + g.interval/beatsPerInterval
	if g.isIdle() {
		return max(beatAt, min(g.session.renewAt, g.tickedAt+2*g.interval))
	}
	if g.isThrottled() {
		return g.tickedAt + g.interval
	}
	if g.followsHeartbeats() {
		return beatAt + g.interval/beatsPerInterval/2
	}
	return beatAt
}

// err returns the reason why the node has stopped, or nil. It does not ask g.node, because a simulated node may have been
// restarted, and would then answer for its next process.
func (g *Group) err() error { return g.runtime.Host.Err() }

// stop runs when the node has stopped. It ends all leases, tells their holders, and closes the file.
func (g *Group) stop() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lease.Store(nil)
	for _, s := range g.holdings.longSessions {
		s.lose()
	}
	for _, t := range byName(g.holdings.tenures) {
		t.cancel(g.err())
	}
	g.reviewLease()
	g.disk.closeIfIdle()
}

// byName returns the values of a map in the order of their keys, so that a simulation repeats.
func byName[T any](all map[string]T) []T {
	values := make([]T, 0, len(all))
	for _, name := range slices.Sorted(maps.Keys(all)) {
		values = append(values, all[name])
	}
	return values
}

// without removes an element from a slice, in place.
func without[T comparable](all []T, one T) []T {
	return slices.DeleteFunc(all, func(other T) bool { return other == one })
}

// newID returns a random ID that is neither 0 nor one of those that Raft reserves.
func (g *Group) newID() uint64 { return g.rand.Uint64()>>1 + 1 }

// id returns the ID of the group, or 0 if the member has none.
func (g *Group) id() uint64 { return groupOf(g.log.Identity.Charter) }

func (g *Group) hasGroup() bool { return g.id() != 0 }

// groupOf returns 0 for nil.
func groupOf(c *quorumv1.Charter) uint64 {
	if c == nil {
		return 0
	}
	return c.Group
}

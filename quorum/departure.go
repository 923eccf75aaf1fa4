package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
	"github.com/hearsay-gossip/hearsay/quorum/internal/voters"
)

// departure is the progress of the node's Drain and Leave. A member hands over its locks, then the Raft leadership, and
// then its vote, so that a planned stop makes nobody wait for a timeout. The node calls resign before a drain, drain
// during it, and leave before it announces that it leaves.
type departure struct {
	// hasStopBegun is true once the functions of Lead have been told to stop. No new ones start.
	hasStopBegun bool
	// hasDropped is true once Leave has given up the other locks too, which belong to shards. It is never reset.
	hasDropped bool
	// intent is what the member tells the Raft leader in its renewals. In ascending order: it stays, drains, leaves and
	// may return with its log, or retires and gives up its log.
	intent quorumv1.Intent
	// handoverAt is the monotonic time at which the member last began to hand over its vote.
	handoverAt time.Duration
	// discards has the notices that Leave will publish (discards.go).
	discards []quorumv1.Discard
}

// Limits for the waits of a stop, in probe intervals. If a wait is given up, locks and votes pass on as after a crash.
const (
	// handoverIntervals limits each wait for the Raft leader to act.
	handoverIntervals = 10
	// silentIntervals ends such a wait early if no Raft leader has responded for this long.
	silentIntervals = 3
	// voteIntervals limits the wait for a successor that does not take the vote, if the stop has no earlier deadline.
	voteIntervals = 90
)

func (d *departure) isLeaving() bool { return d.intent >= quorumv1.IntentLeave }

// errHolderRuns is the error of a stop with a function of Lead that goes on.
var errHolderRuns = errors.New("quorum: a job or a function of Lead has not returned: make it stop when its context ends")

// resign ends the functions of Lead, and waits for those that no stop has dismissed.
func (g *Group) resign(ctx context.Context) error {
	g.do(func() { g.endTenures(ctx) })
	err := g.awaitTenures(ctx, func(t *tenure) bool { return !t.isDismissed })
	if err != nil {
		return fmt.Errorf("%w: %w", errHolderRuns, errortext.Cause(err))
	}
	return nil
}

// Dismiss implements locks.Group.
func (s adminAPI) Dismiss(ctx context.Context) {
	s.do(func() {
		s.endTenures(ctx)
		for _, t := range s.holdings.tenures {
			t.isDismissed = true
		}
	})
	_ = s.awaitTenures(ctx, func(t *tenure) bool { return locks.IsLent(t) }) // leave reports a holder that goes on
}

// AwaitHolders implements locks.Group.
func (s adminAPI) AwaitHolders(ctx context.Context) {
	_ = s.awaitTenures(ctx, func(*tenure) bool { return true }) // leave reports a holder that goes on
}

// endTenures tells the running functions of Lead to stop by the deadline of ctx, and lets no others start. The caller holds mu.
func (g *Group) endTenures(ctx context.Context) {
	g.departure.hasStopBegun = true
	g.waits.unparkAll()
	for _, t := range byName(g.holdings.tenures) {
		t.stopBy = cmp.Or(t.stopBy, g.stopDeadline(ctx))
		t.cancel(ErrDraining)
	}
}

// awaitTenures waits until no function of Lead runs for which isAwaited is true.
func (g *Group) awaitTenures(ctx context.Context, isAwaited func(*tenure) bool) error {
	return g.await(ctx, func() bool {
		for _, t := range g.holdings.tenures {
			if isAwaited(t) {
				return false
			}
		}
		return true
	})
}

// stopDeadline returns the time by which the holders of locks should stop: the deadline of ctx, but at least the length
// of an ordinary lease from now.
func (g *Group) stopDeadline(ctx context.Context) time.Time {
	_, wall := g.runtime.Clocks()
	earliest := wall.Add(locktable.LeaseIntervals * g.session.interval)
	deadline, _ := ctx.Deadline()
	if deadline.After(earliest) {
		return deadline
	}
	return earliest
}

// drain waits until the Raft leader has released the dropped locks, and then hands over the vote.
func (g *Group) drain(ctx context.Context) error {
	g.awaitLeader(ctx, g.isAcknowledged)
	err := g.handOverVote(ctx)
	g.awaitLeader(ctx, g.isRelieved)
	return err
}

// handOverVote advertises that the member is stopping, which makes the Raft leader choose other voters. It waits until
// Group.succession reports a result.
func (g *Group) handOverVote(ctx context.Context) error {
	g.do(func() {
		g.departure.intent = max(g.departure.intent, quorumv1.IntentDrain)
		g.departure.handoverAt = g.now.monotonic
		g.publishAdvert()
	})
	_, err := nodeapi.HandOver(ctx, g.runtime.Host, g.node, nodeapi.StoppingPart{Look: g.succession, RunsOn: g.runsOn, Successors: g.successors})
	if err != nil {
		return fmt.Errorf("quorum: %w", err)
	}
	return nil
}

// watchHealth ends a drain if the application reports that it is healthy again.
func (g *Group) watchHealth() {
	d := &g.departure
	if d.intent == quorumv1.IntentDrain && !d.hasDropped && !nodeapi.IsUnhealthy(g.node.Metadata()) {
		d.hasStopBegun = false
		d.intent = quorumv1.IntentStay
	}
}

// leave gives up all locks and the vote, and then saves and publishes what must outlast the process.
func (g *Group) leave(ctx context.Context) error {
	err := g.resign(ctx)
	g.do(func() {
		// A function of Lead that has not returned keeps its lock, because it may still be working.
		for _, s := range byName(g.holdings.sets) {
			if g.holdings.tenures[s.name] == nil {
				s.want(nil)
			}
		}
		g.departure.hasDropped = true
		if err == nil && len(g.holdings.tenures) > 0 {
			names := slices.Sorted(maps.Keys(g.holdings.tenures))
			err = fmt.Errorf("%w; it holds the lock %q", errHolderRuns, strings.TrimPrefix(names[0], leadPrefix))
		}
	})
	g.awaitLeader(ctx, g.isAcknowledged)
	err = errors.Join(err, g.handOverVote(ctx))
	g.spreadDiscards(ctx)
	var group uint64
	g.do(func() {
		group = g.id()
		g.departure.intent = g.lastIntent()
	})
	g.awaitLeader(ctx, g.isRelieved)
	hasEnded := false
	g.do(func() {
		hasEnded = group != 0 && g.founding.endedGroup == group
		if g.departure.intent == quorumv1.IntentRetire && g.isRelieved() {
			// Erase the group from the file. It may end after this member has gone, and a restart must not wait for it.
			g.join(nil)
		}
		g.publishOwnDiscards() // the group may have granted more tokens meanwhile
		g.warnOfOutage()
	})
	g.flushReleases()
	g.saveDiscards()
	ctx, cancel := g.node.WithTimeout(ctx, g.interval)
	defer cancel()
	// Giving up here is safe, because Raft acknowledges nothing before it is written.
	_ = g.await(ctx, func() bool { return !g.disk.isBusy })
	if hasEnded {
		g.sleep(ctx, 2*g.interval/beatsPerInterval) // two ticks, so that the remaining members learn that the group has ended
	}
	return err
}

// spreadDiscards publishes this member's notices of discarded data, and waits until the others publish them too. It waits
// for one probe interval at most, because most members of a large group never do.
func (g *Group) spreadDiscards(ctx context.Context) {
	g.do(g.publishOwnDiscards)
	ctx, cancel := g.node.WithTimeout(ctx, g.interval)
	defer cancel()
	_ = g.await(ctx, g.areOwnDiscardsKnown)
}

// endsMajority reports whether this stopping member is a voter, and the running voters are a majority only as long as the
// stopping ones are counted.
func (g *Group) endsMajority() bool {
	return g.hasVote() && g.hasEnoughMembers() && !g.mostVotersStay()
}

// warnOfOutage logs a warning if this stop leaves the remaining members without a working quorum.
func (g *Group) warnOfOutage() {
	hasUsers := slices.ContainsFunc(slices.Collect(maps.Values(g.adverts.byMember)), g.stays)
	if g.endsMajority() && hasUsers {
		g.node.Logger().Warn("the quorum stops with this member, because no candidate has taken its vote: keep its data directory, "+
			"and start most voters again", "voters", namesOf(g.session.voters))
	}
}

// lastIntent decides whether the member keeps its log (IntentLeave) or gives it up (IntentRetire). A member without a
// persistent directory always retires. A persistent member retires too if the group depends on ephemeral candidates.
// These may end the group in its absence, and on its return the old log would make new candidates wait for voters that no
// longer exist.
func (g *Group) lastIntent() quorumv1.Intent {
	all := slices.Clone(g.session.voters)
	persistent := map[uint64]bool{}
	hasEphemeral := false
	for _, p := range g.adverts.candidates {
		all = append(all, p.voter())
		if !p.IsPersistent {
			hasEphemeral = true
		}
	}
	for _, v := range all {
		if v.IsPersistent {
			persistent[v.Replica] = true
		}
	}
	// With at least voters.Small (three) persistent candidates, no ephemeral candidate votes.
	dependsOnEphemeral := hasEphemeral && len(persistent) < voters.Small
	if !g.isPersistent() || dependsOnEphemeral {
		return quorumv1.IntentRetire
	}
	return quorumv1.IntentLeave
}

// isRelieved reports whether the Raft leader knows the member's latest intent, and needs no further change of voters for
// it.
func (g *Group) isRelieved() bool { return !g.hasNewWishes() && g.session.isRelieved }

// awaitLeader waits for a condition that the Raft leader brings about. It gives up if the leader is silent or slow.
func (g *Group) awaitLeader(ctx context.Context, condition func() bool) {
	began := g.readClocks().monotonic
	s := &g.session
	_ = g.await(ctx, func() bool { // the stop continues in any case
		isHopeless := !g.hasGroup() || g.ago(s.answeredAt) > silentIntervals*s.interval
		isOverdue := g.ago(began) > handoverIntervals*s.interval
		return isHopeless || isOverdue || condition()
	})
}

package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
	"github.com/hearsay-gossip/hearsay/quorum/internal/voters"
)

// departure is the progress of Drain and Leave. A member hands over its locks, then Raft's leadership, and then its vote.
type departure struct {
	// hasResigned: the member leads nothing. hasDropped: it wants no other lock either.
	hasResigned, hasDropped bool
	intent                  quorumv1.Intent
	// handoverAt is when the member has last begun to hand over its vote.
	handoverAt time.Duration
	// discards are published in Leave.
	discards []quorumv1.Discard
}

const (
	// handoverPeriods limits the wait for the leader's answer, and silentPeriods that for any leader. Locks then pass on when they
	// expire, and the vote as after a crash.
	handoverPeriods = 10
	silentPeriods   = 3
	// votePeriods limits the wait for a successor that does not take the vote, if the stop has no earlier deadline.
	votePeriods = 90
)

// resign ends the functions of Lead, and waits for them.
func (g *Group) resign(ctx context.Context) error {
	h := &g.holdings
	g.do(func() {
		g.departure.hasResigned = true
		for _, t := range h.terms {
			t.stopBy = cmp.Or(t.stopBy, g.stopDeadline(ctx))
			t.cancel(ErrDraining)
		}
	})
	if err := g.await(ctx, func() bool { return len(h.terms) == 0 }); err != nil {
		return fmt.Errorf("quorum: a function of Lead has not returned: make it stop when its context ends: %w", errortext.Cause(err))
	}
	return nil
}

// stopDeadline returns the deadline of a drain, but leaves at least an ordinary lease.
func (g *Group) stopDeadline(ctx context.Context) time.Time {
	earliest := g.node.Now().Add(locktable.LeasePeriods * g.session.period)
	deadline, _ := ctx.Deadline()
	if deadline.After(earliest) {
		return deadline
	}
	return earliest
}

func (g *Group) drain(ctx context.Context) error {
	g.awaitLeader(ctx, g.isAcknowledged)
	err := g.handOverVote(ctx)
	g.awaitLeader(ctx, g.isRelieved)
	return err
}

func (g *Group) handOverVote(ctx context.Context) error {
	g.do(func() {
		g.departure.intent = max(g.departure.intent, quorumv1.IntentDrain)
		g.departure.handoverAt = g.now.monotonic
		g.advertise()
	})
	_, err := g.runtime.Machine.HandOver(ctx, g.node, nodecore.StoppingPart{Look: g.succession, RunsOn: g.runsOn})
	if err != nil {
		return fmt.Errorf("quorum: %w", err)
	}
	return nil
}

// watchHealth ends a drain if the application reports that it is healthy again.
func (g *Group) watchHealth() {
	d := &g.departure
	if d.intent == quorumv1.IntentDrain && !d.hasDropped && !nodecore.IsUnhealthy(g.node.Metadata()) {
		d.hasResigned, d.intent = false, quorumv1.IntentStay
	}
}

func (g *Group) leave(ctx context.Context) error {
	err := g.resign(ctx)
	g.do(func() {
		for _, s := range g.holdings.sets {
			if !slices.ContainsFunc(g.holdings.terms, func(t *term) bool { return t.set == s }) {
				s.want(nil)
			}
		}
		g.departure.hasDropped = true
	})
	g.awaitLeader(ctx, g.isAcknowledged)
	err = errors.Join(err, g.handOverVote(ctx))
	g.spreadDiscards(ctx)
	var group uint64
	g.do(func() { group, g.departure.intent = g.id(), g.lastIntent() })
	g.awaitLeader(ctx, g.isRelieved)
	hasEnded := false
	g.do(func() {
		hasEnded = group != 0 && g.founding.ended == group
		if g.departure.intent == quorumv1.IntentRetire && g.isRelieved() {
			g.join(nil) // the file must not recall a group that may end
		}
		g.publishOwnDiscards() // the group may have granted more tokens meanwhile
		g.warnOfOutage()
	})
	g.flushReleases()
	ctx, cancel := g.node.WithTimeout(ctx, g.period)
	defer cancel()
	_ = g.await(ctx, func() bool { return !g.disk.isBusy }) // nothing has been promised that is not written
	if hasEnded {
		g.sleep(ctx, 2*g.period/beatsPerPeriod) // the remaining members learn of it
	}
	return err
}

// spreadDiscards waits only for a moment, because members of release 0.4, and most of a large cluster, publish none.
func (g *Group) spreadDiscards(ctx context.Context) {
	g.do(g.publishOwnDiscards)
	ctx, cancel := g.node.WithTimeout(ctx, g.period)
	defer cancel()
	_ = g.await(ctx, g.areOwnDiscardsKnown)
}

// endsMajority reports whether this member, which stops, is among those that take the deciding votes with them.
func (g *Group) endsMajority() bool {
	return g.hasVote() && g.hasEnoughMembers() && !g.mostVotersStay()
}

// warnOfOutage logs that the member takes the deciding vote with it, while others stay.
func (g *Group) warnOfOutage() {
	hasUsers := slices.ContainsFunc(slices.Collect(maps.Values(g.directory.byMember)), g.stays)
	if g.endsMajority() && hasUsers {
		g.node.Logger().Warn("the quorum stops with this member, because no candidate has taken its vote: keep its data directory, "+
			"and start most voters again", "voters", namesOf(g.session.voters))
	}
}

// lastIntent decides whether a member keeps its log when it stops. A persistent one does not if the group depends on ephemeral
// candidates: they may end the group meanwhile, and it would then lead their successors to wait for them.
func (g *Group) lastIntent() quorumv1.Intent {
	all, persistent, hasEphemeral := slices.Clone(g.session.voters), map[uint64]bool{}, false
	for _, p := range g.directory.candidates {
		all, hasEphemeral = append(all, p.voter()), hasEphemeral || !p.IsPersistent
	}
	for _, v := range all {
		if v.IsPersistent {
			persistent[v.Replica] = true
		}
	}
	if !g.isPersistent() || hasEphemeral && len(persistent) < voters.Small {
		return quorumv1.IntentRetire
	}
	return quorumv1.IntentLeave
}

func (g *Group) isRelieved() bool { return !g.hasNewWishes() && g.session.isRelieved }

// awaitLeader waits for a condition that the leader brings about, for as long as there is hope.
func (g *Group) awaitLeader(ctx context.Context, condition func() bool) {
	began, s := g.readClocks().monotonic, &g.session
	_ = g.await(ctx, func() bool { // giving up loses nothing
		return g.id() == 0 || condition() || g.ago(s.answeredAt) > silentPeriods*s.period || g.ago(began) > handoverPeriods*s.period
	})
}

package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
)

// A lock with a TTL is "stranded" if its holder no longer renews it. It then stays held for up to 75 minutes, because the
// group cannot tell a holder that has crashed from one behind a partition. This file reports such locks, and frees one for an
// operator who knows that its holder has stopped. A lock is stranded in one of two ways:
//
//   - Its session is silent. The Raft leader frees the lock by expiring that session early.
//   - It is abandoned: the member holds it for a client of the admin API, which has gone. The member says so in its renewals,
//     and releases the lock when a response tells it to.
//
// Either way the log gets only a command that every release has, so all voters apply it alike, also after a downgrade.

// strandedIntervals is the number of missed renewals after which a session counts as silent here. It exceeds
// locktable.ExpiryIntervals, so the session of a process, which has all its other locks, always expires by itself first.
const strandedIntervals = 10

// isStranded reports whether the holder of the session s no longer renews its lock.
func (l *leader) isStranded(s *locktable.Session) bool {
	// The session of a lock with a TTL has no other lock.
	if s.Held != 1 {
		return false
	}
	return l.isAbandoned(s) || l.hasStoppedRenewing(s)
}

func (l *leader) isAbandoned(s *locktable.Session) bool {
	c := l.processes[s.Key]
	return c != nil && c.abandonedUntil != 0
}

// hasStoppedRenewing reports whether a session has missed strandedIntervals renewals. It renews together with the session of its
// process, whose interval may be longer than the leader's.
func (l *leader) hasStoppedRenewing(s *locktable.Session) bool {
	silence := l.silence(s)
	if silence <= strandedIntervals*l.g.interval {
		return false
	}
	for _, c := range l.processes { // the order does not matter
		isItsProcess := c.isOfProcess && c.wishes.Member == s.Member
		if isItsProcess && silence <= strandedIntervals*l.intervalOf(c) {
			return false
		}
	}
	return true
}

// timeLeft returns the time after which the locks of a session pass on, unless their holder renews them. It is never 0, which
// stands for a leader that does not tell.
func (l *leader) timeLeft(s *locktable.Session) time.Duration {
	left := locktable.ExpiryIntervals*locktable.Interval(s.Period) - l.silence(s)
	if l.isAbandoned(s) && !l.hasStoppedRenewing(s) {
		left = -l.g.ago(l.processes[s.Key].abandonedUntil)
	}
	return max(left, time.Microsecond)
}

// free begins to free the lock of a session, if it is stranded.
func (l *leader) free(s *locktable.Session) {
	switch {
	case !l.isStranded(s): // the holder in the overview tells the operator so
	case l.hasStoppedRenewing(s):
		// As for any expiry, the session gets no lease from now on.
		l.expiring[s.Key] = true
		l.mayNeedCommand = true
	default:
		l.processes[s.Key].isFreed = true
	}
	l.g.reporter.reportAt = 0 // so that the finding has ended when the operator learns that the lock is free
}

func (l *leader) isFreeing(s *locktable.Session) bool {
	return l.expiring[s.Key] || l.isAbandoned(s) && l.processes[s.Key].isFreed
}

// noteAbandonment records whether a renewal is for an abandoned lock, and reports whether its sender must release that.
func (l *leader) noteAbandonment(c *processState, request *quorumv1.Renewal) (isFreed bool) {
	c.abandonedUntil = 0
	if request.AbandonedFor > 0 {
		keptFor := min(request.AbandonedFor, microseconds(2*locks.MaxTTL))
		c.abandonedUntil = l.g.in(time.Duration(keptFor) * time.Microsecond)
		isFreed = c.isFreed
	}
	c.isFreed = false
	return isFreed
}

// abandonment says that the client for which a member holds a lock has gone.
type abandonment struct {
	// until is the monotonic time at which the member releases the lock by itself.
	until time.Duration
	// release does so at once. It must not be called under Group.mu.
	release func()
}

// Abandon implements locks.Tenure.
func (t *tenure) Abandon(keptFor time.Duration, release func()) {
	t.g.do(func() {
		if t.long != nil {
			t.long.abandonment = &abandonment{until: t.g.in(keptFor), release: release}
		}
	})
}

// Resume implements locks.Tenure.
func (t *tenure) Resume() {
	t.g.do(func() {
		if t.long != nil {
			t.long.abandonment = nil
		}
	})
}

func (g *Group) abandonedFor(s *longSession) uint64 {
	if s.abandonment == nil || s.stage != stageHolding {
		return 0
	}
	return microseconds(max(-g.ago(s.abandonment.until), time.Microsecond))
}

// stranded returns a finding for each stranded lock, if this member is the Raft leader.
func (g *Group) stranded() (findings []hearsay.Finding) {
	if g.replica == nil || !g.replica.leader.isCurrent() {
		return nil
	}
	l := g.replica.leader
	for _, s := range l.r.table.Sessions() {
		if !l.isStranded(s) || l.isFreeing(s) {
			continue
		}
		for _, h := range l.appendHolders(nil, s, s.Grants) {
			findings = append(findings, diagnosis.OfStrandedLock(g.node.ID(), h.Name, h.Member, h.Token))
		}
	}
	return findings
}

// Free implements locks.Group. The Raft leader keeps no request, so Free repeats it until the lock is no longer held.
func (s adminAPI) Free(ctx context.Context, token uint64) (name string, err error) {
	g := s.Group
	for range tryIntervals * beatsPerInterval {
		overview := g.inquire(ctx, quorumv1.Inquiry{Free: token})
		if err := cmp.Or(g.err(), context.Cause(ctx)); err != nil {
			return "", fmt.Errorf("quorum: the lock may still be held: %w", errortext.Cause(err))
		}
		if overview == nil {
			return "", errors.New("quorum: only a leader can free a lock, and none answers; to see why, run: hearsay quorum status")
		}
		at := slices.IndexFunc(overview.Holders, func(h quorumv1.Holder) bool { return h.Token == token })
		switch {
		case at < 0 && name == "":
			return "", fmt.Errorf("quorum: no lock has the token %d: it is wrong, or its lock has passed on; "+
				"to see the tokens, run: hearsay quorum status", token)
		case at < 0:
			return name, nil
		case !overview.Holders[at].IsStranded:
			return "", errStillRenewed(overview.Holders[at], strandedIntervals*g.sessionInterval())
		}
		name = overview.Holders[at].Name
		g.sleep(ctx, g.interval/beatsPerInterval)
	}
	return "", fmt.Errorf("quorum: the lock %q is not free yet; to see why, run: hearsay quorum status", name)
}

func errStillRenewed(h quorumv1.Holder, patience time.Duration) error {
	return fmt.Errorf("quorum: %s may still renew the lock %q: stop the holder, and try again %v after that and after the last election; "+
		"if a client of the admin API has left the lock behind, send its name and token to /v1/lock/release on %[1]s",
		h.Member, h.Name, patience)
}

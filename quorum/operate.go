package quorum

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
)

// This file has the two repairs of the group that need an operator, because the group cannot tell a member that is gone for good from
// one behind a partition: Remove and Recover. It also connects the group to the admin API.

// Remove tells the group that a stopped voter will not return, and waits until it has lost its vote. That is only needed to shrink
// a group below three candidates, which leaves a single voter. Otherwise the group replaces voters by itself.
//
// It fails if the member is running, has no vote, or if there is no leader.
func (g *Group) Remove(ctx context.Context, member string) error {
	for attempt := 0; attempt < 2*handoverIntervals*beatsPerInterval; attempt++ {
		// The inquiry asks the Raft leader to remove member, and returns the present voters, or nil without a leader.
		overview := g.inquire(ctx, quorumv1.Inquiry{Remove: member})
		if err := cmp.Or(g.err(), context.Cause(ctx)); err != nil {
			return fmt.Errorf("quorum: %q may still have its vote: %w", member, errortext.Cause(err))
		}
		if overview == nil {
			return errors.New("quorum: only a leader can remove a voter, and none answers; to see why, run: hearsay quorum status")
		}
		switch at := slices.IndexFunc(overview.Voters, func(v quorumv1.Voter) bool { return v.Member == member }); {
		case at < 0 && attempt == 0:
			return fmt.Errorf("quorum: %q has no vote; the voters are %s", member, namesOf(overview.Voters))
		case at < 0:
			return nil
		case slices.Contains(overview.Present, overview.Voters[at].Replica):
			return fmt.Errorf("quorum: %q is running, and would get its vote back: stop it first", member)
		}
		g.sleep(ctx, g.interval/beatsPerInterval)
	}
	return fmt.Errorf("quorum: %q still has its vote, because too few other candidates answer; to see them, run: hearsay quorum status",
		member)
}

// remove notes that the voter on member will not return, so that the next choice of voters omits it. leader.takeCensus
// undoes that if the voter renews its session after all.
func (l *leader) remove(member string) {
	for _, v := range l.r.voters() {
		if v.Member == member && v.Replica != l.r.id && !slices.Contains(l.removed, v.Replica) {
			l.removed = append(l.removed, v.Replica)
			l.mustReconfigure = true
		}
	}
}

// Recover replaces a group that has lost most of its voters for good. Call it on one candidate, and only when all candidates
// that it cannot reach are stopped. Otherwise they may have taken the votes, and each lock gets a second holder until the network heals.
//
// This member founds the successor, and all others move to it, also those that return later. It grants locks after 10 probe
// intervals, with greater tokens. Recover does not wait for that. It refuses while a leader is reachable, or could still be elected.
// Locks that have had a [LeadOptions.TTL] wait for 1.25 times the longest TTL of which a member of the successor has heard.
//
// Candidates do not found a group while another member may have one in its data directory. In that case, Recover lets them found an
// unrelated group, which has none of the sharded data of the stored one.
func (g *Group) Recover(ctx context.Context) error {
	if g.overrideStored() {
		return nil
	}
	var searchedGroup uint64
	g.do(func() { searchedGroup = g.id() })
	overview := g.inquire(ctx, quorumv1.Inquiry{})
	if overview != nil {
		return fmt.Errorf("quorum: the group needs no recovery, because its leader %s answers; to see it, run: hearsay quorum status",
			overview.Leader)
	}
	if err := context.Cause(ctx); err != nil {
		return fmt.Errorf("quorum: nothing was changed, because the search for a leader has not finished: %w", err)
	}
	var err error
	var id uint64
	g.do(func() {
		err = g.checkRecovery(searchedGroup)
		if err != nil {
			return
		}
		// Nothing is saved until that file is set aside.
		if g.disk.otherNodeLog != nil {
			g.setOtherNodeFileAside()
		}
		// The successor starts with an empty table, because this member's log may be stale. It keeps the lineage and has
		// the next epoch, which is what makes the other members move to it (Group.prefers).
		id = g.newID()
		self := quorumv1.Voter{Replica: g.newID(), Member: g.node.ID(), Zone: g.node.Zone(), IsPersistent: g.isPersistent()}
		last := g.log.Identity.Charter
		g.joinAs(self.Replica, &quorumv1.Charter{
			Group:     id,
			Lineage:   last.Lineage,
			FoundedAt: last.FoundedAt,
			Epoch:     last.Epoch + 1,
			Expect:    1,
			Founders:  []quorumv1.Voter{self},
		})
	})
	if err == nil {
		// Report success only when the new group is on the disk, or the member has moved on.
		var diskErr error
		err = g.await(ctx, func() bool {
			diskErr = g.disk.err
			return diskErr != nil || g.id() != id || groupOf(g.disk.saved.Charter) == id
		})
		if err == nil {
			err = diskErr
		}
	}
	if err != nil {
		return fmt.Errorf("quorum: %w", errortext.Cause(err))
	}
	return nil
}

// overrideStored allows a founding that is prevented only by groups in the data directories of absent members
// (bootstrap.go). It reports whether that was the situation.
func (g *Group) overrideStored() (wasBlocked bool) {
	g.do(func() {
		wasBlocked = g.offersVote() && g.isBlocked() && !g.standsAside()
		if wasBlocked {
			g.founding.overridesStored = true
		}
	})
	return wasBlocked
}

// stuckIntervals is the number of probe intervals without a Raft leader after which a recovery is allowed although most
// voters seem to be running. During a change of voters, or after disks were restored, even most voters may be unable to
// elect a leader.
const stuckIntervals = 60

// checkRecovery returns the reason to refuse a recovery, or nil. searchedGroup is the ID of the group whose Raft leader
// Recover has just failed to reach.
func (g *Group) checkRecovery(searchedGroup uint64) error {
	s := &g.session
	present, missing := g.presentAndMissingVoters()
	switch silence := g.ago(s.answeredAt); {
	case g.adverts.hasOldMembers():
		return errors.New(diagnosis.OfOldMembers(g.adverts.oldMembers).String())
	case g.config.Expect == 0:
		return errors.New("this member never votes: recover on one that has expect set")
	case g.disk.err != nil:
		return fmt.Errorf("this member cannot vote: %w", g.disk.err)
	case !g.hasGroup():
		return errors.New("there is no group to recover: start the expected number of candidates, or lower expect on all of them")
	case g.id() != searchedGroup || silence < locktable.ExpiryIntervals*s.interval:
		return fmt.Errorf("this member has looked for a leader only for a moment: try again in %v", locktable.ExpiryIntervals*s.interval)
	case len(present) > len(missing) && silence < stuckIntervals*s.interval:
		return fmt.Errorf("most voters seem to be running (%s), and should elect a leader; if they have just stopped, try again within %v; "+
			"to check their network, run: hearsay doctor", namesOf(present), stuckIntervals*s.interval)
	}
	return nil
}

// adminAPI implements locks.Group, through which the node's admin API uses the group without importing this package.
type adminAPI struct{ *Group }

func (s adminAPI) StatusJSON(ctx context.Context) ([]byte, error) {
	status, holders, err := s.status(ctx)
	if err != nil {
		return nil, err
	}
	// The times are no part of Lock, because programs compare locks to notice another holder.
	type timedLock struct {
		Lock
		locks.Expiry
	}
	timed := make([]timedLock, len(holders))
	for i, h := range holders {
		left := time.Duration(h.TimeLeft) * time.Microsecond
		timed[i] = timedLock{status.Locks[i], locks.Expiry{SecondsLeft: left.Seconds(), IsStranded: h.IsStranded}}
	}
	return json.Marshal(struct {
		Status
		Locks []timedLock `json:"locks"`
	}{status, timed})
}

func (s adminAPI) Period() time.Duration { return s.sessionInterval() }

func (s adminAPI) Hold(ctx context.Context, name string, options locks.Options, run func(locks.Tenure, uint64) error) error {
	return s.LeadWith(ctx, name, LeadOptions(options), func(ctx context.Context, token uint64) error { return run(ctx.(*tenure), token) })
}

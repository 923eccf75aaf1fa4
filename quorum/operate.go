package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
)

// Remove tells the group that a stopped voter will not return, and waits until it has lost its vote. That is only needed to shrink
// a group below three candidates, which leaves a single voter. Otherwise the group replaces voters by itself.
//
// It fails if the member is running, has no vote, or if there is no leader.
func (g *Group) Remove(ctx context.Context, member string) error {
	for attempt := 0; attempt < 2*handoverPeriods*beatsPerPeriod; attempt++ {
		overview := g.inquire(ctx, member)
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
		g.sleep(ctx, g.period/beatsPerPeriod)
	}
	return fmt.Errorf("quorum: %q still has its vote, because too few other candidates answer; to see them, run: hearsay quorum status", member)
}

// remove notes that a member will not return. The next census forgets that if it answers.
func (l *leader) remove(member string) {
	for _, v := range l.r.voters() {
		if v.Member == member && v.Replica != l.r.id && !slices.Contains(l.removed, v.Replica) {
			l.removed, l.mustReconfigure = append(l.removed, v.Replica), true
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
// Candidates without a group found none while another member has one in its data directory. There, Recover lets them found an
// unrelated group, which has none of the sharded data of the stored one.
func (g *Group) Recover(ctx context.Context) error {
	if g.overrideStored() {
		return nil
	}
	var asked uint64
	g.do(func() { asked = g.id() })
	if overview := g.inquire(ctx, ""); overview != nil {
		return fmt.Errorf("quorum: the group needs no recovery, because its leader %s answers; to see it, run: hearsay quorum status", overview.Leader)
	}
	if err := context.Cause(ctx); err != nil {
		return fmt.Errorf("quorum: nothing was changed, because the search for a leader has not finished: %w", err)
	}
	var err error
	var id uint64
	g.do(func() {
		if err = g.checkRecovery(asked); err != nil {
			return
		}
		if g.disk.foreign != nil {
			g.setForeignFileAside()
		}
		id = g.newID()
		self := quorumv1.Voter{Replica: g.newID(), Member: g.node.ID(), Zone: g.node.Zone(), IsPersistent: g.isPersistent()}
		last := g.log.Identity.Charter
		g.joinAs(self.Replica, &quorumv1.Charter{
			Group: id, Lineage: last.Lineage, FoundedAt: last.FoundedAt, Epoch: last.Epoch + 1, Expect: 1, Founders: []quorumv1.Voter{self},
		})
	})
	if err == nil {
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

// overrideStored lets the candidates found a group if only stored groups prevent that, and reports whether it was so.
func (g *Group) overrideStored() (wasBlocked bool) {
	g.do(func() {
		wasBlocked = g.candidacy() != 0 && g.isBlocked()
		if wasBlocked {
			g.founding.overridesStored = true
		}
	})
	return wasBlocked
}

// stuckPeriods without a leader allow a recovery although most voters seem to be running. During a change of voters, or after a
// restore of disks, that need not be enough.
const stuckPeriods = 60

func (g *Group) checkRecovery(asked uint64) error {
	s := &g.session
	present, missing := g.splitVoters()
	switch silence := g.ago(s.answeredAt); {
	case g.config.Expect == 0:
		return errors.New("this member never votes: recover on one that has expect set")
	case g.disk.err != nil:
		return fmt.Errorf("this member cannot vote: %w", g.disk.err)
	case g.id() == 0:
		return errors.New("there is no group to recover: start the expected number of candidates, or lower expect on all of them")
	case g.id() != asked || silence < locktable.ExpiryPeriods*s.period:
		return fmt.Errorf("this member has looked for a leader only for a moment: try again in %v", locktable.ExpiryPeriods*s.period)
	case len(present) > len(missing) && silence < stuckPeriods*s.period:
		return fmt.Errorf("most voters seem to be running (%s), and should elect a leader; if they have just stopped, try again within %v; "+
			"to check their network, run: hearsay doctor", namesOf(present), stuckPeriods*s.period)
	}
	return nil
}

package quorum

import (
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hearsay-gossip/hearsay/internal/node/discard"
	discardv1 "github.com/hearsay-gossip/hearsay/internal/node/discard/gen/hearsay/discard/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// This file answers whether the group needs the volumes of some stopped members (package discard). Each voter speaks for its own
// vote. The Raft leader adds the shards that the lock table has on those volumes, so they count even if nobody runs their service.
//
// A majority that stays is enough for good. A stopped member can be chosen as a voter again, but only beside a majority of
// running ones (leader.tryStepTowardsVoters).

// answerAboutVolumes is the quorum's discard.Part.
func (g *Group) answerAboutVolumes(members []string, answer *discardv1.Answer) {
	vote := new(discardv1.Vote)
	answer.Vote = vote
	g.withFreshAdverts(func() {
		vote.Lineage = g.log.Identity.Charter.GetLineage()
		if len(g.adverts.groups) > 1 {
			vote.Objection = "the cluster has more than one quorum; to see them, run: hearsay doctor"
		}
		r := g.replica
		if r == nil || !r.isVoter(r.id) {
			return
		}
		vote.Group = g.id()
		vote.Term = r.raft.BasicStatus().GetTerm()
		vote.Stays = g.departure.intent == quorumv1.IntentStay
		if r.hasSettledVoters() {
			vote.Voters = slices.Sorted(slices.Values(r.conf.GetVoters()))
		}
		if l := r.leader; l.isCurrent() && r.table.Phase == quorumv1.PhaseGranting {
			vote.IsLeader = true
			if vote.Objection == "" {
				vote.Objection = l.findRunningVoter(members)
			}
			answer.Shards = append(answer.Shards, l.shardsOn(members)...)
		}
	})
}

// hasSettledVoters reports whether no change of voters is under way, and the file shows that the last one has ended.
func (r *replica) hasSettledVoters() bool {
	g := r.g
	isSaved := groupOf(g.disk.saved.Charter) == g.id() && g.disk.savedSnapshot >= r.confIndex
	if !isSaved || len(r.conf.GetVotersOutgoing()) > 0 {
		return false
	}
	if r.applied >= g.log.Last() {
		return true
	}
	pending, err := g.log.Entries(r.applied+1, g.log.Last()+1, math.MaxUint64)
	return err == nil && !slices.ContainsFunc(pending, func(e *raftpb.Entry) bool { return e.GetType() == raftpb.EntryConfChangeV2 })
}

// findRunningVoter returns an objection if the leader would still count on one of the members in a change of voters, or "".
func (l *leader) findRunningVoter(members []string) string {
	c := l.takeCensus()
	for _, p := range l.g.adverts.candidates {
		if c.renewsDirectly[p.Replica] && slices.Contains(members, p.member) {
			return fmt.Sprintf("the quorum's leader has just heard from %s: stop it first", p.member)
		}
	}
	return ""
}

// shardsOn returns the shards whose in-sync sets include one of some members.
func (l *leader) shardsOn(members []string) (all []discardv1.Shards) {
	for _, batch := range l.r.table.AllValues() {
		if !discard.IsPlacement(batch.Name) || batch.Width > locks.MaxSlots {
			continue
		}
		concerned, count := locks.NewBitmap(int(batch.Width)), 0
		for _, v := range batch.Values {
			if v.Slot < batch.Width && discard.IsOnVolumes(v.Data, members) {
				concerned.Add(int(v.Slot))
				count++
			}
		}
		if count > 0 {
			all = append(all, discardv1.Shards{Name: batch.Name, Count: batch.Width, Concerned: concerned})
		}
	}
	return all
}

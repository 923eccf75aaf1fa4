package sharded

import (
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/node/discard"
	discardv1 "github.com/hearsay-gossip/hearsay/internal/node/discard/gen/hearsay/discard/v1"
)

// This file answers whether a service needs the volumes of some stopped members (package discard).
//
// Only the leaseholder of a shard can tell. It has all confirmed changes, and knows which followers have them too. No earlier
// leaseholder can record an in-sync set any more, and each later set consists of members that run.

// answerAboutVolumes is the service's discard.Part.
func (s *Service) answerAboutVolumes(members []string, answer *discardv1.Answer) {
	if s.disk == nil && !s.hasMovedToMemory.Load() {
		return
	}
	concerned, secured := newShardSet(len(s.all)), newShardSet(len(s.all))
	report := discardv1.Shards{
		Name: discard.PlacementPrefix + s.config.Placement.Name, Count: uint32(len(s.all)),
		Concerned: concerned, Secured: secured, IsStarted: true,
	}
	if s.disk == nil {
		report.Problem = "they were on disk, and " + s.node.ID() + " keeps them in memory: give it a DurableStore; " +
			"or, to accept that, add -abandon " + notation.ShellWord(report.Name)
	}
	canVouch := report.Problem == ""
	top := s.topology.Load()
	isConcerned := !canVouch || s.mayHaveData(top)
	for _, sh := range s.all {
		if isConcerned {
			concerned.Add(sh.number)
		}
		isHeld, problem := sh.checkSecured(members, top)
		switch {
		case canVouch && isHeld && problem == "":
			secured.Add(sh.number)
		case isHeld && report.Problem == "":
			report.Problem = fmt.Sprintf("shard %d %s", sh.number, problem)
		}
	}
	answer.Shards = append(answer.Shards, report)
}

// mayHaveData reports whether the service may have data apart from the in-sync sets that the quorum has on record. It is false for
// a new service, which may need another member before it can begin.
func (s *Service) mayHaveData(top *topology) bool {
	charter := s.group.Charter()
	wasRecovered := charter.Group != charter.Lineage
	return wasRecovered || top.anyStorePredatesQuorum() || !s.usedShards().IsEmpty()
}

// checkSecured reports whether this member holds a shard, and why the shard may need the volumes of some members.
func (sh *shard) checkSecured(members []string, top *topology) (isHeld bool, problem string) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.tenure == nil || !sh.tenure.hasLease() {
		return false, ""
	}
	r := sh.tenure
	staying := r.count(func(f *follower) bool {
		m, _ := top.view.Get(f.member.ID)
		isSound := top.eligible[m.ID] && len(m.Accusers) == 0 && f.problem == nil
		return f.staysInSet() && isSound && !slices.Contains(members, m.ID)
	})
	switch {
	case !sh.s.mayOwnShards(top):
		return true, "is still held by " + top.self + ", which is stopping or cannot store"
	case r.phase == phaseWaiting:
		return true, "waits for the data of " + membersOr(r.missing, "other members") + "; to see the remedy, run: hearsay doctor"
	case r.shortage != "":
		return true, "lacks replicas, because " + r.shortage
	case !r.isServing() || r.set.state != epochRecorded:
		return true, "is still moving"
	case staying < sh.s.minReplicas():
		return true, fmt.Sprintf("has %d in-sync replicas on them, and needs %d", staying, sh.s.minReplicas())
	}
	return true, ""
}

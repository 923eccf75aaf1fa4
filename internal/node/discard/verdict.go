package discard

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	discardv1 "github.com/hearsay-gossip/hearsay/internal/node/discard/gen/hearsay/discard/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
)

// An operator abandons data by these names. Shards go by the name of their locks.
const (
	// ClusterStateName stands for the cluster state.
	ClusterStateName = "cluster-state"
	// VolumePrefix and a node ID stand for all on that member's volume of which the cluster does not know.
	VolumePrefix = "volume/"
)

// evidence is the result of one round of calls.
type evidence struct {
	// members are those whose volumes are to go.
	members []string
	// answers has one sighting for each of members. The first answer has the caller's own, and nothing else.
	answers []discardv1.Answer
	// silent has the running members that have not answered.
	silent []string
	// isViewCurrent is true if the caller's view has all running members.
	isViewCurrent bool
	// abandoned names the data that may be lost.
	abandoned []string
}

// judge returns the first reason to keep the volumes, or nil.
func (e *evidence) judge() error {
	return cmp.Or(e.checkStopped(), e.checkAnswered(), e.checkVotes(), e.checkVolumes(), e.checkShards(), e.checkClusterState())
}

// latest combines all sightings of the member with an index.
func (e *evidence) latest(member int) (latest discardv1.Sighting) {
	for _, a := range e.answers {
		s := a.Sightings[member]
		volume := combineVolumes(latest, s)
		if compareSightings(s, latest) > 0 {
			latest = s
		}
		latest.Volume = volume
	}
	return latest
}

// withFate returns the members whose latest generation has met a fate. Of those whose volumes are abandoned, it only matters that they
// do not run.
func (e *evidence) withFate(fate discardv1.Fate) (members []string) {
	for i, id := range e.members {
		matters := fate == discardv1.FateRunning || !e.isAbandoned(VolumePrefix+id)
		if matters && e.latest(i).Fate == fate {
			members = append(members, id)
		}
	}
	return members
}

func (e *evidence) isAbandoned(name string) bool { return slices.Contains(e.abandoned, name) }

// checkStopped refuses a member that could be given data again, and one that may belong to another cluster.
func (e *evidence) checkStopped() error {
	if unknown := e.withFate(discardv1.FateUnknown); len(unknown) > 0 {
		return fmt.Errorf("no running member knows of %s: check the node ID; if it is right, start that member with its volume, "+
			"stop it, and ask again; %s", diagnosis.List(unknown), toAbandon(VolumePrefix+unknown[0]))
	}
	if running := e.withFate(discardv1.FateRunning); len(running) > 0 {
		return fmt.Errorf("the cluster shows %s as running, and a running member can be given data: stop it, "+
			"or if it has crashed, wait until it is declared dead", diagnosis.List(running))
	}
	return nil
}

func (e *evidence) checkAnswered() error {
	if len(e.silent) > 0 {
		return fmt.Errorf("there is no answer from %s", diagnosis.List(e.silent))
	}
	return nil
}

// checkVotes demands that most voters stay. Each must confirm the leader's term and list of voters itself: a leader may have been
// deposed, and a voter that has not saved the end of a change would still need the former voters after a restart.
func (e *evidence) checkVotes() error {
	var votes []*discardv1.Vote
	var leader *discardv1.Vote
	for _, a := range e.answers {
		v := a.Vote
		if v == nil {
			continue
		}
		if v.Objection != "" {
			return errors.New(v.Objection)
		}
		votes = append(votes, v)
		if v.IsLeader && (leader == nil || v.Term > leader.Term) {
			leader = v
		}
	}
	switch {
	case len(votes) == 0:
		return e.checkView() // nothing else shows that the caller is not cut off
	case leader == nil:
		return errors.New("the quorum has no leader: start its voters; to see them, run: hearsay quorum status")
	case len(leader.Voters) == 0:
		return errors.New("the voters of the quorum are changing")
	}
	staying := 0
	for _, v := range votes {
		if v.Stays && v.Group == leader.Group && v.Term == leader.Term && slices.Equal(v.Voters, leader.Voters) {
			staying++
		}
	}
	if 2*staying <= len(leader.Voters) {
		return fmt.Errorf("only %d of the quorum's %d voters stay: start more candidates; to see them, run: hearsay quorum status",
			staying, len(leader.Voters))
	}
	return nil
}

// checkVolumes demands proof that each volume belongs to the quorum that has answered, or to none. All other checks see only the data
// of that quorum.
func (e *evidence) checkVolumes() error {
	for i, id := range e.members {
		if err := e.checkVolume(i); err != nil && !e.isAbandoned(VolumePrefix+id) {
			return fmt.Errorf("%w; %s", err, toAbandon(VolumePrefix+id))
		}
	}
	return nil
}

func (e *evidence) checkVolume(member int) error {
	id, latest := e.members[member], e.latest(member)
	volume := latest.Volume
	hasVote := func(a discardv1.Answer) bool { return a.Vote != nil }
	isUndecided := volume.HasQuorum && volume.Quorum == 0
	switch {
	case volume.HasQuorum && !slices.ContainsFunc(e.answers, hasVote):
		return errors.New("no running member has started the quorum: start its members")
	case volume.Quorum != 0 && !e.isOwnQuorum(volume.Quorum):
		return fmt.Errorf("%s was in another quorum, so this one has none of its data: start it again, and run: hearsay doctor", id)
	case volume.IsSeen && !isUndecided, e.isVouchedByRelease06(member, latest):
		return nil
	}
	return fmt.Errorf("no running member has seen what %s stores: start it with its volume, wait until it is ready, and stop it again", id)
}

// isOwnQuorum reports whether an ID is the group or the lineage of the leader. A leader of 0.6 leaves the lineage to the other
// members, which object if they see two quorums.
func (e *evidence) isOwnQuorum(id uint64) (isOwn bool) {
	for _, a := range e.answers {
		v := a.Vote
		if v.GetIsLeader() && v.Lineage != 0 {
			return id == v.Lineage || id == v.Group
		}
		isOwn = isOwn || id == v.GetLineage() || id == v.GetGroup()
	}
	return isOwn
}

// isVouchedByRelease06 reports whether a member of 0.6 in the quorum has seen the latest run of a member. It would object to one of
// another quorum. When hosts of 0.6 are replaced one by one, no other member has run beside the first.
func (e *evidence) isVouchedByRelease06(member int, latest discardv1.Sighting) bool {
	return slices.ContainsFunc(e.answers, func(a discardv1.Answer) bool {
		s := a.Sightings[member]
		return a.Vote != nil && s.Volume == nil && s.Generation == latest.Generation
	})
}

func (e *evidence) checkView() error {
	if !e.isViewCurrent {
		return errors.New("this member's view is stale, so it may miss members; to see why, run: hearsay doctor")
	}
	return nil
}

// checkShards demands that each shard which anybody takes for concerned is secured by its leaseholder.
func (e *evidence) checkShards() error {
	var all []discardv1.Shards
	for _, a := range e.answers {
		all = append(all, a.Shards...)
	}
	byPlacement := func(a, b discardv1.Shards) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(a.Count, b.Count))
	}
	slices.SortStableFunc(all, byPlacement)
	for len(all) > 0 {
		end := 1
		for end < len(all) && byPlacement(all[0], all[end]) == 0 {
			end++
		}
		if err := checkPlacement(all[:end]); err != nil && !e.isAbandoned(all[0].Name) {
			return err
		}
		all = all[end:]
	}
	return nil
}

// checkPlacement is checkShards for the reports about one placement.
func checkPlacement(reports []discardv1.Shards) error {
	var concerned, secured locks.Bitmap
	isStarted, problem := false, ""
	for _, r := range reports {
		concerned, secured = unite(concerned, r.Concerned), unite(secured, r.Secured)
		isStarted = isStarted || r.IsStarted
		problem = cmp.Or(problem, r.Problem)
	}
	lacking := 0
	for shard := range concerned.All() {
		if !secured.Has(shard) {
			lacking++
		}
	}
	name := reports[0].Name
	switch {
	case lacking == 0:
		return nil
	case !isStarted:
		return fmt.Errorf("the volumes have %d shards of %s, which no running member has started: start it; %s", lacking, name, toAbandon(name))
	case problem == "":
		problem = "no member that stays holds them"
	}
	return fmt.Errorf("%d shards of %s are not safe on the members that stay: %s", lacking, name, problem)
}

// unite adds the slots of other to a set.
func unite(set locks.Bitmap, other []byte) locks.Bitmap {
	set = append(set, make([]byte, max(len(other)-len(set), 0))...)
	for i, slots := range other {
		set[i] |= slots
	}
	return set
}

// checkClusterState relies on the word of the members themselves. A write is confirmed as soon as its writer wishes, even in its
// own file alone, so no other member can know that it has them all.
func (e *evidence) checkClusterState() error {
	const remedy = "start it with its volume, and stop it again while a member with a data directory runs; "
	if e.isAbandoned(ClusterStateName) {
		return nil
	}
	if members := e.withFate(discardv1.FateLeftWithState); len(members) > 0 {
		return fmt.Errorf("no other member has saved the cluster state of %s: %s%s", diagnosis.List(members), remedy, toAbandon(ClusterStateName))
	}
	known := discardv1.ClusterStateNone
	for _, a := range e.answers {
		known = max(known, a.ClusterState)
	}
	isUnused := known == discardv1.ClusterStateUnused || known == discardv1.ClusterStateNone && !e.hasAnyClusterState()
	if isUnused {
		return nil
	}
	if members := e.withFate(discardv1.FateVanished); len(members) > 0 {
		return fmt.Errorf("the last writes to cluster state may be only on %s, because no running member knows of a clean leave: %s%s",
			diagnosis.List(members), remedy, toAbandon(ClusterStateName))
	}
	return e.checkView() // members out of sight may have seen them run again
}

func (e *evidence) hasAnyClusterState() bool {
	for i := range e.members {
		if e.latest(i).Volume.HasClusterState {
			return true
		}
	}
	return false
}

func toAbandon(name string) string {
	return "or, to accept the loss, add -abandon " + notation.ShellWord(name)
}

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
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
)

// ClusterStateName is the name by which an operator abandons cluster state. Shards go by the name of their locks.
const ClusterStateName = "cluster-state"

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
	// seen has the parts that the caller has ever seen on a member. They are in use, even if nobody answers for them.
	seen nodecore.SeenParts
}

// judge returns the first reason to keep the volumes, or nil. abandoned names the data that may be lost.
func (e *evidence) judge(abandoned []string) error {
	problems := []error{e.checkStopped(), e.checkAnswered(), e.checkVotes(), e.checkShards(abandoned)}
	if !slices.Contains(abandoned, ClusterStateName) {
		problems = append(problems, e.checkClusterState())
	}
	return cmp.Or(problems...)
}

// withFate returns the members whose latest generation has met a fate.
func (e *evidence) withFate(fate discardv1.Fate) (members []string) {
	for i, id := range e.members {
		var latest discardv1.Sighting
		for _, a := range e.answers {
			if s := a.Sightings[i]; compareSightings(s, latest) > 0 {
				latest = s
			}
		}
		if latest.Fate == fate {
			members = append(members, id)
		}
	}
	return members
}

// checkStopped refuses a member that could be given data again, and one that may belong to another cluster.
func (e *evidence) checkStopped() error {
	if unknown := e.withFate(discardv1.FateUnknown); len(unknown) > 0 {
		return fmt.Errorf("no running member knows of %s: check the node ID; if it is right, start that member with its volume, "+
			"stop it, and ask again", diagnosis.List(unknown))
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
	case len(votes) == 0 && e.seen.HasQuorum:
		return errors.New("no running member has started the quorum: start its members")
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

func (e *evidence) checkView() error {
	if !e.isViewCurrent {
		return errors.New("this member's view is stale, so it may miss members; to see why, run: hearsay doctor")
	}
	return nil
}

// checkShards demands that each shard which anybody takes for concerned is secured by its leaseholder.
func (e *evidence) checkShards(abandoned []string) error {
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
		if err := checkPlacement(all[:end]); err != nil && !slices.Contains(abandoned, all[0].Name) {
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
	if members := e.withFate(discardv1.FateLeftWithState); len(members) > 0 {
		return fmt.Errorf("no other member has saved the cluster state of %s: %s%s", diagnosis.List(members), remedy, toAbandon(ClusterStateName))
	}
	known := discardv1.ClusterStateNone
	for _, a := range e.answers {
		known = max(known, a.ClusterState)
	}
	isUnused := known == discardv1.ClusterStateUnused || known == discardv1.ClusterStateNone && !e.seen.HasStateFile
	if isUnused {
		return nil
	}
	if members := e.withFate(discardv1.FateVanished); len(members) > 0 {
		return fmt.Errorf("the last writes to cluster state may be only on %s, because no running member knows of a clean leave: %s%s",
			diagnosis.List(members), remedy, toAbandon(ClusterStateName))
	}
	return e.checkView() // members out of sight may have seen them run again
}

func toAbandon(name string) string {
	return "or, to accept the loss, add -abandon " + notation.ShellWord(name)
}

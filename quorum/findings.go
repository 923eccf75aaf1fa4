package quorum

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/errortext"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
	"github.com/hearsay-gossip/hearsay/quorum/internal/raftlog"
)

// The kinds of findings.
const (
	findingForming  = "quorum_forming"
	findingLost     = "quorum_lost"
	findingDegraded = "quorum_degraded"
	findingExpect   = "quorum_expect"
	findingConflict = "quorum_conflict"
	findingDisk     = "quorum_disk"
	findingHidden   = "quorum_hidden"
)

const (
	// patiencePeriods is how long a state that usually passes must last to be a finding.
	patiencePeriods = 10
	// discardedTime is how long a discarded log is one.
	discardedTime  = 10 * time.Minute
	maxListedNames = 8
)

// findings returns the problems. Those that usually pass must have lasted for a time.
func (g *Group) findings(patience time.Duration) (all []hearsay.Finding) {
	conflict := g.conflict()
	found := []*hearsay.Finding{g.diskProblem(), conflict, g.disagreement()}
	if conflict == nil && g.ago(g.session.leasedAt) >= patience {
		found = append(found, g.outage())
	}
	if _, missing := g.splitVoters(); len(missing) > 0 && g.holdings.hasLease && g.ago(g.reporter.completeAt) >= patience {
		found = append(found, g.finding(findingDegraded, "the quorum lacks the vote of "+namesOf(missing)+", so another failure can stop it",
			g.disksFirst("start that member, or another candidate with the same kind of directory, which then takes the vote")))
	}
	if err := g.reporter.advertErr; err != nil {
		found = append(found, g.finding(findingHidden, fmt.Sprintf("cannot tell other members about the quorum: %v", errortext.Cause(err)),
			"publish less member state, or raise state_budget on all members"))
	}
	for _, f := range found {
		if f != nil {
			all = append(all, *f)
		}
	}
	return all
}

// disksFirst puts the repair of disks before a remedy for missing candidates, if some are running but cannot write their files.
func (g *Group) disksFirst(remedy string) string {
	var names []string
	for member, p := range g.directory.byMember {
		if p.Expect > 0 && p.Replica == 0 {
			names = append(names, member)
		}
	}
	if len(names) == 0 {
		return remedy
	}
	slices.Sort(names)
	return "check the disk of each running candidate that offers no vote (" + list(names) + "); otherwise " + remedy
}

func (g *Group) finding(kind, problem, remedy string) *hearsay.Finding {
	return &hearsay.Finding{Kind: kind, Nodes: []string{g.node.ID()}, Problem: problem, Remedy: remedy}
}

// isNew reports whether the member has no group, or has just joined one and still waits for the first answer.
func (g *Group) isNew() bool {
	s := &g.session
	return g.id() == 0 || !g.log.Identity.IsBound && !s.wasAnswered && g.ago(s.answeredAt) < locktable.ExpiryPeriods*s.period
}

// outage explains why the member has no lease. It returns nil if it has one.
func (g *Group) outage() *hearsay.Finding {
	s, candidates := &g.session, g.directory.candidates
	present, missing := g.splitVoters()
	isForming := g.isNew() || s.wasAnswered && g.ago(s.answeredAt) < silentPeriods*s.period
	switch {
	case g.holdings.hasLease:
		return nil
	case g.disk.foreign != nil:
		return g.foreignFileFinding(findingLost)
	case g.id() == 0 && len(g.directory.blockers()) > 0:
		return g.finding(findingForming,
			"no new quorum is founded, because these members have one in their data directories, and have not started it: "+list(g.directory.blockers()),
			"let them call quorum.Start, or set expect on agents; only to give up that quorum and its sharded data, run on one candidate: hearsay quorum recover")
	case isForming && len(candidates) == 0:
		return g.finding(findingForming, "the quorum has no candidates, so it grants no locks", g.disksFirst("set expect to 3 on three members"))
	case isForming && len(candidates) < g.awaited():
		return g.finding(findingForming,
			fmt.Sprintf("the quorum waits for %d candidates, and has %d (%s), so it grants no locks", g.awaited(), len(candidates), list(membersOf(candidates))),
			g.disksFirst("start the others, or lower expect on all candidates"))
	case isForming && !g.node.Joined():
		return g.finding(findingForming, "the quorum waits until this member has joined the cluster", "start a seed, or correct the seeds")
	case isForming:
		return g.finding(findingForming, "the quorum has its candidates, and is about to start", "if this persists, check their network with: hearsay doctor")
	case len(present) > len(missing) && g.ago(s.answeredAt) < stuckPeriods*s.period || len(missing) == 0:
		return g.finding(findingLost, "reaches no leader of the quorum, but does not know yet whether these voters are down: "+namesOf(present),
			"start those that have stopped; if all are running, check the network between them")
	}
	return g.finding(findingLost,
		fmt.Sprintf("the quorum lacks %d of its %d votes (%s), so this member neither leads nor holds shards", len(missing), len(s.voters), namesOf(missing)),
		g.disksFirst("start these members with their data directories, or repair the network")+"; only if their votes are lost for good, "+
			"and all candidates that this member cannot reach are stopped, run on one remaining candidate: hearsay quorum recover")
}

// disagreement finds candidates that expect different numbers.
func (g *Group) disagreement() *hearsay.Finding {
	for _, p := range g.directory.candidates {
		if first := g.directory.candidates[0]; p.Expect != first.Expect {
			return g.finding(findingExpect,
				fmt.Sprintf("%s expects %d candidates for the quorum, but %s expects %d; a new group waits for the greatest number", first.member, first.Expect, p.member, p.Expect),
				"set expect to the usual number of candidates on all of them")
		}
	}
	return nil
}

// conflict finds another group that works.
func (g *Group) conflict() *hearsay.Finding {
	own := g.directory.group(g.id())
	for _, other := range g.directory.groups {
		if own == nil || other == own || !other.isGranting() {
			continue
		}
		dissolved, kept := chooseDissolved(own, other)
		sides := []string{list(own.members), list(other.members)}
		slices.Sort(sides)
		return g.finding(findingConflict,
			fmt.Sprintf("the cluster has two quorums, so a lock can have two holders: one has %s, and the other %s", sides[0], sides[1]),
			fmt.Sprintf("stop %s, delete %s in their data directories, move their sharded stores aside unless they report shard_store_foreign, "+
				"and start them again; that keeps the %s quorum with its data, so first export what you need from the maps of these members",
				strings.Join(dissolved.members, ", "), raftlog.Name, kept))
	}
	return nil
}

// sameAgeMillis is the difference up to which two groups count as founded together.
const sameAgeMillis = 2000

// chooseDissolved returns the one of two groups that should end, and a word that describes the other. A charter of release 0.4
// has the time 0, so it is older than all others.
func chooseDissolved(own, other *sighting) (dissolved *sighting, kept string) {
	youngerBy := own.charter.FoundedAt - other.charter.FoundedAt
	bySize := cmp.Or(cmp.Compare(len(own.members), len(other.members)), cmp.Compare(own.charter.Group, other.charter.Group))
	switch {
	case youngerBy > sameAgeMillis:
		return own, "older"
	case youngerBy < -sameAgeMillis:
		return other, "older"
	case !own.isGranting():
		return own, "working"
	case bySize < 0:
		return own, "other"
	}
	return other, "other"
}

func (g *Group) diskProblem() *hearsay.Finding {
	r, d := &g.reporter, &g.disk
	switch {
	case d.err != nil:
		return g.finding(findingDisk, fmt.Sprintf("does not vote, because it cannot write the quorum file: %v", d.err), "free space on that disk, or repair it; the member then continues by itself")
	case d.foreign != nil:
		return g.foreignFileFinding(findingDisk)
	case r.discarded == "" || g.ago(r.discardedAt) > discardedTime:
		return nil
	case d.file == nil:
		return g.finding(findingDisk, "has discarded its quorum log, because "+r.discarded, "it rejoins by itself if most voters still have their logs; to check that, run: hearsay quorum status")
	}
	return g.finding(findingDisk, fmt.Sprintf("has set %s aside, with the suffix %s, because %s", d.file.Path, raftlog.AsideSuffix, r.discarded),
		"it rejoins by itself if most voters still have their logs; to check that, run: hearsay quorum status")
}

func membersOf(peers []*peer) (names []string) {
	for _, p := range peers {
		names = append(names, p.member)
	}
	return names
}

func namesOf(all []quorumv1.Voter) string {
	var names []string
	for _, v := range all {
		names = append(names, v.Member)
	}
	slices.Sort(names)
	return list(names)
}

func list(names []string) string {
	if len(names) > maxListedNames {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListedNames], ", "), len(names)-maxListedNames)
	}
	return strings.Join(names, ", ")
}

package quorum

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
	"github.com/hearsay-gossip/hearsay/quorum/internal/raftlog"
)

// This file diagnoses problems of the quorum from what this member knows, and words them as findings, each with a remedy.
// report.go logs them and passes them to the node, and Status returns them. A method that checks for one problem returns
// nil if it does not apply. All run under Group.mu. docs/reference/findings.md lists the kinds.

// The kinds of findings.
const (
	findingForming  = "quorum_forming"
	findingLost     = "quorum_lost"
	findingDegraded = "quorum_degraded"
	findingExpect   = "quorum_expect"
	findingConflict = "quorum_conflict"
	findingDisk     = "quorum_disk"
	findingHidden   = "quorum_hidden"

	findingFewCandidates = "quorum_few_candidates"
	findingStalled       = "quorum_stalled"
	findingHalted        = "quorum_halted"
)

const (
	// patienceIntervals is for how many probe intervals a lease or a voter must be missing before report.go raises a
	// finding.
	patienceIntervals = 10
	// restartIntervals is a number of probe intervals that outlasts an ordinary restart of a member.
	restartIntervals = 60
	// discardedTime is how long a discarded log is a finding.
	discardedTime = 10 * time.Minute
	// maxListedNames limits the names that the function list puts into a message.
	maxListedNames = 8
)

// lastResort ranks the advice to recover below the remedies of the findings that are shown beside it, such as "hearsay join".
const lastResort = "as the last resort, after all other remedies"

// findings returns the present problems. A missing lease or voter usually returns soon, and counts only after patience.
func (g *Group) findings(patience time.Duration) (all []hearsay.Finding) {
	var found []*hearsay.Finding
	if g.adverts.hasOldMembers() {
		found = g.findingsWithOldMembers()
	} else {
		found = g.usualFindings(patience)
	}
	if err := g.reporter.publishErr; err != nil {
		found = append(found, g.finding(findingHidden, fmt.Sprintf("cannot tell other members about the quorum: %v",
			errortext.Cause(err)),
			"publish less member state, or raise state_budget on all members"))
	}
	for _, f := range found {
		if f != nil {
			all = append(all, *f)
		}
	}
	return all
}

// usualFindings has the result of each check, which may be nil.
func (g *Group) usualFindings(patience time.Duration) []*hearsay.Finding {
	conflict := g.conflict()
	found := []*hearsay.Finding{g.diskProblem(), conflict, g.disagreement()}
	if conflict == nil && g.ago(g.session.leasedAt) >= patience {
		found = append(found, g.explainMissingLease())
	}
	_, missing := g.presentAndMissingVoters()
	if len(missing) > 0 && g.holdings.hasLease && g.ago(g.reporter.allVotersPresentAt) >= patience {
		found = append(found, g.lacking(g.absent(missing), findingDegraded, "the quorum lacks the vote of "+namesOf(missing)+", so another failure can stop it",
			g.disksFirst("start that member, or another candidate with the same kind of directory, which then takes the vote")))
	}
	return append(found, g.halted(), g.stalled(), g.fewCandidates())
}

// disksFirst extends a remedy for missing candidates. If some candidates are running but offer no vote, starting more
// would be the wrong advice, so the result first says to check their disks.
func (g *Group) disksFirst(remedy string) string {
	names := g.runningWithoutVote()
	if len(names) == 0 {
		return remedy
	}
	return "check the disk and the log of each running candidate that offers no vote (" + list(names) +
		"), and stop it if it cannot be repaired; otherwise " + remedy
}

// runningWithoutVote returns the running members that may have a log, but offer no vote: they cannot use their files, have halted,
// or have not called Start yet.
func (g *Group) runningWithoutVote() (names []string) {
	for member, p := range g.adverts.byMember {
		// The member is configured as a candidate, but publishes no Raft ID.
		if p.Expect > 0 && p.Replica == 0 {
			names = append(names, member)
		}
	}
	for _, v := range g.session.voters {
		if g.adverts.byMember[v.Member] == nil && g.isRunning(v.Member) {
			names = append(names, v.Member)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (g *Group) isRunning(member string) bool {
	m, _ := g.node.View().Get(member)
	return m.Status.Live() || m.Returning
}

// mayNeedRecovery reports whether the logs on running members are known to be too few for a majority. Only then does a
// remedy mention a recovery, which is unsafe while the group can still work.
func (g *Group) mayNeedRecovery() bool {
	if len(g.runningWithoutVote()) > 0 {
		return false
	}
	lacksMajority := func(voters []uint64) bool {
		left := slices.DeleteFunc(slices.Clone(voters), func(id uint64) bool { return g.adverts.byReplica[id] == nil })
		return 2*len(left) <= len(voters)
	}
	if r := g.replica; r != nil && len(r.conf.GetVotersOutgoing()) > 0 { // a change needs the old and the new voters
		return lacksMajority(r.conf.GetVoters()) || lacksMajority(r.conf.GetVotersOutgoing())
	}
	return lacksMajority(raftIDs(g.session.voters))
}

func (g *Group) finding(kind, problem, remedy string) *hearsay.Finding {
	return &hearsay.Finding{Kind: kind, Nodes: []string{g.node.ID()}, Problem: problem, Remedy: remedy}
}

// lacking returns a finding that follows from the absence of members.
func (g *Group) lacking(members []string, kind, problem, remedy string) *hearsay.Finding {
	f := g.finding(kind, problem, remedy)
	f.Subject = hearsay.Subject{Type: diagnosis.OfQuorum, Members: members}
	return f
}

// absent returns the members of those voters that do not run.
func (g *Group) absent(voters []quorumv1.Voter) (members []string) {
	for _, v := range voters {
		if m, _ := g.node.View().Get(v.Member); !m.Status.Live() {
			members = append(members, v.Member)
		}
	}
	return members
}

// isNew reports whether the member has no group, or has just joined one and still waits for the first answer.
func (g *Group) isNew() bool {
	if !g.hasGroup() {
		return true
	}
	s := &g.session
	// IsBound records on the disk that the member has had a lease of this group.
	hasReachedGroup := g.log.Identity.IsBound || s.wasAnswered
	return !hasReachedGroup && g.ago(s.answeredAt) < locktable.ExpiryIntervals*s.interval
}

// explainMissingLease returns the finding that says why the member has no lease, or nil if it has one.
func (g *Group) explainMissingLease() *hearsay.Finding {
	s, candidates := &g.session, g.adverts.candidates
	present, missing := g.presentAndMissingVoters()
	// A Raft leader that responds, but gives no lease, has not begun to grant yet.
	isLeaderResponding := s.wasAnswered && g.ago(s.answeredAt) < silentIntervals*s.interval
	isForming := g.isNew() || isLeaderResponding
	mayStillElect := len(present) > len(missing) && g.ago(s.answeredAt) < stuckIntervals*s.interval
	switch {
	case g.holdings.hasLease:
		return nil
	case g.disk.otherNodeLog != nil:
		return g.otherNodeFileFinding(findingLost)
	case !g.hasGroup() && g.adverts.mayHaveAbsentGroup():
		return g.blockedFounding()
	case isForming && len(candidates) == 0:
		return g.finding(findingForming, "the quorum has no candidates, so it grants no locks",
			g.disksFirst("set expect to 3 on three members"))
	case isForming && len(candidates) < g.awaitedCandidates():
		return g.finding(findingForming,
			fmt.Sprintf("the quorum waits for %d candidates, and has %d (%s), so it grants no locks",
				g.awaitedCandidates(), len(candidates), list(membersOf(candidates))),
			g.disksFirst("start the others, or lower expect on all candidates"))
	case isForming && !g.node.Joined():
		return g.finding(findingForming, "the quorum waits until this member has joined the cluster",
			"start a seed, or correct the seeds")
	case isForming:
		return g.finding(findingForming, "the quorum has its candidates, and is about to start",
			"if this persists, check their network with: hearsay doctor")
	}
	if expired := g.expiredVoters(); len(expired) > 0 {
		return g.expiredCertificateFinding(findingLost, "reaches no leader of the quorum", expired)
	}
	if mayStillElect || len(missing) == 0 {
		return g.noLeader(present)
	}
	remedy := g.disksFirst("start these members with their data directories, or repair the network")
	if g.mayNeedRecovery() {
		remedy += "; " + lastResort + ", and only if their votes are lost for good, and all candidates that this member cannot reach " +
			"are stopped, run on one remaining candidate: hearsay quorum recover"
	}
	problem := fmt.Sprintf("the quorum lacks %d of its %d votes (%s), so this member neither leads nor holds shards",
		len(missing), len(s.voters), namesOf(missing))
	emptied := g.restartedWithNewLog(missing)
	if len(emptied) > 0 {
		problem += "; running, but without the " + raftlog.Name + " that has the vote: " + namesOf(emptied)
	}
	return g.lacking(g.absent(missing), findingLost, problem, remedy)
}

// restartedWithNewLog returns those of the missing voters whose members are running as new candidates.
func (g *Group) restartedWithNewLog(missing []quorumv1.Voter) (found []quorumv1.Voter) {
	for _, v := range missing {
		p := g.adverts.byMember[v.Member]
		if p != nil && p.Replica != 0 {
			found = append(found, v)
		}
	}
	return found
}

// blockedFounding explains that no group is founded, because absent members have one in their data directories.
func (g *Group) blockedFounding() *hearsay.Finding {
	members := g.adverts.membersWithStoredGroup()
	if len(members) == 0 {
		return g.unreadMembers()
	}
	if expired := g.withExpiredCertificate(members); len(expired) > 0 {
		return g.expiredCertificateFinding(findingForming, "does not reach the members that have a quorum in their data directories", expired)
	}
	remedy := "let them call quorum.Start, or set expect on agents"
	var absent []string
	if !slices.ContainsFunc(members, g.isRunning) {
		absent = members
		remedy = "start them, or repair the network; " + lastResort +
			", and only to give up that quorum and its sharded data, run on one candidate: hearsay quorum recover"
	}
	return g.lacking(absent, findingForming,
		"no new quorum is founded, because these members have one in their data directories, and are out of reach or have not started it: "+
			list(members), remedy)
}

// unreadMembers explains that no group is founded, because the state of some members has not arrived.
func (g *Group) unreadMembers() *hearsay.Finding {
	members := slices.Sorted(maps.Keys(g.adverts.unread))
	return g.finding(findingForming,
		"no new quorum is founded, because these members may belong to one, and their state has not arrived: "+list(members),
		"start them, or repair the network; only for each that is gone for good, run: hearsay forget "+notation.ShellWord(members[0]))
}

// noLeader explains an outage in which most voters seem to be present.
func (g *Group) noLeader(present []quorumv1.Voter) *hearsay.Finding {
	others := slices.DeleteFunc(present, func(v quorumv1.Voter) bool { return v.Member == g.node.ID() })
	if len(others) == 0 {
		return g.finding(findingLost, "is the only voter of the quorum, and does not lead it yet",
			"if this persists, check its disk and its CPU")
	}
	return g.finding(findingLost, "reaches no leader of the quorum, but does not know yet whether these voters are down: "+namesOf(others),
		"start those that have stopped; if all are running, check the network between them")
}

// halted reports that a bug has stopped Raft on this member (raft_failure.go).
func (g *Group) halted() *hearsay.Finding {
	if !g.isHalted() {
		return nil
	}
	return g.finding(findingHalted, fmt.Sprintf("does not vote, because it has failed to process its quorum log: %v", g.halt.cause),
		"keep its data directory, and restart the member; if this recurs, upgrade it, and report the bug")
}

// stalled reports that this member is the Raft leader, and that its followers acknowledge heartbeats but no entries.
func (g *Group) stalled() *hearsay.Finding {
	if !g.awaitsCommit() || g.ago(g.reporter.commitAt) < restartIntervals*g.interval {
		return nil
	}
	status := g.replica.raft.Status()
	behind := slices.DeleteFunc(g.replica.voters(), func(v quorumv1.Voter) bool {
		return status.Progress[v.Replica].Match > status.GetCommit()
	})
	return g.finding(findingStalled,
		fmt.Sprintf("leads the quorum, but its commit index stands still at %d, so it grants no locks", status.GetCommit()),
		"check the disks of "+namesOf(behind)+", and their links to this member for packet loss; to get another leader, restart this member")
}

// fewCandidates reports that the group has had fewer candidates than Config.Expect for a while. No voter is missing,
// because the group has replaced or removed the lost ones, but it survives fewer failures than intended.
func (g *Group) fewCandidates() *hearsay.Finding {
	_, missing := g.presentAndMissingVoters()
	if !g.holdings.hasLease || len(missing) > 0 { // other findings say more
		return nil
	}
	adverts := &g.adverts
	if len(adverts.candidates) >= adverts.expect() || g.ago(g.reporter.candidatesAt) < restartIntervals*g.session.interval {
		return nil
	}
	return g.finding(findingFewCandidates,
		fmt.Sprintf("the quorum expects %d candidates, but has %d (%s), so it survives fewer failures",
			adverts.expect(), len(adverts.candidates), list(membersOf(adverts.candidates))),
		g.disksFirst("start the others, or lower expect on all candidates"))
}

// disagreement finds candidates that expect different numbers.
func (g *Group) disagreement() *hearsay.Finding {
	for _, p := range g.adverts.candidates {
		if first := g.adverts.candidates[0]; p.Expect != first.Expect {
			return g.finding(findingExpect,
				fmt.Sprintf("%s expects %d candidates for the quorum, but %s expects %d; a new group waits for the greatest number",
					first.member, first.Expect, p.member, p.Expect),
				"set expect to the usual number of candidates on all of them")
		}
	}
	return nil
}

// conflict reports that a second group in the cluster grants locks.
func (g *Group) conflict() *hearsay.Finding {
	own := g.adverts.group(g.id())
	for _, other := range g.adverts.groups {
		if own == nil || other == own || !other.isGranting() {
			continue
		}
		dissolved, kept := chooseDissolved(own, other)
		sides := []string{list(own.members), list(other.members)}
		slices.Sort(sides)
		return g.finding(findingConflict,
			fmt.Sprintf("the cluster has two quorums, so a lock can have two holders: one has %s, and the other %s", sides[0], sides[1]),
			dissolveRemedy(dissolved, kept))
	}
	return nil
}

// dissolveRemedy returns the steps that end a group and keep the data of its maps. kept describes the other group.
func dissolveRemedy(dissolved *knownGroup, kept string) string {
	dissolve := fmt.Sprintf("stop %s, delete %s in their data directories, move their sharded stores aside (usually the folder maps there) "+
		"unless they report shard_store_foreign, and start them with the cluster's settings; that keeps the %s quorum with its data",
		strings.Join(dissolved.members, ", "), raftlog.Name, kept)
	if dissolved.isEmptyTrial() {
		return dissolve
	}
	first := dissolved.members[0]
	export := "save each map, if any: hearsay map export NAME -member " + notation.ShellWord(first) + " > NAME.ndjson"
	// A cluster of one that is set up to grow serves no map, because it waits for a second replica.
	if len(dissolved.members) == 1 && dissolved.charter.Expect == 1 {
		export = "restart " + first + " without seeds and with -expect 1 (Copies 1); " + export
	}
	return export + "; " + dissolve + "; then add the saved keys, which overwrite equal ones: hearsay map import NAME NAME.ndjson"
}

// sameAgeMillis is the difference up to which two groups count as founded together.
const sameAgeMillis = 2000

// chooseDissolved returns the group that the operator should dissolve, and an adjective for the group that is kept. It
// keeps the older group, or else the working one, or else the larger. A stored charter without FoundedAt
// is the oldest. But a group with data is never given up for an empty trial.
func chooseDissolved(own, other *knownGroup) (dissolved *knownGroup, kept string) {
	youngerBy := own.charter.FoundedAt - other.charter.FoundedAt
	bySize := cmp.Or(cmp.Compare(len(own.members), len(other.members)), cmp.Compare(own.charter.Group, other.charter.Group))
	switch {
	case own.isEmptyTrial() && other.hasData:
		return own, "other"
	case other.isEmptyTrial() && own.hasData:
		return other, "other"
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

// diskProblem reports that the member cannot use its file, or has recently given up its log.
func (g *Group) diskProblem() *hearsay.Finding {
	r, d := &g.reporter, &g.disk
	switch {
	case d.err != nil:
		return g.finding(findingDisk, fmt.Sprintf("does not vote, because it cannot write the quorum file: %v",
			d.err), "free space on that disk, or repair it; the member then continues by itself")
	case d.otherNodeLog != nil:
		return g.otherNodeFileFinding(findingDisk)
	case r.discarded == "" || g.ago(r.discardedAt) > discardedTime:
		return nil
	case d.file == nil:
		return g.finding(findingDisk, "has discarded its quorum log, because "+r.discarded,
			"it rejoins by itself if most voters still have their logs; to check that, run: hearsay quorum status")
	}
	return g.finding(findingDisk, fmt.Sprintf("has set %s aside, with the suffix %s, because %s",
		d.file.Path, raftlog.AsideSuffix, r.discarded),
		"it rejoins by itself if most voters still have their logs; to check that, run: hearsay quorum status")
}

func membersOf(peers []*peer) (names []string) {
	for _, p := range peers {
		names = append(names, p.member)
	}
	return names
}

// namesOf returns the sorted node IDs of voters, for a message.
func namesOf(all []quorumv1.Voter) string {
	var names []string
	for _, v := range all {
		names = append(names, v.Member)
	}
	slices.Sort(names)
	return list(names)
}

// list joins names for a message, and abbreviates a long list.
func list(names []string) string {
	if len(names) > maxListedNames {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListedNames], ", "), len(names)-maxListedNames)
	}
	return strings.Join(names, ", ")
}

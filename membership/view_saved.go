package membership

import (
	"net/netip"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
)

// Restarted processes that find only each other would take themselves for the whole cluster, while the other members may be
// running behind a partition. So each process keeps a Run up to date, which its driver saves and passes to the next process.
// That tells the next one how its predecessor ended: last of all, or while others still ran (assessor.followsStopOfAll).
//
// The outlivers of a node are the members that were still running when it left.

// Run is the saved membership: what a node must remember across a restart, because its former peers may by then be
// behind a partition. The slices are sorted and immutable. In a cluster of more than 33 members, they hold the
// first 33 IDs.
type Run struct {
	// Members has the IDs of the members that are live or have just died, including the node itself.
	Members []string
	// Outlivers has the IDs of the members that were still there when the node left. It is empty if it has not left.
	Outlivers []string
	// Unmet has the IDs of members from earlier runs that the node has not heard of again, and that may have a quorum.
	Unmet []string
	// Bystanders has those of Members whose state has shown that they run no quorum, as long as the node seeks one.
	Bystanders []string
}

const (
	// maxRunMembers limits Run.Members to as many peers as Rejoin takes addresses, and the node itself.
	maxRunMembers = maxRejoinAddresses + 1
	// maxMissed limits Run.Outlivers and Run.Unmet, which grow if a node stops again while it still waits for earlier members.
	maxMissed = 2 * maxRunMembers
	// lingerPeriods is the number of probe intervals for which a dead member stays in Run.Members.
	lingerPeriods = 60
)

// savedMembership has the Run of this node's previous process, and computes that for the next. A process keeps the old Run until
// it has found those members, so that the Run survives another restart. Coordinator.Tick calls step.
type savedMembership struct {
	*core
	// views knows the members that this node only presumes dead.
	views *viewPublisher

	// last is the Run of the previous process, without the members that an operator has forgotten since. With a state file that
	// has only addresses, it is empty.
	last Run
	// unmet has those of last.Members and last.Unmet that this process has never had in its table, except for last.Bystanders. Only an
	// operator removes others.
	unmet []string
	// seeksQuorum is true once this process has run a quorum without belonging to a group.
	seeksQuorum bool
	// addresses are the saved addresses of the other members, from Coordinator.Rejoin.
	addresses []netip.AddrPort
	// until is when the wait for the saved members expires, or 0 if nothing was saved.
	until Instant
	// isFound is true once the node has missed none of them, which ends the wait early.
	isFound bool

	// next is the Run for the next process. It is nil without RememberRun. The driver saves it whenever the pointer changes.
	next *Run
	// nextView is the view from which next was computed.
	nextView *View
	// reviewAt is when next must be computed again even if the view is the same, since dead members expire.
	reviewAt Instant
}

// RememberRun passes the Run of the node's previous process, which is empty at the first start. Call it before Join or
// Import, and save each new result of Run.
func (c *Coordinator) RememberRun(now Instant, last Run) {
	c.begin(now)
	last.Members = firstOf(sortedSet(last.Members, nil), maxRunMembers)
	last.Outlivers = firstOf(sortedSet(last.Outlivers, nil), maxMissed)
	last.Unmet = firstOf(sortedSet(last.Unmet, nil), maxMissed)
	last.Bystanders = firstOf(sortedSet(last.Bystanders, nil), maxRunMembers)
	c.saved.last = last
	isBystander := func(id string) bool { return slices.Contains(last.Bystanders, id) }
	c.saved.unmet = slices.DeleteFunc(sortedSet(last.Members, last.Unmet), isBystander)
	c.saved.next = &last
	if len(last.Members)+len(last.Outlivers) > 0 {
		c.saved.beginWait()
	}
}

// Run returns what the next process passes to RememberRun, or nil if this one has not called it. The pointer stays the
// same until the result changes.
func (c *Coordinator) Run() *Run { return c.saved.next }

// MissesLastRun reports whether the node has restarted within 600 probe intervals, and sees at most half as many members as
// it has passed to Rejoin. Keep these addresses for the next restart then: with only the present ones, it would take
// the members that it sees for the whole cluster.
func (c *Coordinator) MissesLastRun() bool { return c.now < c.saved.until && c.saved.isHalved() }

func (s *savedMembership) beginWait() { s.until = s.afterPeriods(recentPeriods) }

func (s *savedMembership) isWaiting() bool { return s.now < s.until && !s.isFound }

// isHalved reports whether the view has at most half of the cluster's former size: the saved addresses, plus this node.
func (s *savedMembership) isHalved() bool {
	return len(s.addresses) > 0 && 2*s.view.Len() <= len(s.addresses)+1
}

// isBack reports whether an ID belongs to this node, or to a member that is live in the view.
func (s *savedMembership) isBack(id string) bool { return id == s.cfg.ID || s.view.status(id).Live() }

// missesMembers reports whether an outliver is absent, or at least half of the saved members are.
func (s *savedMembership) missesMembers() bool {
	switch {
	case countFunc(s.last.Outlivers, s.isBack) < len(s.last.Outlivers):
		return true
	case len(s.last.Members) == 0:
		return s.isHalved()
	}
	return 2*countFunc(s.last.Members, s.isBack) <= len(s.last.Members)
}

// forget stops waiting for an absent member, and reports whether there was such a member.
func (s *savedMembership) forget(id string) bool {
	isID := func(other string) bool { return other == id }
	wasUnmet := slices.Contains(s.unmet, id)
	s.unmet = slices.DeleteFunc(s.unmet, isID)
	isSaved := slices.Contains(s.last.Members, id) || slices.Contains(s.last.Outlivers, id)
	if s.now >= s.until || !isSaved || s.isBack(id) {
		return wasUnmet
	}
	s.last.Members = slices.DeleteFunc(slices.Clone(s.last.Members), isID)
	s.last.Outlivers = slices.DeleteFunc(slices.Clone(s.last.Outlivers), isID)
	return true
}

// step ends the wait when the saved members are back. From then on, it keeps next up to date.
func (s *savedMembership) step() {
	s.unmet = slices.DeleteFunc(s.unmet, func(id string) bool { return id == s.cfg.ID || s.table.LookupID(id) != nil })
	if s.isWaiting() && s.stage == stageUp && !s.missesMembers() {
		s.isFound = true
	}
	if s.next != nil {
		s.reviewMembers()
		s.reviewBystanders()
	}
}

// reviewMembers updates all of next but Run.Bystanders.
func (s *savedMembership) reviewMembers() {
	if s.nextView == s.view && s.now < s.reviewAt {
		return
	}
	switch {
	case s.stage == stageLeaving:
		s.noteOutlivers() // further members may have joined since the leave began
	case s.stage == stageUp && !s.isWaiting():
		s.setNext(Run{Members: s.nextMembers(), Unmet: s.nextUnmet(), Bystanders: s.next.Bystanders})
	default:
		return
	}
	s.nextView = s.view
	s.reviewAt = s.afterPeriods(lingerPeriods / 10)
}

// setNext replaces next if run differs.
func (s *savedMembership) setNext(run Run) {
	if !slices.Equal(run.Members, s.next.Members) || !slices.Equal(run.Outlivers, s.next.Outlivers) ||
		!slices.Equal(run.Unmet, s.next.Unmet) || !slices.Equal(run.Bystanders, s.next.Bystanders) {
		s.next = new(run)
	}
}

// noteOutlivers adds the members that stay to the outlivers. Call it before this node announces its leave. A member that leaves a
// moment later may already have dropped this node from its Run, and so must count as an outliver.
func (s *savedMembership) noteOutlivers() {
	if s.next == nil {
		return
	}
	others := slices.DeleteFunc(s.stayingMembers(), func(id string) bool { return id == s.cfg.ID })
	run := *s.next
	run.Outlivers = firstOf(sortedSet(others, run.Outlivers), maxMissed)
	s.setNext(run)
}

// stayingMembers returns the sorted IDs of the first maxRunMembers live members that are not leaving.
func (s *savedMembership) stayingMembers() []string {
	ids := make([]string, 0, min(s.view.Len(), maxRunMembers))
	for m := range s.view.live.All() {
		if m.status != StatusLeaving {
			ids = append(ids, m.ID())
			if len(ids) == maxRunMembers {
				break
			}
		}
	}
	return ids
}

// nextMembers returns the new Run.Members: the staying members, and the previous members that still count.
func (s *savedMembership) nextMembers() []string {
	staying := s.stayingMembers()
	if slices.Equal(staying, s.next.Members) {
		return staying
	}
	gone := slices.DeleteFunc(slices.Clone(s.next.Members), func(id string) bool {
		_, isStaying := slices.BinarySearch(staying, id)
		return isStaying || !s.stillCounts(id)
	})
	return firstOf(sortedSet(staying, gone), maxRunMembers)
}

// mayFound reports whether the next process needs Run.Unmet and Run.Bystanders. Only the founding of a quorum does, so a node drops
// them once it has found its quorum, or has had time to start one and has not.
func (s *savedMembership) mayFound() bool {
	return (s.seeksQuorum || s.now < s.until) && !s.hints.isClusterFound
}

// nextUnmet returns the new Run.Unmet.
func (s *savedMembership) nextUnmet() []string {
	if !s.mayFound() {
		return nil
	}
	return slices.Clone(firstOf(s.unmet, maxMissed))
}

// reviewBystanders updates Run.Bystanders, also while the rest of the old Run is kept: a bystander can start a quorum at any time.
func (s *savedMembership) reviewBystanders() {
	if !s.seeksQuorum && len(s.next.Bystanders) == 0 {
		return
	}
	run := *s.next
	run.Bystanders = nil
	if s.mayFound() {
		for _, id := range run.Members {
			if id != s.cfg.ID && s.isBystander(id) {
				run.Bystanders = append(run.Bystanders, id)
			}
		}
	}
	s.setNext(run)
}

// isBystander reports whether the whole state of a member shows no quorum, or did so when an earlier process last saw it.
func (s *savedMembership) isBystander(id string) bool {
	e := s.table.LookupID(id)
	if e == nil {
		return slices.Contains(s.next.Bystanders, id)
	}
	return e.ContiguousVersion() >= e.StateVersion() && !unlinked.StoredIn(e.State()).HasQuorum
}

// stillCounts reports whether a member that is not among the staying ones remains in Run.Members. One that leaves goes at once, so
// that the last member of a cluster knows after a restart that it was the last.
func (s *savedMembership) stillCounts(id string) bool {
	e := s.table.LookupID(id)
	if e == nil {
		return false
	}
	switch s.view.status(id) {
	case StatusLeaving, StatusRemoved:
		return false
	case StatusDead:
		return e.Live() || slices.Contains(s.views.presumedDead, id) || e.VerdictChangedAt() > s.afterPeriods(-lingerPeriods)
	}
	return true
}

// firstOf returns the first count IDs, or all if there are fewer.
func firstOf(ids []string, count int) []string { return ids[:min(len(ids), count)] }

// sortedSet returns the sorted union of two lists in a new slice.
func sortedSet(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

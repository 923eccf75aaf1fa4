package membership

import (
	"net/netip"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// This file keeps the gossip lease (lease.go) safe across restarts. Restarted processes that find only each other would
// take themselves for the whole cluster, while the other members may be running behind a partition. So each process keeps a
// Run up to date, which its driver saves (stepRun), and the next process has no majority until enough of those members are
// back (savedMembership).
//
// The outlivers of a node are the members that were still running when it left.

// Run is the saved membership: what a node must remember across a restart, because its former peers may by then be
// behind a partition. The slices are sorted and immutable. In a cluster of more than 33 members, they hold the
// first 33 IDs.
type Run struct {
	// Members has the IDs of the members that count towards a majority, including the node itself.
	Members []string
	// Outlivers has the IDs of the members that were still there when the node left. It is empty if it has not left.
	Outlivers []string
}

const (
	// maxRunMembers limits Run.Members to as many peers as Rejoin takes addresses, and the node itself.
	maxRunMembers = maxRejoinAddresses + 1
	// maxOutlivers limits Run.Outlivers, which grows if a node leaves again while it still waits for its earlier outlivers.
	maxOutlivers = 2 * maxRunMembers
	// lingerPeriods is the number of probe intervals for which a member that is gone can stay in Run.Members: see stillCounts.
	lingerPeriods = 60
)

// savedMembership is the Run of this node's previous process, and the wait for its members. While all live members are provisional,
// these rules decide whether a process may have a majority:
//
//  1. A process is waiting while one of its outlivers is not live, or at most half of its Run.Members are live. It then has no
//     majority, and says so with EnvelopeFlagMissesMembers.
//  2. It needs more than half of its Run.Members, not counting the members that are waiting themselves.
//  3. If it has outlivers, no live member may be waiting. So its outlivers are back, and their outlivers, and so on up to the
//     member that stopped last.
//
// By rule 3, members that have left cannot form a majority without the members that stayed. The staying members can
// therefore drop them from their own Run at once (gossipLease.stillCounts), and the last member of a cluster can restart alone.
// Members that leave at the same time are outlivers of each other.
//
// With a state file that has only addresses, Run is empty, and only the number of live members is compared.
type savedMembership struct {
	Run
	// addresses are the saved addresses of the other members, from Coordinator.Rejoin.
	addresses []netip.AddrPort
	// since is when the wait began.
	since Instant
	// until is when the wait expires, or 0 if nothing was saved.
	until Instant
	// isOver is true once the node has found its cluster, which ends the wait early.
	isOver bool
	// isOverruled is true once an operator has called Forget for a saved member on this node. Only rule 1 applies then.
	isOverruled bool
	// waiting has the IDs of the members whose last envelope said that they are waiting.
	waiting map[string]bool
}

// isHalved reports whether a view has at most half of the cluster's former size: the saved addresses, plus this node.
func (r *savedMembership) isHalved(view *View) bool {
	return len(r.addresses) > 0 && 2*view.Len() <= len(r.addresses)+1
}

// lacksHalf reports whether counts is true for at most half of the saved members. Without saved IDs, it falls back to isHalved.
func (r *savedMembership) lacksHalf(view *View, counts func(id string) bool) bool {
	if len(r.Members) == 0 {
		return r.isHalved(view)
	}
	return 2*countFunc(r.Members, counts) <= len(r.Members)
}

// missesMembers reports whether this process is waiting, by rule 1.
func (r *savedMembership) missesMembers(view *View) bool {
	isLive := func(id string) bool { return id == view.Self || view.status(id).Live() }
	return countFunc(r.Outlivers, isLive) < len(r.Outlivers) || r.lacksHalf(view, isLive)
}

// absent returns the IDs of the saved members and outlivers that are not live in a view, or their addresses if no IDs were saved.
func (r *savedMembership) absent(view *View) []string {
	isLive := func(id string) bool { return id == view.Self || view.status(id).Live() }
	names := slices.DeleteFunc(slices.Concat(r.Members, r.Outlivers), isLive)
	if len(r.Members) > 0 {
		return names
	}
	addresses := slices.Clone(r.addresses)
	for m := range view.Members() {
		for _, e := range m.Endpoints {
			if m.ID != view.Self {
				addresses = slices.DeleteFunc(addresses, func(a netip.AddrPort) bool { return a == e.Address })
			}
		}
	}
	for _, address := range addresses {
		names = append(names, address.String())
	}
	return names
}

// forgetSavedMember stops waiting for the absent member with an ID or address, and reports whether there was such a member.
func (l *gossipLease) forgetSavedMember(name string) bool {
	r := &l.saved
	if l.now >= r.until || !slices.Contains(r.absent(l.view), name) {
		return false
	}
	isName := func(id string) bool { return id == name }
	r.Members = slices.DeleteFunc(slices.Clone(r.Members), isName)
	r.Outlivers = slices.DeleteFunc(slices.Clone(r.Outlivers), isName)
	r.addresses = slices.DeleteFunc(r.addresses, func(a netip.AddrPort) bool { return a.String() == name })
	r.isOverruled = true
	return true
}

// beginWaitForSaved starts the time in which the rules of savedMembership apply.
func (l *gossipLease) beginWaitForSaved() {
	l.saved.since = l.now
	l.saved.until = l.afterPeriods(recentPeriods)
	l.saved.waiting = make(map[string]bool)
}

// awaitsSavedMembers reports whether the rules of savedMembership still apply.
func (l *gossipLease) awaitsSavedMembers() bool { return l.now < l.saved.until && !l.saved.isOver }

// noteWaitingMember records whether the sender of an envelope is waiting for saved members of its own.
func (l *gossipLease) noteWaitingMember(from *sender) {
	switch {
	case !l.awaitsSavedMembers(): // it no longer matters
	case hasFlag(from, hearsayv1.EnvelopeFlagMissesMembers):
		l.saved.waiting[from.entry.ID()] = true
	default:
		delete(l.saved.waiting, from.entry.ID())
	}
}

// liveWaitingMembers returns the IDs of the live members that are waiting, in any order.
func (l *gossipLease) liveWaitingMembers() (ids []string) {
	for id := range l.saved.waiting {
		if l.view.status(id).Live() {
			ids = append(ids, id)
		}
	}
	return ids
}

// lacksSavedMembers reports whether the three rules of savedMembership deny this process a majority. A member that has sent
// nothing yet may be waiting, and so is treated as if it were.
func (l *gossipLease) lacksSavedMembers() bool {
	r := &l.saved
	switch {
	case r.missesMembers(l.view):
		return true
	case r.isOverruled:
		return false
	case len(r.Outlivers) > 0:
		hasHeardAll := len(l.table.Heard()) >= len(l.table.Peers())
		if !hasHeardAll || len(l.liveWaitingMembers()) > 0 {
			return true
		}
	}
	return r.lacksHalf(l.view, func(id string) bool {
		if id == l.cfg.ID {
			return true
		}
		e := l.table.LookupID(id)
		isHeard := e != nil && e.IsHeard()
		return isHeard && l.view.status(id).Live() && !r.waiting[id]
	})
}

// isMinorityOfSaved reports whether all live members are provisional, and too few of the saved members are among them. The rest may
// still be running behind a partition.
func (l *gossipLease) isMinorityOfSaved() bool {
	return l.awaitsSavedMembers() && len(l.majority.voters.provisional) >= l.view.Len() && l.lacksSavedMembers()
}

// savedMembershipFlags returns the envelope flags of a process that is waiting, or 0. Such a process calls itself a
// provisional member even if its own lease is off, so that others do not take it for a member that has kept running.
func (l *gossipLease) savedMembershipFlags() uint32 {
	if l.runToSave == nil || !l.awaitsSavedMembers() || !l.saved.missesMembers(l.view) {
		return 0
	}
	return uint32(hearsayv1.EnvelopeFlagNewcomer | hearsayv1.EnvelopeFlagMissesMembers)
}

// stepRun ends the wait for the saved members when the node has found its cluster. From then on, it keeps gossipLease.runToSave
// up to date. Until then the old Run stays, so that it survives another restart.
func (l *gossipLease) stepRun() {
	if l.awaitsSavedMembers() && l.stage == stageUp && l.hasFoundCluster() {
		l.saved.isOver = true
		l.saved.waiting = nil
	}
	isUpToDate := l.runView == l.view && l.now < l.runAt
	if l.runToSave == nil || isUpToDate {
		return
	}
	switch {
	case l.stage == stageLeaving:
		l.noteOutlivers() // further members may have joined since the leave began
	case l.stage == stageUp && !l.awaitsSavedMembers():
		l.setRun(Run{Members: l.nextMembers()})
	default:
		return
	}
	l.runView = l.view
	l.runAt = l.afterPeriods(lingerPeriods / 10)
}

// hasFoundCluster reports whether the node has a majority or, if its lease is off, has enough of its saved members.
func (l *gossipLease) hasFoundCluster() bool {
	if l.majority.until > l.now {
		return true
	}
	return !l.isWatched && !l.lacksSavedMembers()
}

// setRun replaces gossipLease.runToSave if next differs. The driver saves it whenever the pointer changes.
func (l *gossipLease) setRun(next Run) {
	if !slices.Equal(next.Members, l.runToSave.Members) || !slices.Equal(next.Outlivers, l.runToSave.Outlivers) {
		l.runToSave = &next
	}
}

// noteOutlivers adds the members that stay to the outlivers. Call it before this node announces its leave. A member that leaves a
// moment later may already have dropped this node from its Run, and so must count as an outliver.
func (l *gossipLease) noteOutlivers() {
	if l.runToSave == nil {
		return
	}
	others := slices.DeleteFunc(l.stayingMembers(), func(id string) bool { return id == l.cfg.ID })
	l.setRun(Run{l.runToSave.Members, firstOf(sortedSet(others, l.runToSave.Outlivers), maxOutlivers)})
}

// stayingMembers returns the sorted IDs of the first maxRunMembers live members that are not leaving.
func (l *gossipLease) stayingMembers() []string {
	ids := make([]string, 0, min(l.view.Len(), maxRunMembers))
	for m := range l.view.live.All() {
		if m.status != StatusLeaving {
			ids = append(ids, m.ID())
			if len(ids) == maxRunMembers {
				break
			}
		}
	}
	return ids
}

// firstOf returns the first count IDs, or all if there are fewer.
func firstOf(ids []string, count int) []string { return ids[:min(len(ids), count)] }

// sortedSet returns the sorted union of two lists in a new slice.
func sortedSet(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// nextMembers returns the new Run.Members: the staying members, and the previous members that still count.
func (l *gossipLease) nextMembers() []string {
	staying := l.stayingMembers()
	if slices.Equal(staying, l.runToSave.Members) {
		return staying
	}
	gone := slices.DeleteFunc(slices.Clone(l.runToSave.Members), func(id string) bool {
		_, isStaying := slices.BinarySearch(staying, id)
		return isStaying || !l.stillCounts(id)
	})
	return firstOf(sortedSet(staying, gone), maxRunMembers)
}

// stillCounts reports whether a member that is not among the staying ones remains in Run.Members.
func (l *gossipLease) stillCounts(id string) bool {
	e := l.table.LookupID(id)
	if e == nil {
		return false
	}
	isRecent := e.Live() || slices.Contains(l.presumedDead, id) || e.VerdictChangedAt() > l.afterPeriods(-lingerPeriods)
	switch l.view.status(id) {
	case StatusLeaving, StatusRemoved:
		return isRecent && !l.doAllKeepRuns()
	case StatusDead:
		mayBeOnSmallerSide := l.isWatched && l.majority.until <= l.now
		return isRecent || mayBeOnSmallerSide
	}
	return true
}

// doAllKeepRuns reports whether all of Run.Members save their own Run, and so follow the rules of savedMembership. A single
// member that does not could restart and form a majority with members that have left.
func (l *gossipLease) doAllKeepRuns() bool {
	return !slices.ContainsFunc(l.runToSave.Members, func(id string) bool {
		e := l.table.LookupID(id)
		return e != nil && !l.table.HasFeature(e, records.FeatureRun)
	})
}

// RememberRun passes the Run of the node's previous process, which is empty at the first start. Call it before Join or
// Import, and only if the driver saves each new result of Run: other members rely on that.
//
// For 600 probe intervals, new processes that find only each other then have no Contact.Majority without more than half of
// its members, and all of its outlivers.
func (c *Coordinator) RememberRun(now Instant, last Run) {
	c.begin(now)
	l := &c.lease
	last = Run{firstOf(sortedSet(last.Members, nil), maxRunMembers), firstOf(sortedSet(last.Outlivers, nil), maxOutlivers)}
	// This bit in the node's record tells other members that it saves its Run: see doAllKeepRuns.
	c.cfg.features |= records.FeatureRun
	l.runToSave = &last
	l.saved.Run = last
	if len(last.Members)+len(last.Outlivers) > 0 {
		l.beginWaitForSaved()
	}
}

// Run returns what the next process passes to RememberRun, or nil if this one has not called it. The pointer stays the
// same until the result changes.
func (c *Coordinator) Run() *Run { return c.lease.runToSave }

// MissesLastRun reports whether the node has restarted within 600 probe intervals, and sees at most half as many members as
// it has passed to Rejoin. Keep these addresses for the next restart then: with only the present ones, it would take
// the members that it sees for the whole cluster.
func (c *Coordinator) MissesLastRun() bool {
	return c.now < c.lease.saved.until && c.lease.saved.isHalved(c.view)
}

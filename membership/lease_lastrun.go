package membership

import (
	"net/netip"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// Run is the saved membership: what a node must remember across a restart, because its former peers may by then be
// behind a partition. The slices are sorted and immutable. In a cluster of more than 33 members, they hold the
// first 33 IDs.
type Run struct {
	// Members has the IDs of the members that count, including the node itself.
	Members []string
	// Outlivers has the IDs of the members that were still there when the node left. It is empty if it has not left.
	Outlivers []string
}

const (
	maxRunMembers = maxRejoinAddresses + 1
	// A node that leaves again while it waits adds further outlivers, up to maxOutlivers.
	maxOutlivers = 2 * maxRunMembers
	// lingerPeriods is how long a member that is gone stays in Run.Members, unless it is known to wait for its outlivers.
	lingerPeriods = 60
)

// savedMembership is the Run of this node's previous process. New processes that find only each other need it for a majority:
//
//  1. A process misses members while one of its outlivers is not live, or at most half of its Run.Members are. It
//     says so in its envelopes.
//  2. It needs more than half of its Run.Members, without those that miss members.
//  3. If it has outlivers, no live member may miss members. So it has its outlivers, they have theirs, and so on to the
//     member that was the last one.
//
// By rule 3, members that have left have no majority without those that stayed. So these stop counting them at once
// (lease.nextMembers), and the last member of a cluster starts alone. Members that leave at the same time are outlivers
// of each other.
//
// Earlier versions keep only addresses, and need more processes than half of them. So does this one with their files.
type savedMembership struct {
	Run
	addresses []netip.AddrPort
	// It counts from since to until, unless isOver is true: the node has found its cluster.
	since, until Instant
	isOver       bool
	// isOverruled: an operator has forgotten members here, so those that others miss do not matter.
	isOverruled bool
	// waiting are the members whose last envelope said that they miss members.
	waiting map[string]bool
}

// isHalved reports whether a view has at most half as many members as there are addresses, with the node's own.
func (r *savedMembership) isHalved(view *View) bool {
	return len(r.addresses) > 0 && 2*view.Len() <= len(r.addresses)+1
}

// lacksHalf reports whether at most half of the members count.
func (r *savedMembership) lacksHalf(view *View, counts func(id string) bool) bool {
	if len(r.Members) == 0 {
		return r.isHalved(view)
	}
	return 2*countFunc(r.Members, counts) <= len(r.Members)
}

// missesMembers is rule 1.
func (r *savedMembership) missesMembers(view *View) bool {
	isLive := func(id string) bool { return id == view.Self || view.status(id).Live() }
	return countFunc(r.Outlivers, isLive) < len(r.Outlivers) || r.lacksHalf(view, isLive)
}

// absent returns the IDs of the members that are not live in a view, or their addresses if it has no IDs.
func (r *savedMembership) absent(view *View) []string {
	names := slices.DeleteFunc(slices.Concat(r.Members, r.Outlivers), func(id string) bool { return id == view.Self || view.status(id).Live() })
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

// forgetSavedMember removes one of the results of absent, and reports whether the name is one.
func (l *lease) forgetSavedMember(name string) bool {
	r := &l.saved
	if l.now >= r.until || !slices.Contains(r.absent(l.view), name) {
		return false
	}
	isName := func(id string) bool { return id == name }
	r.Members, r.Outlivers = slices.DeleteFunc(slices.Clone(r.Members), isName), slices.DeleteFunc(slices.Clone(r.Outlivers), isName)
	r.addresses = slices.DeleteFunc(r.addresses, func(a netip.AddrPort) bool { return a.String() == name })
	r.isOverruled = true
	return true
}

// beginWaitForSaved starts the time in which the last run counts.
func (l *lease) beginWaitForSaved() {
	l.saved.since, l.saved.until, l.saved.waiting = l.now, l.afterPeriods(recentPeriods), make(map[string]bool)
}

// awaitsSavedMembers reports whether the last run still counts.
func (l *lease) awaitsSavedMembers() bool { return l.now < l.saved.until && !l.saved.isOver }

// noteWaitingMember notes whether the sender of an envelope misses members.
func (l *lease) noteWaitingMember(from *sender) {
	switch {
	case !l.awaitsSavedMembers():
	case hasFlag(from, hearsayv1.EnvelopeFlagMissesMembers):
		l.saved.waiting[from.entry.ID()] = true
	default:
		delete(l.saved.waiting, from.entry.ID())
	}
}

// liveWaitingMembers returns the live members that miss members, in any order.
func (l *lease) liveWaitingMembers() (ids []string) {
	for id := range l.saved.waiting {
		if l.view.status(id).Live() {
			ids = append(ids, id)
		}
	}
	return ids
}

// lacksSavedMembers applies the rules of lastRun. A member that has sent nothing yet may miss members.
func (l *lease) lacksSavedMembers() bool {
	r := &l.saved
	switch {
	case r.missesMembers(l.view):
		return true
	case r.isOverruled:
		return false
	case len(r.Outlivers) > 0 && (len(l.table.Heard()) < len(l.table.Peers()) || len(l.liveWaitingMembers()) > 0):
		return true
	}
	return r.lacksHalf(l.view, func(id string) bool {
		e := l.table.LookupID(id)
		return id == l.cfg.ID || e != nil && e.IsHeard() && l.view.status(id).Live() && !r.waiting[id]
	})
}

// isMinorityOfSaved reports whether new processes have found only each other, and are too few of this node's last
// run. The others may still run behind a split.
func (l *lease) isMinorityOfSaved() bool {
	return l.awaitsSavedMembers() && len(l.majority.electorate.newcomers) >= l.view.Len() && l.lacksSavedMembers()
}

// savedMembershipFlags returns what the node's envelopes say about its last run. A node that misses members is a newcomer
// also without a lease, so that others do not take it for a member that has kept running.
func (l *lease) savedMembershipFlags() uint32 {
	if l.run == nil || !l.awaitsSavedMembers() || !l.saved.missesMembers(l.view) {
		return 0
	}
	return uint32(hearsayv1.EnvelopeFlagNewcomer | hearsayv1.EnvelopeFlagMissesMembers)
}

// stepRun ends the last run when the node has found its cluster. From then on, it keeps this run up to date.
func (l *lease) stepRun() {
	if l.awaitsSavedMembers() && l.stage == stageUp && (l.majority.until > l.now || !l.isOn && !l.lacksSavedMembers()) {
		l.saved.isOver, l.saved.waiting = true, nil
	}
	if l.run == nil || l.runView == l.view && l.now < l.runAt {
		return
	}
	switch {
	case l.stage == stageLeaving:
		l.noteOutlivers() // members that have just joined
	case l.stage == stageUp && !l.awaitsSavedMembers():
		l.setRun(Run{Members: l.nextMembers()})
	default:
		return
	}
	l.runView, l.runAt = l.view, l.afterPeriods(lingerPeriods/10)
}

func (l *lease) setRun(next Run) {
	if !slices.Equal(next.Members, l.run.Members) || !slices.Equal(next.Outlivers, l.run.Outlivers) {
		l.run = &next
	}
}

// noteOutlivers adds the members that stay to the outlivers. Call it before the node announces that it leaves: a member
// whose leave it sees later may have seen this one first.
func (l *lease) noteOutlivers() {
	if l.run == nil {
		return
	}
	others := slices.DeleteFunc(l.stayingMembers(), func(id string) bool { return id == l.cfg.ID })
	l.setRun(Run{l.run.Members, firstOf(sortedSet(others, l.run.Outlivers), maxOutlivers)})
}

// stayingMembers returns the first live members that do not leave.
func (l *lease) stayingMembers() []string {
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

func firstOf(ids []string, count int) []string { return ids[:min(len(ids), count)] }

func sortedSet(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// nextMembers returns the members that count from now on.
func (l *lease) nextMembers() []string {
	staying := l.stayingMembers()
	if slices.Equal(staying, l.run.Members) {
		return staying
	}
	gone := slices.DeleteFunc(slices.Clone(l.run.Members), func(id string) bool {
		_, isStaying := slices.BinarySearch(staying, id)
		return isStaying || !l.stillCounts(id)
	})
	return firstOf(sortedSet(staying, gone), maxRunMembers)
}

// stillCounts reports whether a member that is not among the staying ones remains in Run.Members.
func (l *lease) stillCounts(id string) bool {
	e := l.table.LookupID(id)
	if e == nil {
		return false
	}
	isRecent := e.Live() || slices.Contains(l.presumedDead, id) || e.VerdictChangedAt() > l.afterPeriods(-lingerPeriods)
	switch l.view.status(id) {
	case StatusLeaving, StatusRemoved:
		return isRecent && !l.doAllKeepRuns()
	case StatusDead:
		return isRecent || l.isOn && l.majority.until <= l.now // on the smaller side of a split
	}
	return true
}

// doAllKeepRuns reports whether all members that count follow the rules of lastRun. A single one that does not
// could get a majority with members that have left.
func (l *lease) doAllKeepRuns() bool {
	return !slices.ContainsFunc(l.run.Members, func(id string) bool {
		e := l.table.LookupID(id)
		return e != nil && !l.table.HasFeature(e, records.FeatureRun)
	})
}

// RememberRun passes the Run of the node's previous process, which is empty at the first start. Call it before Join or
// Import, and only if the driver saves each new result of Run: other members rely on that.
//
// For 600 periods, new processes that find only each other then have no Contact.Majority without more than half of
// its members, and all of its outlivers.
func (c *Coordinator) RememberRun(now Instant, last Run) {
	c.begin(now)
	l := &c.lease
	last = Run{firstOf(sortedSet(last.Members, nil), maxRunMembers), firstOf(sortedSet(last.Outlivers, nil), maxOutlivers)}
	c.cfg.features, l.run, l.saved.Run = records.FeatureRun, &last, last
	if len(last.Members)+len(last.Outlivers) > 0 {
		l.beginWaitForSaved()
	}
}

// Run returns what the next process passes to RememberRun, or nil if this one has not called it. The pointer stays the
// same until the result changes.
func (c *Coordinator) Run() *Run { return c.lease.run }

// MissesLastRun reports whether the node has restarted within 600 periods, and sees at most half as many members as
// it has passed to Rejoin. Keep these addresses for the next restart then: with only the present ones, it would take
// the members that it sees for the whole cluster.
func (c *Coordinator) MissesLastRun() bool {
	return c.now < c.lease.saved.until && c.lease.saved.isHalved(c.view)
}

package membership

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// viewPublisher turns the table, which has the member records that nodes exchange by gossip, into the view, which is the
// immutable member list that users (the application) see. It also emits the events that describe each change.
//
// The view is not a plain copy. The table takes in every accusation (a claim that a member is silent) and every verdict (a
// claim that it is dead or removed), and a running member soon refutes them with a newer record. The method status decides
// which claims users see, and publish, which the coordinator calls when it ticks, decides when. A refresh is the
// computation of the next view. Other parts request one through core.backlog.
//
// viewPublisher sends nothing, but the coordinator puts two of its results into envelopes: whether the view differs from the
// table, and for how long the receiver has been shown as dead (partition_side.go).
type viewPublisher struct {
	base
	// agreement tells whether all peers have the same table as this node.
	agreement *agreement
	// assessor decides the view's Freshness.
	assessor *assessor
	// reaper decides which dead members are no longer listed.
	reaper reaper
	// majority counts the live and the dead members of the view, to notice the loss of most of them.
	majority majority
	// presumedDead has the IDs of the members that this node has declared dead only because it gave up waiting while it was
	// isolated. Like an isolated node, it claims no death until it has a peer again, or an operator confirms these.
	presumedDead []string
	// topology collects changes for the next TopologyUpdated event.
	topology topologyFeed

	// tableVersion is the table's version at the last refresh. The next refresh reads only later changes.
	tableVersion uint64
	// tableForgets is the table's ForgottenCount at the last refresh. Another count means that entries were deleted.
	tableForgets uint64
	// shownVersion is a version of the table of which users have seen every change. It never falls.
	shownVersion uint64
	// shownVersionExceptQuarantines is the same, except for the members that quarantines have hidden (sync_tolerance.go).
	shownVersionExceptQuarantines uint64
	// quarantinedMembers has those members, as of the last refresh.
	quarantinedMembers hiddenMembers
	// convergedExceptQuarantines is the result of a wait that has ended apart from quarantines, until the driver's next AwaitConverged.
	convergedExceptQuarantines *Converged
	// changed is a buffer that changedMembers reuses. It is empty between refreshes.
	changed []viewMember
	// refreshAt is the earliest time of the next ordinary refresh: one gossip interval after the last refresh.
	refreshAt Instant
	// lossRefreshAt replaces refreshAt if a member has died or left. Only a refresh that emits events advances it.
	lossRefreshAt Instant
	// convergedEpoch identifies the table contents of the last Converged event, so that the event is not repeated.
	convergedEpoch uint32
	// convergenceAwaitedSince is when a caller began to wait for the next Converged event, or Never if nobody waits.
	convergenceAwaitedSince Instant
	// hasShownJoin is true once publish has made the refresh due that shows the end of this node's join.
	hasShownJoin bool
	// hasNewQuarantines is true while View.Quarantines is out of date.
	hasNewQuarantines bool

	// forgotten queues the addresses that live members no longer have, for Coordinator.Forgotten.
	forgotten mailbox[netip.AddrPort]
}

// status returns the status under which users see a member. StatusUnknown hides the member. The first rule that applies
// decides.
//
// The rules compare three statuses: recorded is the table's conclusion from all claims, e.OwnStatus is what the member
// says about itself, and v.view.status is what users see so far. The failure detector's timers (type tracking) are 0
// unless they run. Isolation is explained in internal/partition/machine.go.
func (v *viewPublisher) status(e *records.Entry) Status {
	recorded := e.Status()
	isSelf := e.Key() == v.key
	timers := v.trackingOf(e.Key())
	isDeathPending := timers.deathDeferredUntil != 0
	isPendingAfterReturn := isDeathPending && timers.justRevivedUntil != 0
	switch {
	// Quarantined: the operator of this node excluded the member.
	case !isSelf && v.quarantine.has(e):
		return StatusUnknown

	// Released from quarantine just after an isolation: the member has had no chance to answer yet.
	case v.partition.IsUnconfirmed(e.Key()) && v.view.status(e.ID()) == StatusUnknown:
		return StatusUnknown

	// Isolated: this node reaches no other member, or not yet this one, so its users cannot either.
	case !isSelf && v.partition.ShowsAsDead(e.Key()) && recorded != StatusRemoved:
		return StatusDead

	// Death pending: the member keeps its last status while it may refute. A member that calls
	// itself dead already knows of the verdict, so there is nothing to wait for.
	case isDeathPending && mayRefuteVerdict(e) && v.view.status(e.ID()).Live():
		return v.view.status(e.ID())

	// Just returned from the dead, and a new verdict is pending before users have seen the return: show the return.
	case recorded == StatusDead && e.OwnStatus().Live() && isPendingAfterReturn:
		return e.OwnStatus()

	// Left: one update has the announcement and the removal. Users see the announcement first.
	case recorded == StatusRemoved && e.OwnStatus() == StatusLeaving && v.hasYetToShowLeaving(e):
		return StatusLeaving

	// Dead or removed: the verdict is certain, or the member delays its return.
	case !recorded.Live():
		return recorded

	// Leaving: the member will not return, so the rules below, which steady its status, do not matter.
	case recorded == StatusLeaving:
		return recorded

	// Unreachable: the member's port is closed, so users need not wait for enough accusers.
	case v.isUnreachable(e):
		return StatusSuspect

	// Flapping: the member has refuted, and may be accused again.
	case timers.flapDampedUntil != 0:
		return StatusSuspect

	// Newly accused, by too few members: most of these accusations are refuted soon.
	case recorded == StatusSuspect && v.now < timers.suspicionHiddenUntil && !v.hasEnoughAccusers(e):
		return e.OwnStatus()
	}
	return recorded
}

// mayRefuteVerdict reports whether the table has a verdict against a member that does not call itself dead.
func mayRefuteVerdict(e *records.Entry) bool { return !e.Live() && e.OwnStatus() != StatusDead }

// hasYetToShowLeaving reports whether this node still runs, and shows a member as live but not yet as leaving.
func (v *viewPublisher) hasYetToShowLeaving(e *records.Entry) bool {
	shown := v.view.status(e.ID())
	return v.stage != stageStopped && shown.Live() && shown != StatusLeaving
}

// differs reports whether the live members in the view differ from the live members in the table. Causes are a quarantine,
// an isolation, a pending death, and unpublished changes, including changes of health. It is also true while other members
// cannot reach this node: its own users then see it as dead before all other nodes do.
func (v *viewPublisher) differs() bool { return v.differsWith(0) }

// differsWith is differs for the view with further members, which add a value to its hash.
func (v *viewPublisher) differsWith(hash uint64) bool {
	return v.view.Hash+hash != v.table.ViewHash() || v.backlog.hasHealth || v.selfState == selfUnreachable
}

// quarantinesChanged schedules the publication of the quarantines, by which an operator excludes members. hasOtherTargets
// is true if the excluded set has changed, so that any member may appear or disappear.
func (v *viewPublisher) quarantinesChanged(hasOtherTargets bool) {
	v.hasNewQuarantines = true
	v.topology.hasNewQuarantines = true
	if hasOtherTargets {
		if v.agreement.tally.hasIgnoredQuarantine { // a member that was excused may have to be asked now
			v.agreement.tally.restart()
		}
		v.markForNextView(v.table.Gone()...)
		v.markForNextView(v.table.Peers()...)
	}
}

// publish updates the view and emits the events that are due. It returns the time of
// the next call. wall is the time of the views and events.
//
// A change after a quiet gossip interval is published at once, and further changes
// together at the end of the interval. Users therefore never see a verdict that was
// refuted in between, and a hundred changes are one update. The end of the joining is
// published at once, because the application waits for it, unless others that started with it are about to be Up.
func (v *viewPublisher) publish(wall time.Time) Instant {
	if v.quarantine.step(v.now) {
		v.quarantinesChanged(true)
	}
	next := v.quarantine.nextEnd
	before := v.view
	isUpToDate := !v.backlog.hasChange
	if v.hasNewQuarantines { // at once, because the operator checks the result
		view := *v.view
		view.Quarantines = v.quarantine.list(v.now, wall)
		v.view = &view
		v.hasNewQuarantines = false
	}
	if v.backlog.hasChange {
		dueAt := v.refreshAt
		if v.backlog.hasLoss {
			dueAt = v.lossRefreshAt
		}
		if v.isJoined && !v.hasShownJoin {
			if v.now >= dueAt || v.peers.countJoining() == 0 {
				v.hasShownJoin = true
				dueAt = v.now
			}
		}
		if until, ok := v.partition.AwaitsAnswers(v.now); ok && v.partition.HasNewProcesses() {
			// This isolated node is probing its old members. Until that ends, a view would show the new processes as dead too.
			dueAt = until
		}
		cannotWait := v.backlog.isUrgent || v.stage == stageStopped
		if v.now >= dueAt || cannotWait || v.hasUnshownOwnDeath() {
			v.refresh(wall)
			dueAt = v.refreshAt
			isUpToDate = true
		}
		if v.backlog.hasChange {
			next = min(next, dueAt)
		}
	}
	next = min(next, v.assessor.step(isUpToDate))
	v.showFreshness(before)
	if v.topology.lacks(v.view) || v.topology.hasNewQuarantines {
		next = min(next, v.publishTopology())
	}
	v.publishConverged(wall)
	return next
}

// showFreshness puts the assessor's result into the view and, if the view is stale, the members for View.LastGood. before
// is the view that users have seen last. The version rises only once if both members and freshness have changed.
func (v *viewPublisher) showFreshness(before *View) {
	f := v.assessor.freshness()
	isAlreadyMarked := v.view == before || f == FreshnessCurrent // a refreshed view starts out as current
	if f == before.Freshness && isAlreadyMarked {
		return
	}
	next := *v.view
	next.Freshness = f
	next.lastGood = nil
	if f != before.Freshness {
		next.Version = before.Version + 1
	}
	if f == FreshnessStale {
		next.keep(v.assessor.lastGoodMembers())
	}
	v.view = &next
}

// hasUnshownOwnDeath reports whether this node has declared itself dead in its own record (own_selfstate.go), while its users
// still see it as live. They must learn of that at once, because other members take over their work as soon as they have
// the record.
func (v *viewPublisher) hasUnshownOwnDeath() bool {
	self := v.table.Self()
	callsItselfDead := self != nil && self.OwnStatus() == StatusDead
	return callsItselfDead && v.view.status(v.cfg.ID).Live() && !v.status(self).Live()
}

// setAwaitingConvergence notes whether the program that drives the coordinator waits for the next Converged event, so that the wait can be
// measured.
func (v *viewPublisher) setAwaitingConvergence(on bool) {
	v.convergedExceptQuarantines = nil
	v.convergenceAwaitedSince = min(v.convergenceAwaitedSince, v.now)
	if !on {
		v.convergenceAwaitedSince = Never
	}
}

// publishConverged emits Converged when all peers agree and users have seen every change.
func (v *viewPublisher) publishConverged(wall time.Time) {
	v.excuseHidden()
	epoch, allAgree := v.agreement.allAgree()
	if !allAgree || v.convergedEpoch == epoch {
		return
	}
	if !v.isJoined || v.stage == stageStopped {
		return
	}
	tally := &v.agreement.tally
	isTolerated := tally.ignoresQuarantines && v.differsOnlyByQuarantines()
	isShown := !v.differs() || isTolerated
	if v.backlog.hasChange || !isShown || !v.topology.hasEmittedAll() {
		return
	}
	v.convergedEpoch = epoch
	result := v.endWait(v.view, wall)
	if tally.hasIgnoredQuarantine {
		v.convergedExceptQuarantines = new(result)
	} else {
		v.emit(result)
	}
}

// endWait ends the wait, because all members have seen a view, and returns its result.
func (v *viewPublisher) endWait(view *View, wall time.Time) Converged {
	if v.convergenceAwaitedSince != Never {
		v.stats.ConvergenceWaits.add(v.now.Sub(v.convergenceAwaitedSince))
		v.convergenceAwaitedSince = Never
	}
	return Converged{Version: view.Version, Hash: view.Hash, Members: view.Len(), At: wall}
}

// shownTableVersion returns a version of the table of which users have seen every change. It does not rise
// while the view hides a live member, or a death.
func (v *viewPublisher) shownTableVersion() uint64 {
	if !v.backlog.hasChange && !v.differs() {
		v.shownVersion = v.table.Version()
	}
	return v.shownVersion
}

// start publishes the first view of a node that starts with all members.
func (v *viewPublisher) start(view *View, members []Member) {
	v.view = view
	v.tableVersion = v.table.Version()
	v.topology.view = view
	v.topology.isStarted = true
	v.emit(TopologyUpdated{View: view, Full: true, Changed: members, Joined: members})
}

// refresh computes the next view from the changes of the table, and emits the events of
// its members. A refresh without an event, such as for another accuser of a suspect,
// does not delay the loss of a member.
func (v *viewPublisher) refresh(wall time.Time) {
	eventCount := len(v.events.list)
	lastVersion := v.tableVersion
	changed := v.changedMembers()
	if len(changed) > 0 {
		hash := v.view.Hash
		for _, m := range changed {
			hash += v.publishMember(m, wall)
		}
		next := v.view.with(changed)
		next.Version = v.view.Version + 1
		next.Hash = hash
		next.Self = v.cfg.ID
		next.ObservedAt = wall
		next.Quarantines = v.view.Quarantines
		v.view = next
		v.updatePartitionSide()
		if v.majority.step(v.now.Add(-recentPeriods*v.cfg.ProbeInterval), next.Len()) && !v.showsOwnLeave() {
			v.emit(v.majority.event(next.Len()))
		}
	}
	if len(changed) == 0 && v.hasNewLastGoodSelf() {
		v.view = new(*v.view) // a new pointer makes showFreshness rebuild View.LastGood
	}
	v.backlog = backlog{}
	// A member that is shown as leaving may already be removed in the table, so the next refresh looks at it again.
	// Users have not seen such a removal, so shownVersion may then advance only to the version of the previous refresh.
	shown := v.tableVersion
	liveHash := v.view.Hash
	for _, m := range changed {
		if e := v.table.LookupID(m.ID()); m.status == StatusLeaving {
			v.markForNextView(e)
			if !e.Live() {
				shown = lastVersion
				liveHash = liveHash - v.table.ViewHashOf(m.Profile)
			}
		}
	}
	if liveHash == v.table.ViewHash() && v.selfState != selfUnreachable {
		v.shownVersion = max(v.shownVersion, shown)
	}
	v.quarantinedMembers = v.findHidden()
	if liveHash+v.quarantinedMembers.hash == v.table.ViewHash() && v.selfState != selfUnreachable {
		v.shownVersionExceptQuarantines = max(v.shownVersionExceptQuarantines, shown)
	}
	v.changed = emptied(changed)
	v.refreshAt = v.now.Add(v.cfg.GossipInterval)
	if len(v.events.list) > eventCount {
		v.lossRefreshAt = v.refreshAt
	}
}

// hasNewLastGoodSelf reports whether this node has changed in a way that only View.LastGood shows. A stale view may show
// the node as dead, and so without health, while LastGood shows it as live with its present health.
func (v *viewPublisher) hasNewLastGoodSelf() bool {
	if v.view.Freshness != FreshnessStale {
		return false
	}
	self, ok := v.assessor.selfAsLive()
	shown, _ := v.view.LastGood().find(v.cfg.ID)
	return ok && !self.Equal(shown)
}

// changedMembers returns the members that differ from the view, sorted by ID.
func (v *viewPublisher) changedMembers() []viewMember {
	t, changed := v.table, v.changed
	for e := range t.ChangedSince(v.tableVersion) {
		status := v.status(e)
		m := newViewMember(t, e, status).returningIf(status == StatusDead && v.isReturning(e)).reapedIf(v.reaper.isReaped(e))
		changed = append(changed, m.unreachableIf(status == StatusSuspect && v.isUnreachable(e)))
	}
	if forgets := t.ForgottenCount(); forgets != v.tableForgets {
		v.tableForgets = forgets
		changed = forgottenIn(t, v.view, changed)
	}
	v.tableVersion = t.Version()
	changed = slices.DeleteFunc(changed, v.showsExactly)
	slices.SortFunc(changed, func(a, b viewMember) int { return strings.Compare(a.ID(), b.ID()) })
	return changed
}

// isReturning reports whether a member has refuted its death, but still calls itself dead to delay its return. A node that
// is cut off from the member cannot tell.
func (v *viewPublisher) isReturning(e *records.Entry) bool {
	return e.Live() && e.OwnStatus() == StatusDead && !v.partition.ShowsAsDead(e.Key())
}

// showsExactly reports whether the view already contains the member exactly as given. It also compares the encoded part of
// the record that the member writes (Owner), because fields of newer releases, which Equal cannot see, change the view's
// hash.
func (v *viewPublisher) showsExactly(m viewMember) bool {
	last, ok := v.view.find(m.ID())
	if !ok {
		return m.status == StatusUnknown
	}
	return last.Equal(m) && (last.Profile == m.Profile || bytes.Equal(last.Owner(), m.Owner()))
}

// publishMember emits the events of a member that differs from the view. It returns the
// difference that the member makes to the hash of the view.
func (v *viewPublisher) publishMember(changed viewMember, wall time.Time) (hash uint64) {
	var last Member
	if known, ok := v.view.find(changed.ID()); ok {
		last = known.member()
		v.assessor.outage.noteChange(known, changed)
		if last.Status.Live() {
			hash -= v.table.ViewHashOf(known.Profile)
		}
	}
	m := changed.member()
	if m.Status.Live() {
		hash += v.table.ViewHashOf(changed.Profile)
	}
	v.topology.changed[m.ID] = true
	if last.Status.Live() && m.ID != v.cfg.ID {
		for _, endpoint := range last.Endpoints {
			if !m.Status.Live() || !slices.Contains(m.Endpoints, endpoint) {
				v.forgotten.add(endpoint.Address)
			}
		}
	}
	declaredAt := v.now
	if e := v.table.LookupID(m.ID); e != nil && !e.Live() {
		declaredAt = e.VerdictChangedAt()
	}
	v.majority.statusChanged(m.ID, last.Status, m.Status, v.now, declaredAt)
	if last.Status != m.Status {
		v.emit(MemberStatusChanged{Member: m, From: last.Status, At: wall})
	}
	if last.Health != m.Health && m.Status.Live() {
		v.emit(MemberHealthChanged{Member: m, From: last.Health, At: wall})
	}
	return hash
}

// showsOwnLeave reports whether this node has left its own view. The view then has one live member fewer, which is no sign of a partition.
func (v *viewPublisher) showsOwnLeave() bool {
	isEnding := v.stage == stageLeaving || v.stage == stageStopped
	return isEnding && !v.view.status(v.cfg.ID).Live()
}

// forgottenIn appends, as hidden, the members of a view that the table has forgotten.
func forgottenIn(t *records.Table, v *View, dst []viewMember) []viewMember {
	for _, members := range [2]*memberList{&v.live, &v.gone} {
		for m := range members.All() {
			if t.LookupID(m.ID()) == nil {
				dst = append(dst, viewMember{m.Profile, newViewStatus(StatusUnknown, HealthUnreported, nil, "")})
			}
		}
	}
	return dst
}

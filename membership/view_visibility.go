package membership

import (
	"bytes"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// visibility decides under which status users see each member, and publishes views and
// events. It reads the table and the watches. It sends nothing, but the coordinator puts two of its results
// into envelopes: whether the view differs from the table, and for how long the receiver has been shown as dead.
type visibility struct {
	base
	agreement *agreement
	assessor  *assessor
	reaper    reaper

	majority majority
	topology topologyFeed

	// The view contains the table up to tableVersion and tableForgets.
	tableVersion, tableForgets uint64
	// shownVersion is a version of the table of which users have seen every change.
	shownVersion uint64
	// changed is reused by changedMembers.
	changed []viewMember
	// refreshAt is the earliest time of the next refresh, or lossAt if a member was lost.
	refreshAt, lossAt Instant
	// convergedEpoch identifies the table of the last Converged event. awaitedSince is the time of the first
	// call that waits for the next one, or Never.
	convergedEpoch uint32
	awaitedSince   Instant
	// hasShownJoin: the view was refreshed after the node had joined.
	hasShownJoin bool
	// hasNewQuarantines: the view does not list the current quarantines.
	hasNewQuarantines bool

	// forgotten has the addresses that live members no longer have.
	forgotten mailbox[netip.AddrPort]
}

// status returns the status under which users see a member. StatusUnknown hides it. The
// rules are in order of precedence: the first rule that applies decides.
func (v *visibility) status(e *records.Entry) Status {
	recorded, isSelf := e.Status(), e.Key() == v.key
	w := v.tracked(e.Key())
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

	// Death pending: the member keeps its last status while it may refute. One that publishes that it is
	// out knows of its death.
	case !e.Live() && e.OwnStatus() != StatusDead && w.pendingUntil != 0 && v.view.status(e.ID()).Live():
		return v.view.status(e.ID())

	// Back, and a death is pending before users have seen that.
	case recorded == StatusDead && e.OwnStatus().Live() && w.pendingUntil != 0 && w.backUntil != 0:
		return e.OwnStatus()

	// Left: one update has the announcement and the removal. Users see the announcement first.
	case recorded == StatusRemoved && e.OwnStatus() == StatusLeaving && v.stage != stageStopped &&
		v.view.status(e.ID()).Live() && v.view.status(e.ID()) != StatusLeaving:
		return StatusLeaving

	// Dead or removed: the verdict is certain, or the member delays its return.
	case !recorded.Live():
		return recorded

	// Leaving: the member will not return, so flap suppression does not matter.
	case recorded == StatusLeaving:
		return recorded

	// Unreachable: there is proof, so users need not wait for a quorum.
	case v.isUnreachable(e):
		return StatusSuspect

	// Flapping: the member has refuted, and may be accused again.
	case w.suspectUntil != 0:
		return StatusSuspect

	// Newly accused, without a quorum: most of these accusations are refuted soon.
	case recorded == StatusSuspect && v.now < w.hiddenUntil && !v.hasQuorum(e):
		return e.OwnStatus()
	}
	return recorded
}

// differs reports whether users see other live members than the table has. Causes are a
// quarantine, an isolation, a pending death, and changes that are not published yet, also those of
// health. The users of an unreachable node see it as dead, and not all others do yet.
func (v *visibility) differs() bool {
	return v.view.Hash != v.table.ViewHash() || v.backlog.hasHealth || v.selfState == selfUnreachable
}

// quarantinesChanged publishes the quarantines in force. With other targets than before,
// members may appear or disappear.
func (v *visibility) quarantinesChanged(hasOtherTargets bool) {
	v.hasNewQuarantines, v.topology.hasNewQuarantines = true, true
	if hasOtherTargets {
		v.recompute(v.table.Gone()...)
		v.recompute(v.table.Peers()...)
	}
}

// publish updates the view and emits the events that are due. It returns the time of
// the next call. wall is the time of the views and events.
//
// A change after a quiet gossip interval is published at once, and further changes
// together at the end of the interval. Users therefore never see a verdict that was
// refuted in between, and a hundred changes are one update. The end of the joining is
// published at once, because the application waits for it, unless others that started with it are about to be Up.
func (v *visibility) publish(wall time.Time) Instant {
	if v.quarantine.step(v.now) {
		v.quarantinesChanged(true)
	}
	next, before, isUpToDate := v.quarantine.nextEnd, v.view, !v.backlog.hasChange
	if v.hasNewQuarantines { // at once, because the operator checks the result
		view := *v.view
		view.Quarantines = v.quarantine.list(v.now, wall)
		v.view, v.hasNewQuarantines = &view, false
	}
	if v.backlog.hasChange {
		dueAt := v.refreshAt
		if v.backlog.hasLoss {
			dueAt = v.lossAt
		}
		if v.isJoined && !v.hasShownJoin && (v.now >= dueAt || v.peers.countJoining() == 0) {
			v.hasShownJoin, dueAt = true, v.now
		}
		if until, ok := v.partition.AwaitsAnswers(v.now); ok && v.partition.HasNewProcesses() { // they would be shown as dead
			dueAt = until
		}
		if v.now >= dueAt || v.backlog.isUrgent || v.stage == stageStopped || v.hasSteppedOut() {
			v.refresh(wall)
			dueAt, isUpToDate = v.refreshAt, true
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

// showFreshness adds the result of the assessor to the view. before is the view that users have seen last.
func (v *visibility) showFreshness(before *View) {
	f := v.assessor.freshness()
	if f == before.Freshness && (v.view == before || f == FreshnessCurrent) {
		return
	}
	next := *v.view
	next.Freshness, next.lastGood = f, nil
	if f != before.Freshness {
		next.Version = before.Version + 1
	}
	if f == FreshnessStale {
		next.keep(v.assessor.lastGoodMembers())
	}
	v.view = &next
}

// hasSteppedOut reports whether this node publishes that it is out, and its users still see it as live. They
// must see that first, because other members take over their work as soon as they have the record.
func (v *visibility) hasSteppedOut() bool {
	self := v.table.Self()
	return self != nil && self.OwnStatus() == StatusDead && v.view.status(v.cfg.ID).Live() && !v.status(self).Live()
}

// await notes whether the driver waits for the next Converged event.
func (v *visibility) await(on bool) {
	v.awaitedSince = min(v.awaitedSince, v.now)
	if !on {
		v.awaitedSince = Never
	}
}

// publishConverged emits Converged when all peers agree and users have seen every change.
func (v *visibility) publishConverged(wall time.Time) {
	epoch, allAgree := v.agreement.allAgree()
	if !allAgree || v.convergedEpoch == epoch ||
		!v.isJoined || v.stage == stageStopped || v.backlog.hasChange || v.differs() || !v.topology.isCurrent() {
		return
	}
	v.convergedEpoch = epoch
	v.emitConverged(v.view, wall)
}

// emitConverged reports that all members have seen a view, and ends the wait.
func (v *visibility) emitConverged(view *View, wall time.Time) {
	if v.awaitedSince != Never {
		v.stats.ConvergenceWaits.add(v.now.Sub(v.awaitedSince))
		v.awaitedSince = Never
	}
	v.emit(Converged{Version: view.Version, Hash: view.Hash, Members: view.Len(), At: wall})
}

// shownChanges returns a version of the table of which users have seen every change. It does not rise
// while the view hides a live member, or a death.
func (v *visibility) shownChanges() uint64 {
	if !v.backlog.hasChange && !v.differs() {
		v.shownVersion = v.table.Version()
	}
	return v.shownVersion
}

// publishTopology emits the topology event if it is due. It returns the time of the next
// call.
func (v *visibility) publishTopology() Instant {
	// Without a longer interval of its own, the event comes with the view.
	isWithView := v.topology.lacks(v.view) && v.cfg.TopologyInterval <= v.cfg.GossipInterval
	if v.now < v.topology.nextAt && !isWithView && v.stage != stageStopped {
		return v.topology.nextAt
	}
	v.topology.nextAt = v.now.Add(v.cfg.TopologyInterval)
	update := v.topology.update(v.view, v.quarantine.names(v.table))
	if update.Full && len(update.Changed)+len(update.Quarantined) == 0 {
		v.topology.isStarted = false // the first event has members
	} else {
		v.emit(update)
	}
	return Never
}

// start publishes the first view of a node that starts with all members.
func (v *visibility) start(view *View, members []Member) {
	v.view, v.tableVersion = view, v.table.Version()
	v.topology.view, v.topology.isStarted = view, true
	v.emit(TopologyUpdated{View: view, Full: true, Changed: members, Joined: members})
}

// refresh computes the next view from the changes of the table, and emits the events of
// its members. A refresh without an event, such as for another accuser of a suspect,
// does not delay the loss of a member.
func (v *visibility) refresh(wall time.Time) {
	eventCount, lastVersion := len(v.events.list), v.tableVersion
	changed := v.changedMembers()
	if len(changed) > 0 {
		hash := v.view.Hash
		for _, m := range changed {
			hash += v.publishMember(m, wall)
		}
		next := v.view.with(changed)
		next.Version, next.Hash = v.view.Version+1, hash
		next.Self, next.ObservedAt, next.Quarantines = v.cfg.ID, wall, v.view.Quarantines
		v.view = next
		v.reviewSide()
		if v.majority.step(v.now.Add(-recentPeriods*v.cfg.ProbeInterval), next.Len()) {
			v.emit(v.majority.event(next.Len()))
		}
	}
	if len(changed) == 0 && v.hasNewLastGoodSelf() {
		v.view = new(*v.view) // for showFreshness
	}
	v.backlog = backlog{}
	shown, liveHash := v.tableVersion, v.view.Hash
	for _, m := range changed {
		if e := v.table.LookupID(m.ID()); m.status == StatusLeaving { // it may have left already
			v.recompute(e)
			if !e.Live() {
				shown, liveHash = lastVersion, liveHash-v.table.ViewHashOf(m.Profile)
			}
		}
	}
	if liveHash == v.table.ViewHash() && v.selfState != selfUnreachable {
		v.shownVersion = max(v.shownVersion, shown)
	}
	v.changed = emptied(changed)
	v.refreshAt = v.now.Add(v.cfg.GossipInterval)
	if len(v.events.list) > eventCount {
		v.lossAt = v.refreshAt
	}
}

// hasNewLastGoodSelf reports a change of this node that only View.LastGood shows: a dead member has no health.
func (v *visibility) hasNewLastGoodSelf() bool {
	if v.view.Freshness != FreshnessStale {
		return false
	}
	self, ok := v.assessor.selfAsLive()
	shown, _ := v.view.LastGood().find(v.cfg.ID)
	return ok && !self.Equal(shown)
}

// changedMembers returns the members that differ from the view, sorted by ID.
func (v *visibility) changedMembers() []viewMember {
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
	changed = slices.DeleteFunc(changed, v.isCurrent)
	slices.SortFunc(changed, func(a, b viewMember) int { return strings.Compare(a.ID(), b.ID()) })
	return changed
}

// isReturning reports whether a member has refuted its death, and delays its return. An isolated node cannot tell.
func (v *visibility) isReturning(e *records.Entry) bool {
	return e.Live() && e.OwnStatus() == StatusDead && !v.partition.ShowsAsDead(e.Key())
}

// isCurrent reports whether the view contains the member as it is. Owner parts that
// differ only in fields of newer versions have different hashes.
func (v *visibility) isCurrent(m viewMember) bool {
	last, ok := v.view.find(m.ID())
	if !ok {
		return m.status == StatusUnknown
	}
	return last.Equal(m) && (last.Profile == m.Profile || bytes.Equal(last.Owner(), m.Owner()))
}

// publishMember emits the events of a member that differs from the view. It returns the
// difference that the member makes to the hash of the view.
func (v *visibility) publishMember(changed viewMember, wall time.Time) (hash uint64) {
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

// topologyFeed combines the changes of several views into one TopologyUpdated.
type topologyFeed struct {
	// view is the view of the last event, and changed has the members that may differ from
	// it. isStarted: there was an event.
	view      *View
	changed   map[string]bool
	isStarted bool
	// hasNewQuarantines: the last event does not list the current quarantines.
	hasNewQuarantines bool
	// nextAt is the earliest time of the next event.
	nextAt Instant
}

// isCurrent reports whether no member differs from the last event.
func (f *topologyFeed) isCurrent() bool { return len(f.changed) == 0 }

// lacks reports whether the members or the freshness of a view differ from the last event.
func (f *topologyFeed) lacks(view *View) bool {
	return !f.isCurrent() || f.view.Freshness != view.Freshness
}

// hasShown reports whether the events have all changes up to a view.
func (f *topologyFeed) hasShown(view *View) bool {
	return f.isCurrent() || f.view.Version >= view.Version
}

// update returns the event for the changes from the last event to a view.
func (f *topologyFeed) update(view *View, quarantined []string) TopologyUpdated {
	update := TopologyUpdated{View: view, Full: !f.isStarted, Quarantined: quarantined}
	for _, id := range slices.Sorted(maps.Keys(f.changed)) {
		now, _ := view.Get(id)
		last, _ := f.view.Get(id)
		if now.Equal(last) {
			continue
		}
		now.ID = id
		update.Changed = append(update.Changed, now)
		switch {
		case now.Status.Live() && !last.Status.Live():
			update.Joined = append(update.Joined, now)
		case now.Status.Live() && now.Generation != last.Generation:
			update.Restarted = append(update.Restarted, now)
		case now.Status == StatusDead && last.Status != StatusDead:
			update.Dead = append(update.Dead, now)
		case now.Status == StatusRemoved && last.Status != StatusRemoved, now.Status == StatusUnknown && last.Status.Live():
			update.Left = append(update.Left, now)
		}
	}
	f.view, f.isStarted, f.hasNewQuarantines = view, true, false
	f.changed = make(map[string]bool) // a large one must not stay
	return update
}

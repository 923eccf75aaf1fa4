package shardedtest

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/placementtest"
)

// referee watches all members at every instant, and decides when the guarantees allow a shard to lose writes. It records
// these intervals in the history as excuses, by the rules in doc.go. It goes by views, owners and the injected faults, and
// never trusts what the service says about its replicas: a report of missing data is necessary for an excuse, but not
// sufficient.
//
// A member has contact while it reaches a majority. The cluster is calm while the members with contact have the same
// settled placement table, and no fault concerns them. A shard is exposed once all its replicas may have failed, and
// restored once it has been served during a long enough calm.
type referee struct {
	*run
	// leaseholders checks that no shard has two leaseholders.
	holders   placementtest.OneHolder
	accounts  []*account
	isCalm    bool
	calmSince time.Duration
	// calmEpoch is the hash of the placement table in this calm.
	calmEpoch uint64
	// hasProbed is true once probe has been started in this calm.
	hasProbed bool
	lookedAt  time.Duration
	// isDivided is true if processes have started a second cluster beside the running one, and the two have not merged.
	isDivided  bool
	hadFailure bool
	// isStoreLost is true if any Store has gone for good. Even an empty one counts, because a member without contact cannot
	// know what was in it.
	isStoreLost bool
}

// outlook is what a process knew at the referee's last look.
type outlook struct {
	// view is its member list.
	view *hearsay.View
	// table has the owners that it had computed.
	table *placement.Table
	// hasContact is true if it was awake and reached a majority.
	hasContact bool
	// hadContact is true if it had ever done so.
	hadContact bool
}

// account has the failures of a shard since its replicas were last restored.
type account struct {
	shard int
	// keys has the keys of the load that are in the shard.
	keys []string
	// margin is the number of replicas that certainly have the data.
	margin int
	// exposedAt is when margin reached 0.
	exposedAt time.Duration
	// owners has the members that were an owner in the table of any member with contact.
	owners []*host
	// missing has the members whose replicas no longer count, because they have failed or refused a key.
	missing []*host
	// hasFailure is true if an owner has failed. Refused keys alone excuse nothing.
	hasFailure bool
	// stopped has the owners that have stopped together with all others, and kept their data on disk.
	stopped []*Member
	// isRestored is true if nothing has happened since restoredAt.
	isRestored bool
	restoredAt time.Duration
	// servedAt is the beginning of the latest confirmed operation.
	servedAt time.Duration
	// absent has the members that kept their data when a leaseholder began without it. Their return can change keys.
	absent []*Member
	// isExcused is true during an excuse that lasts until the shard is restored.
	isExcused bool
	excusedAt time.Duration
}

func newReferee(r *run) *referee {
	w := &referee{run: r}
	for shard := range r.shards {
		w.accounts = append(w.accounts, &account{shard: shard, margin: r.Copies})
	}
	for _, key := range r.Keys {
		a := w.accounts[r.shardOf(key)]
		a.keys = append(a.keys, key)
	}
	return w
}

// look runs after every event of the simulation. It returns an error if a shard has two leaseholders, or its fencing token
// falls.
func (w *referee) look() error {
	hasChanged := false
	for _, h := range w.hosts {
		m := h.member
		if m.hasEnded {
			continue
		}
		if !m.Node.Running() {
			w.noteEnd(m, false)
			continue
		}
		if w.updateOutlook(m) {
			hasChanged = true
		}
	}
	if hasChanged {
		w.review()
	}
	if hasChanged || w.now() >= w.lookedAt+stepTime {
		w.lookForCalm()
	}
	if w.isDivided {
		return nil
	}
	return w.holders.Check()
}

// updateOutlook reports whether the outlook of the process has changed.
func (w *referee) updateOutlook(m *Member) bool {
	before := m.seen
	hasContact := !m.Node.Paused() && m.Node.Contact().Majority
	m.generation = m.Node.Generation()
	if hasContact && !before.hadContact {
		m.contactAt = w.now()
		w.checkStart(m)
	}
	m.seen = outlook{m.Node.View(), m.table(), hasContact, hasContact || before.hadContact}
	if m.seen.table != before.table {
		w.faults.noteTable()
	}
	return m.seen != before
}

// checkStart notices a second cluster: at its first contact, a process knows none of the running processes that had contact
// before.
func (w *referee) checkStart(m *Member) {
	elders := w.members(func(other *Member) bool { return other.seen.hadContact })
	if len(elders) == 0 || slices.ContainsFunc(elders, func(elder *Member) bool {
		known, ok := m.Node.View().Get(elder.Node.ID())
		return ok && known.Generation == elder.generation
	}) {
		return
	}
	w.note("%v has started without reaching a running member: all is excused", m.Node)
	w.isDivided = true
	for _, a := range w.accounts {
		w.beginExcuse(a, w.now())
	}
}

// review updates the accounts from what the members with contact know. The opinions of others have no consequences.
func (w *referee) review() {
	for _, m := range w.members(func(m *Member) bool { return m.seen.hasContact }) {
		for _, a := range w.accounts {
			for _, id := range m.seen.table.OwnersOf(a.shard) {
				a.owners = with(a.owners, w.hosts[w.cluster.Node(id).Index()])
			}
		}
		for gone := range m.seen.view.Dead() {
			other := w.hosts[w.cluster.Node(gone.ID).Index()].member
			if !other.hasEnded && gone.Generation == other.generation {
				w.noteFailure(other, "is dead for "+m.Node.ID())
			}
		}
		for _, a := range w.accounts {
			if owners := m.seen.table.OwnersOf(a.shard); len(owners) > 0 && owners[0] == m.Node.ID() {
				w.reviewFirstOwner(a, m, owners)
			}
		}
	}
}

// reviewFirstOwner updates an account from the outlook of m, which takes itself for the shard's next or present leaseholder.
func (w *referee) reviewFirstOwner(a *account, m *Member, owners []string) {
	if len(owners) < w.Copies && len(owners) <= a.margin { // new writes get only as many replicas as there are owners
		a.margin = len(owners)
		a.missing = slices.DeleteFunc(a.missing, func(h *host) bool {
			if !slices.Contains(owners, h.member.Node.ID()) {
				return false
			}
			known, _ := m.seen.view.Get(h.member.Node.ID())
			hasReturned := !h.member.hasEnded && known.Generation == h.member.generation
			if !hasReturned { // the first owner has not noticed its crash yet
				w.lower(a, a.margin-1)
			}
			return hasReturned
		})
	}
	if a.isExcused {
		return
	}
	for _, absent := range a.absent {
		now := absent.host.member
		known, _ := m.seen.view.Get(now.Node.ID())
		hasItsData := now == absent || absent.isDurable
		if known.Status.Live() && !now.hasEnded && hasItsData {
			w.noteFor(a.shard, "%v returns with its data: excused", now.Node)
			w.beginExcuse(a, w.now())
			return
		}
	}
	if a.isExposed() && w.isForgotten(a) {
		w.noteFor(a.shard, "all members have restarted: excused")
		w.beginExcuse(a, a.exposedAt)
	}
}

// learningTime is the time after its first contact in which a process learns what the others have.
const learningTime = 3 * time.Second

// isForgotten reports whether no running member can know that a shard had data, and so report its loss. That is so if all
// have restarted since the shard was exposed, and none has a disk from before.
func (w *referee) isForgotten(a *account) bool {
	return len(w.members(func(m *Member) bool {
		isElder := m.seen.hadContact && m.contactAt <= max(a.restoredAt, a.exposedAt-learningTime)
		hasOldDisk := m.isDurable && m.host.addedAt <= a.restoredAt
		remembers := isElder || hasOldDisk
		return remembers && !m.isLeaving
	})) == 0
}

func (w *referee) noteEnd(m *Member, isCrash bool) {
	m.hasEnded = true
	m.seen = outlook{}
	w.isCalm = false
	switch {
	case isCrash:
		w.noteFailure(m, "has crashed")
	case !m.isDrained:
		w.noteFailure(m, "exited without a Drain")
	default:
		w.note("%v has left", m.Node)
	}
	if !m.isDurable || m.host.isRetired {
		w.isStoreLost = true
	}
	w.faults.restart(m)
}

// noteStop notes the beginning of a planned stop. If all running members stop now, none is available for their data.
func (w *referee) noteStop() {
	stopsAlone := len(w.members(func(m *Member) bool { return m.isStopping })) < 2
	canTakeData := func(h *host) bool {
		switch m := h.member; {
		case h.isRetired || m.isStopping:
			return false
		case m.hasEnded:
			return stopsAlone // a single stopping member must wait for a crashed one to return
		default:
			return m.seen.hadContact
		}
	}
	if !slices.ContainsFunc(w.hosts, canTakeData) {
		for _, m := range w.members(anyMember) {
			m.stopsWithAll = m.isStopping
		}
	}
}

// noteDrain notes that Drain has returned nil. If all members stop, the replicas of m end with it, unless it
// returns with its disk.
func (w *referee) noteDrain(m *Member) {
	for _, a := range w.accounts {
		switch {
		case !m.stopsWithAll || !slices.Contains(a.owners, m.host): // it has handed over its replica, or had none
		case m.isDurable && !m.host.isRetired:
			a.stopped = append(a.stopped, m)
		default:
			w.noteFor(a.shard, "the owner %v stops with all others: 0 replicas are certain", m.Node)
			a.hasFailure = true
			w.hadFailure = true
			w.lower(a, 0)
		}
	}
}

// noteFailure counts a member's failure against each shard that it has owned. how describes it for the timeline.
func (w *referee) noteFailure(m *Member, how string) {
	w.hadFailure = true
	for _, a := range w.accounts {
		if slices.Contains(a.owners, m.host) {
			a.hasFailure = true
			w.noteMissing(a, m, how)
		}
	}
}

// noteRefusal notes that the Store of a member has refused a key, which then has one replica less.
func (w *referee) noteRefusal(m *Member, key string) {
	w.noteMissing(w.accounts[w.shardOf(key)], m, "has refused a key")
}

// noteMissing takes a member's replica out of a shard's margin, once.
func (w *referee) noteMissing(a *account, m *Member, how string) {
	if !slices.Contains(a.missing, m.host) {
		a.missing = append(a.missing, m.host)
		w.lower(a, max(a.margin-1, 0))
		w.noteFor(a.shard, "the owner %v %s: %d replicas are certain", m.Node, how, a.margin)
	}
}

// lower reduces the margin of a shard, which ends the calm.
func (w *referee) lower(a *account, margin int) {
	if a.margin > 0 && margin == 0 {
		a.exposedAt = w.now()
	}
	a.margin = margin
	a.isRestored = false
	w.isCalm = false
}

// isExposed reports whether as many members have failed as the shard has replicas.
func (a *account) isExposed() bool { return a.margin == 0 && a.hasFailure }

// noteReport handles sharded.Config.OnMissingData of a member. It excuses the reported shards if they are exposed.
func (w *referee) noteReport(m *Member, shards []int) {
	if w.updateOutlook(m) { // it may have declared a member dead at this instant
		w.review()
	}
	for _, shard := range shards {
		a := w.accounts[shard]
		if !m.Config.WaitForData {
			w.noteLate(a, m)
		}
		if !a.isExposed() || m.Config.WaitForData {
			w.noteFor(shard, "%v reports missing data: not excused", m.Node)
			continue
		}
		w.noteFor(shard, "%v reports missing data: excused", m.Node)
		w.excuse(a, a.exposedAt)
		for _, h := range w.hosts {
			known, _ := m.Node.View().Get(h.member.Node.ID())
			isLeftOut := !known.Status.Live() || slices.Contains(a.missing, h)
			keepsData := !h.member.hasEnded || h.member.isDurable
			if h.member != m && isLeftOut && keepsData {
				a.absent = with(a.absent, h.member)
			}
		}
	}
	w.review()
}

// noteLate counts the owners that have not returned from a stop of all when a leaseholder begins. It waits for them only with
// WaitForData.
func (w *referee) noteLate(a *account, holder *Member) {
	for _, m := range a.stopped {
		if known, _ := holder.Node.View().Get(m.Node.ID()); m.hasEnded && !known.Status.Live() {
			a.hasFailure = true
			w.noteMissing(a, m, "is not back from the stop of all")
		}
	}
}

func (w *referee) noteServed(key string, began time.Duration) {
	a := w.accounts[w.shardOf(key)]
	a.servedAt = max(a.servedAt, began)
}

func (w *referee) beginExcuse(a *account, from time.Duration) {
	if !a.isExcused {
		a.isExcused = true
		a.excusedAt = from
		a.isRestored = false
		w.isCalm = false
	}
}

// excuse excuses the keys of a shard until now.
func (w *referee) excuse(a *account, from time.Duration) {
	for _, key := range a.keys {
		w.history.Excuse(key, from, w.now())
	}
}

func (w *referee) endExcuse(a *account) {
	if a.isExcused {
		a.isExcused = false
		w.excuse(a, a.excusedAt)
	}
}

func (w *referee) endExcuses() {
	for _, a := range w.accounts {
		w.endExcuse(a)
	}
}

// restoreTime is how long a calm must last before the replicas of a served shard count as complete. It covers the work that
// a settled table does not show: a retry, and some round trips.
func (w *referee) restoreTime() time.Duration { return 2*time.Second + 20*w.link.Latency }

// lookForCalm ends the accounts of the shards that have recovered.
func (w *referee) lookForCalm() {
	w.lookedAt = w.now()
	members := w.members(func(m *Member) bool { return m.seen.hasContact })
	if !w.areCalm(members) {
		w.isCalm = false
		return
	}
	if epoch := members[0].seen.table.Epoch(); !w.isCalm || epoch != w.calmEpoch {
		w.isCalm = true
		w.hasProbed = false
		w.calmSince = w.now()
		w.calmEpoch = epoch
		for _, a := range w.accounts {
			a.isRestored = false
		}
	}
	calm := w.now() - w.calmSince
	if !w.hasProbed && calm >= w.restoreTime()/2 {
		w.hasProbed = true
		w.after(0, func() { w.probe(members[0]) })
	}
	if calm < w.restoreTime() {
		return
	}
	if w.isDivided {
		w.unite(members)
	}
	for _, a := range w.accounts {
		wasServed := len(a.keys) == 0 || a.servedAt >= w.calmSince
		if wasServed && !a.isRestored {
			w.restore(a, members)
		}
	}
}

// areCalm reports whether some members own all shards, agree on that, and have no fault among them.
func (w *referee) areCalm(members []*Member) bool {
	if len(members) == 0 {
		return false
	}
	if w.isDivided && len(members) < len(w.members(anyMember)) {
		return false
	}
	table := members[0].seen.table
	for _, m := range members {
		isInTable := slices.ContainsFunc(table.Members(), func(owner placement.Member) bool { return owner.ID == m.Node.ID() })
		if m.isStopping || m.seen.table.Epoch() != table.Epoch() || !isInTable {
			return false
		}
		isCutOff := func(other *Member) bool { return w.faults.cuts[link{m.Node, other.Node}] > 0 }
		if w.now() < max(m.host.storeFault.until, m.host.badLinksUntil) || slices.ContainsFunc(members, isCutOff) {
			return false
		}
	}
	return len(table.Members()) == len(members) && table.Settled()
}

// probe reads a key of each shard that no client has used in this calm.
func (w *referee) probe(m *Member) {
	for _, a := range w.accounts {
		isUnused := len(a.keys) > 0 && a.servedAt < w.calmSince
		if isUnused && !m.hasEnded && !m.isClosed {
			w.load.send(m, Read, draw.One(w.run.rand, a.keys...))
		}
	}
}

// unite notes that two clusters have merged. The check of the leaseholders starts anew, because their fencing tokens are
// unrelated.
func (w *referee) unite(members []*Member) {
	w.isDivided = false
	w.holders = placementtest.OneHolder{}
	for _, m := range members {
		w.holders.Add(m.Node, m.service.Shards())
	}
}

// restore begins a new account for a shard whose replicas are complete.
func (w *referee) restore(a *account, members []*Member) {
	owners := members[0].seen.table.OwnersOf(a.shard)
	w.noteFor(a.shard, "the replicas are restored on %v", owners)
	w.endExcuse(a)
	a.isRestored = true
	a.restoredAt = w.now()
	a.margin = len(owners)
	a.hasFailure = false
	a.owners = nil
	a.missing = nil
	a.stopped = nil
	for _, id := range owners {
		a.owners = append(a.owners, w.hosts[w.cluster.Node(id).Index()])
	}
	a.absent = slices.DeleteFunc(a.absent, func(m *Member) bool { return slices.Contains(members, m.host.member) })
}

// isSettled reports whether the members agree on the owners.
func (w *referee) isSettled() bool { return w.isCalm }

// isRestored reports whether all members have contact, and all shards have their replicas.
func (w *referee) isRestored() bool {
	return w.isCalm && !slices.ContainsFunc(w.accounts, func(a *account) bool { return !a.isRestored }) &&
		!slices.ContainsFunc(w.hosts, func(h *host) bool { return !h.member.hasEnded && !h.member.seen.hasContact })
}

// explains reports whether one of some kinds of findings is a valid reason why keys are not served after all faults have ended.
func (w *referee) explains(kinds []string) bool {
	members := w.members(anyMember)
	if !slices.ContainsFunc(members, func(m *Member) bool { return m.seen.hasContact }) {
		return len(members) < len(w.hosts) && slices.Contains(kinds, "no_majority")
	}
	mayWaitForever := members[0].Config.WaitForData && w.hadFailure && w.isStoreLost
	return mayWaitForever && slices.Contains(kinds, "shard_data_missing")
}

func with[T comparable](set []T, element T) []T {
	if slices.Contains(set, element) {
		return set
	}
	return append(set, element)
}

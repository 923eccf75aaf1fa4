package shardedtest

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/placementtest"
)

// witness watches all members at every instant, and decides which keys the specification excuses, and when. It uses
// views, owners and the faults, and never what the service says about its copies: a report of missing data is necessary for
// an excuse, and not sufficient.
type witness struct {
	*run
	holders  placementtest.OneHolder
	accounts []*account // by shard
	// isCalm: since calmSince, the members with contact have had the same settled table, and no fault has concerned them.
	isCalm, hasProbed bool
	calmSince         time.Duration
	calmEpoch         uint64
	// lookedAt is the time of the last look for calm.
	lookedAt time.Duration
	// isDivided: processes have started a cluster beside a running one, and the two have not become one again.
	isDivided bool
	// hadFailure: a member has failed at some time. isStoreLost: a Store has gone for good. A member that had no contact
	// cannot know what was in it.
	hadFailure, isStoreLost bool
}

// outlook is what a process knew at the last look.
type outlook struct {
	view                   *hearsay.View
	table                  *placement.Table
	hasContact, hadContact bool
}

// account has the failures of a shard since its copies were last restored.
type account struct {
	shard int
	keys  []string
	// margin is the number of further failures that can lose the data. It reached 0 at exposedAt.
	margin    int
	exposedAt time.Duration
	// owners has the members that were an owner in any table. Of these, missing have failed or have refused a key.
	owners, missing []*host
	hasFailure      bool
	// stopped has the owners that have stopped with all others, and kept their data on a disk.
	stopped []*Member
	// isRestored: nothing has happened since restoredAt.
	isRestored bool
	restoredAt time.Duration
	// servedAt is the beginning of the latest confirmed operation.
	servedAt time.Duration
	// absent has the members that kept their data when a holder began without it. Their return can change keys.
	absent []*Member
	// isExcused: an excuse has begun at excusedAt, and ends when the copies are restored.
	isExcused bool
	excusedAt time.Duration
}

func newWitness(r *run) *witness {
	w := &witness{run: r}
	for shard := range r.shards {
		w.accounts = append(w.accounts, &account{shard: shard, margin: r.Copies})
	}
	for _, key := range r.Keys {
		a := w.accounts[r.shardOf(key)]
		a.keys = append(a.keys, key)
	}
	return w
}

// look is the rule for every instant. It returns an error if a shard has two holders, or its token falls.
func (w *witness) look() error {
	hasChanged := false
	for _, h := range w.hosts {
		if m := h.member; !m.hasEnded && !m.Node.Running() {
			w.noteEnd(m, false)
		} else if !m.hasEnded && w.lookAt(m) {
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

// lookAt reports whether the outlook of a process has changed.
func (w *witness) lookAt(m *Member) bool {
	before, hasContact := m.seen, !m.Node.Paused() && m.Node.Contact().Majority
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

// checkStart looks for a separate start: at its first contact, a process knows none of those that had contact before.
func (w *witness) checkStart(m *Member) {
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
func (w *witness) review() {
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

// reviewFirstOwner follows a member that can hold a shard.
func (w *witness) reviewFirstOwner(a *account, m *Member, owners []string) {
	if len(owners) < w.Copies && len(owners) <= a.margin { // too few members are available, and each of these counts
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
		if known, _ := m.seen.view.Get(now.Node.ID()); known.Status.Live() && !now.hasEnded && (now == absent || absent.isDurable) {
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

// isForgotten reports whether all members have restarted since a shard was exposed, and none has a disk from before. A process
// that had no contact yet was no member then.
func (w *witness) isForgotten(a *account) bool {
	return len(w.members(func(m *Member) bool {
		isElder := m.seen.hadContact && m.contactAt <= max(a.restoredAt, a.exposedAt-learningTime)
		return !m.isLeaving && (isElder || m.isDurable && m.host.addedAt <= a.restoredAt)
	})) == 0
}

// noteEnd notes the end of a process.
func (w *witness) noteEnd(m *Member, isCrash bool) {
	m.hasEnded, m.seen, w.isCalm = true, outlook{}, false
	switch {
	case isCrash:
		w.noteFailure(m, "has crashed")
	case !m.isDrained:
		w.noteFailure(m, "exited without a Drain")
	default:
		w.note("%v has left", m.Node)
	}
	w.isStoreLost = w.isStoreLost || !m.isDurable || m.host.isRetired
	w.faults.restart(m)
}

// noteStop notes the beginning of a planned stop. If all running members stop now, none is available for their data.
func (w *witness) noteStop() {
	isAlone := len(w.members(func(m *Member) bool { return m.isStopping })) < 2 // then it must wait for a crashed one
	if !slices.ContainsFunc(w.hosts, func(h *host) bool {
		m := h.member
		return !h.isRetired && !m.isStopping && (m.hasEnded && isAlone || !m.hasEnded && m.seen.hadContact)
	}) {
		for _, m := range w.members(anyMember) {
			m.stopsWithAll = m.isStopping
		}
	}
}

// noteDrain notes that Drain has returned nil. If all members stop, the copies of this one end with it, unless it
// returns with its disk.
func (w *witness) noteDrain(m *Member) {
	for _, a := range w.accounts {
		switch {
		case !m.stopsWithAll || !slices.Contains(a.owners, m.host):
		case m.isDurable && !m.host.isRetired:
			a.stopped = append(a.stopped, m)
		default:
			w.noteFor(a.shard, "the owner %v stops with all others: 0 replicas are certain", m.Node)
			a.hasFailure, w.hadFailure = true, true
			w.lower(a, 0)
		}
	}
}

func (w *witness) noteFailure(m *Member, how string) {
	w.hadFailure = true
	for _, a := range w.accounts {
		if slices.Contains(a.owners, m.host) {
			a.hasFailure = true
			w.noteMissing(a, m, how)
		}
	}
}

// noteRefusal notes that the Store of a member has refused a key, which then has one copy less.
func (w *witness) noteRefusal(m *Member, key string) {
	w.noteMissing(w.accounts[w.shardOf(key)], m, "has refused a key")
}

func (w *witness) noteMissing(a *account, m *Member, how string) {
	if !slices.Contains(a.missing, m.host) {
		a.missing = append(a.missing, m.host)
		w.lower(a, max(a.margin-1, 0))
		w.noteFor(a.shard, "the owner %v %s: %d replicas are certain", m.Node, how, a.margin)
	}
}

func (w *witness) lower(a *account, margin int) {
	if a.margin > 0 && margin == 0 {
		a.exposedAt = w.now()
	}
	a.margin, a.isRestored, w.isCalm = margin, false, false
}

// isExposed reports whether as many members have failed as the shard has copies.
func (a *account) isExposed() bool { return a.margin == 0 && a.hasFailure }

// noteReport notes that a member has begun shards although changes may be missing.
func (w *witness) noteReport(m *Member, shards []int) {
	if w.lookAt(m) { // it can have declared a member dead at this instant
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
			if h.member != m && (!known.Status.Live() || slices.Contains(a.missing, h)) && (!h.member.hasEnded || h.member.isDurable) {
				a.absent = with(a.absent, h.member)
			}
		}
	}
	w.review()
}

// noteLate counts the owners that have not returned from a stop of all when a holder begins. It waits for them only with
// WaitForData.
func (w *witness) noteLate(a *account, holder *Member) {
	for _, m := range a.stopped {
		if known, _ := holder.Node.View().Get(m.Node.ID()); m.hasEnded && !known.Status.Live() {
			a.hasFailure = true
			w.noteMissing(a, m, "is not back from the stop of all")
		}
	}
}

func (w *witness) noteServed(key string, began time.Duration) {
	a := w.accounts[w.shardOf(key)]
	a.servedAt = max(a.servedAt, began)
}

func (w *witness) beginExcuse(a *account, from time.Duration) {
	if !a.isExcused {
		a.isExcused, a.excusedAt, a.isRestored, w.isCalm = true, from, false, false
	}
}

// excuse excuses the keys of a shard until now.
func (w *witness) excuse(a *account, from time.Duration) {
	for _, key := range a.keys {
		w.history.Excuse(key, from, w.now())
	}
}

func (w *witness) endExcuse(a *account) {
	if a.isExcused {
		a.isExcused = false
		w.excuse(a, a.excusedAt)
	}
}

// endExcuses ends the excuses with the run.
func (w *witness) endExcuses() {
	for _, a := range w.accounts {
		w.endExcuse(a)
	}
}

// restoreTime is the calm time after which the copies of a shard that is served must be complete. The table is
// settled before it begins, so it is for the work that the table does not show: a repetition, and some round trips.
func (w *witness) restoreTime() time.Duration { return 2*time.Second + 20*w.link.Latency }

// lookForCalm ends the accounts of the shards that have recovered.
func (w *witness) lookForCalm() {
	w.lookedAt = w.now()
	members := w.members(func(m *Member) bool { return m.seen.hasContact })
	if !w.areCalm(members) {
		w.isCalm = false
		return
	}
	if epoch := members[0].seen.table.Epoch(); !w.isCalm || epoch != w.calmEpoch {
		w.isCalm, w.hasProbed, w.calmSince, w.calmEpoch = true, false, w.now(), epoch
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
		if !a.isRestored && (len(a.keys) == 0 || a.servedAt >= w.calmSince) {
			w.restore(a, members)
		}
	}
}

// areCalm reports whether some members own all shards, agree on that, and have no fault among them.
func (w *witness) areCalm(members []*Member) bool {
	if len(members) == 0 || w.isDivided && len(members) < len(w.members(anyMember)) {
		return false
	}
	table := members[0].seen.table
	for _, m := range members {
		if m.isStopping || m.seen.table.Epoch() != table.Epoch() || w.now() < max(m.host.storeFault.until, m.host.badLinksUntil) ||
			!slices.ContainsFunc(table.Members(), func(owner placement.Member) bool { return owner.ID == m.Node.ID() }) ||
			slices.ContainsFunc(members, func(other *Member) bool { return w.faults.cuts[link{m.Node, other.Node}] > 0 }) {
			return false
		}
	}
	return len(table.Members()) == len(members) && table.Settled()
}

// probe reads a key of each shard that no client has used in this calm.
func (w *witness) probe(m *Member) {
	for _, a := range w.accounts {
		if len(a.keys) > 0 && a.servedAt < w.calmSince && !m.hasEnded && !m.isClosed {
			w.load.send(m, Read, draw.One(w.run.rand, a.keys...))
		}
	}
}

// unite ends a division. The tokens of the two clusters have no order.
func (w *witness) unite(members []*Member) {
	w.isDivided, w.holders = false, placementtest.OneHolder{}
	for _, m := range members {
		w.holders.Add(m.Node, m.service.Shards())
	}
}

// restore begins a new account for a shard whose copies are complete.
func (w *witness) restore(a *account, members []*Member) {
	owners := members[0].seen.table.OwnersOf(a.shard)
	w.noteFor(a.shard, "the replicas are restored on %v", owners)
	w.endExcuse(a)
	a.isRestored, a.restoredAt, a.margin, a.hasFailure, a.owners, a.missing = true, w.now(), len(owners), false, nil, nil
	a.stopped = nil
	for _, id := range owners {
		a.owners = append(a.owners, w.hosts[w.cluster.Node(id).Index()])
	}
	a.absent = slices.DeleteFunc(a.absent, func(m *Member) bool { return slices.Contains(members, m.host.member) })
}

// isSettled reports whether the members agree on the owners.
func (w *witness) isSettled() bool { return w.isCalm }

// isRestored reports whether all members have contact, and all shards have their copies.
func (w *witness) isRestored() bool {
	return w.isCalm && !slices.ContainsFunc(w.accounts, func(a *account) bool { return !a.isRestored }) &&
		!slices.ContainsFunc(w.hosts, func(h *host) bool { return !h.member.hasEnded && !h.member.seen.hasContact })
}

// explains reports whether one of some kinds of findings is a valid reason why keys are not served after all faults have ended.
func (w *witness) explains(kinds []string) bool {
	members := w.members(anyMember)
	if !slices.ContainsFunc(members, func(m *Member) bool { return m.seen.hasContact }) {
		return len(members) < len(w.hosts) && slices.Contains(kinds, "no_majority")
	}
	return members[0].Config.WaitForData && w.hadFailure && w.isStoreLost && slices.Contains(kinds, "shard_data_missing")
}

// with returns a set with one more element.
func with[T comparable](set []T, element T) []T {
	if slices.Contains(set, element) {
		return set
	}
	return append(set, element)
}

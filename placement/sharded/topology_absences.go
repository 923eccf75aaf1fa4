package sharded

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
)

// maxAway is how long a member that has gone is expected back with its data.
const maxAway = time.Hour

// absences tracks the members that have gone with data. Service.check updates it. A leaseholder that has no in-sync set to
// go by concludes from it whether confirmed changes can be missing. It also makes the last member's drain wait
// while a member can return.
type absences struct {
	mu sync.Mutex
	// missing maps the ID of each Store that has vanished, and is not back, to its member's ID. settle clears it. For a
	// member whose Store was never seen, its generation stands in.
	missing map[uint64]string
	// away has, by member ID, since when a member is gone that can return with old data. Entries last for maxAway.
	away map[string]time.Time
	// established is true once all shards are known to have had replicas. From then on, a shard without one has lost its data.
	established bool
	// hasHadContact is true once this member has had a lease, and so has known the other members.
	hasHadContact bool
}

// follow notes the differences between two topologies. last is the earlier one, and may be nil.
func (a *absences) follow(top, last *topology) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, id := range top.changed {
		before, now := last.member(id), top.member(id)
		if before == nil {
			continue
		}
		if now == nil || now.store() != before.store() {
			a.noteGone(before, top, last)
		}
	}
	a.followDeaths(top, last)
	if top.isInContact {
		a.hasHadContact = true
	}
	if top.isEstablished() { // so that a rolling restart does not forget it
		a.established = true
	}
	maps.DeleteFunc(a.missing, func(store uint64, id string) bool {
		m := top.member(id)
		if m == nil {
			return false
		}
		return m.store() == store || uint64(m.Generation) == store
	})
	maps.DeleteFunc(a.away, func(id string, since time.Time) bool {
		return top.member(id) != nil || top.now.Sub(since) > maxAway
	})
}

// noteGone notes a member of the last topology that has gone, or has restarted with another Store. The caller holds mu.
func (a *absences) noteGone(m *member, top, last *topology) {
	gone, _ := top.view.Get(m.ID)
	// The last known list of the replicas of m can be trusted only if this member has missed no news, or m has drained and left.
	hasKeptContact := top.isInContact && last.isInContact && top.lapses == last.lapses
	hasDrained := !inside.IsEligible(m.Member.Member) && gone.Status != hearsay.StatusDead
	mayHaveUnknownData := a.hasHadContact && !hasKeptContact && !hasDrained
	switch {
	case !m.replicas.IsEmpty() || mayHaveUnknownData:
		a.add(m.ID, m.store(), top.now)
	case gone.Status == hearsay.StatusDead:
		a.setAway(m.ID, top.now)
	}
}

// forgetUnrelated stops expecting the members that have turned out to be in another quorum.
func (a *absences) forgetUnrelated(shards inside.Shards, view *hearsay.View) {
	away, _ := a.awayMembers()
	unrelated := slices.DeleteFunc(away, func(id string) bool { return shards.Stage(view, id) != inside.Unrelated })
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, id := range unrelated {
		delete(a.away, id)
	}
}

// followDeaths notes the dead members that this member has never seen alive. It cannot know what they had.
func (a *absences) followDeaths(top, last *topology) {
	var since *hearsay.View
	if last != nil {
		since = last.view
	}
	for before, m := range top.view.Changes(since) {
		wasListed := before.Status.Live() || before.Status == hearsay.StatusDead
		isKnown := wasListed && before.Generation == m.Generation
		if m.Status != hearsay.StatusDead || isKnown {
			continue
		}
		a.setAway(m.ID, top.now)
		if a.hasHadContact { // else it has died before the start of this member
			a.add(m.ID, uint64(m.Generation), top.now)
		}
	}
}

// add notes a store that has vanished. The caller holds mu.
func (a *absences) add(id string, store uint64, now time.Time) {
	if a.missing == nil {
		a.missing = map[uint64]string{}
	}
	a.missing[store] = id
	a.setAway(id, now)
}

func (a *absences) setAway(id string, now time.Time) {
	if a.away == nil {
		a.away = map[string]time.Time{}
	}
	a.away[id] = now
}

// settle notes that each shard has a replica, and that this member's replicas have all confirmed changes. So each
// leaseholder has either found the data of the missing members elsewhere, or has begun without it.
func (a *absences) settle() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.missing = nil
	a.established = true
}

// isEstablished reports whether the service is known not to be new.
func (a *absences) isEstablished() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.established
}

func (a *absences) missingStores() map[uint64]string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return maps.Clone(a.missing)
}

// missingMembers returns the IDs of the members whose data is missing, sorted.
func (a *absences) missingMembers() []string {
	return slices.Compact(slices.Sorted(maps.Values(a.missingStores())))
}

// awayMembers returns the IDs of the members that have gone within maxAway and can return with data, sorted, and
// when the last one has gone.
func (a *absences) awayMembers() (ids []string, latest time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, since := range a.away {
		if since.After(latest) {
			latest = since
		}
	}
	return slices.Sorted(maps.Keys(a.away)), latest
}

package sharded

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
)

// absences follows the members that have gone with data. A holder that finds no complete copy of its shard concludes
// from them whether confirmed changes can be missing.
type absences struct {
	mu sync.Mutex
	// missing has the ID of the member for each store that has vanished since all was well, and is not back.
	missing map[uint64]string
	// away has, by ID, since when members are away that can return with old data.
	away map[string]time.Time
	// hasBeenWell: all shards have been in use. hasHadContact: the view has been complete.
	hasBeenWell, hasHadContact bool
}

// follow notes the differences between two topologies. last may be nil.
func (a *absences) follow(top, last *topology) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if last != nil {
		for _, id := range top.changed {
			m := last.member(id)
			if now := top.member(id); m == nil || now != nil && now.store() == m.store() {
				continue
			}
			// What a member has published counts only if this one has kept its contact, or that one has drained and left.
			gone, _ := top.view.Get(m.ID)
			isCurrent := top.isInContact && last.isInContact && top.lapses == last.lapses || !inside.IsEligible(m.Member.Member) && gone.Status != hearsay.StatusDead
			if !m.copies.isEmpty() || !isCurrent && a.hasHadContact {
				a.add(m.ID, m.store(), top.now)
			} else if gone.Status == hearsay.StatusDead {
				a.setAway(m.ID, top.now)
			}
		}
	}
	a.followDeaths(top, last)
	a.hasHadContact = a.hasHadContact || top.isInContact
	a.hasBeenWell = a.hasBeenWell || top.isEstablished() // so that a rolling restart does not forget it
	maps.DeleteFunc(a.missing, func(store uint64, id string) bool {
		m := top.member(id)
		return m != nil && (m.store() == store || uint64(m.Generation) == store)
	})
	maps.DeleteFunc(a.away, func(id string, since time.Time) bool {
		return top.member(id) != nil || top.now.Sub(since) > keepDeleted
	})
}

// forgetUnrelated stops expecting the members that have turned out to be in another group.
func (a *absences) forgetUnrelated(shards inside.Shards, view *hearsay.View) {
	away, _ := a.awayMembers()
	unrelated := slices.DeleteFunc(away, func(id string) bool { return shards.Stage(view, id) != inside.Unrelated })
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, id := range unrelated {
		delete(a.away, id)
	}
}

// followDeaths notes the dead members that this one has never seen alive. It cannot know what they had.
func (a *absences) followDeaths(top, last *topology) {
	var since *hearsay.View
	if last != nil {
		since = last.view
	}
	for before, m := range top.view.Changes(since) {
		isKnown := before.Generation == m.Generation && (before.Status.Live() || before.Status == hearsay.StatusDead)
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

// settle notes that all is well: each shard has a copy, and those here are complete. So each holder has either found
// the data of the missing members elsewhere, or has begun without it.
func (a *absences) settle() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.missing, a.hasBeenWell = nil, true
}

func (a *absences) isEstablished() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.hasBeenWell
}

// missingStores returns a copy of missing.
func (a *absences) missingStores() map[uint64]string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return maps.Clone(a.missing)
}

// missingMembers returns the IDs of the members whose data is missing, sorted.
func (a *absences) missingMembers() []string {
	return slices.Compact(slices.Sorted(maps.Values(a.missingStores())))
}

// awayMembers returns the IDs of the members that have gone within keepDeleted and can return with data, sorted, and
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

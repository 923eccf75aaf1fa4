package sharded

import (
	"maps"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
)

// starters tracks the members of the cluster that have not opened the service, but may be about to do so with data on disk.
// They already count towards a majority, so an empty member can get the lease for their shards. That member must wait for
// them, or it would serve the shards empty. Only Service.newTopology uses it.
type starters struct {
	// loading has the members that have published that they are reading their DurableStore.
	loading map[string]bool
	// silent has the members that have published nothing about the service, each with the time since which it is awaited.
	// Their program may still be opening its database, or may never start the service.
	silent map[string]time.Time
	// without has all members that have published nothing about the service, however long ago they joined.
	without map[string]bool
	// contactAt is when this member first had a lease, or zero. No wait for a silent member times out before then.
	contactAt time.Time
}

// note records how far another member has come with starting the service.
func (s *starters) note(id string, stage inside.Stage, top *topology) {
	if s.loading == nil {
		s.loading = map[string]bool{}
		s.silent = map[string]time.Time{}
		s.without = map[string]bool{}
	}
	if stage == inside.Silent {
		s.without[id] = true
	} else {
		delete(s.without, id)
	}
	wasLoading := s.loading[id]
	delete(s.loading, id)
	_, isAwaited := s.silent[id]
	switch {
	case stage == inside.Open:
		delete(s.silent, id)
	case stage == inside.Loading:
		delete(s.silent, id)
		s.loading[id] = true
	case wasLoading: // its start has failed, and may be repeated
		s.silent[id] = top.now
	case stage == inside.Silent && !isAwaited && s.isEarly(top):
		s.silent[id] = top.now
	}
}

// isEarly reports whether a silent member that appears now is awaited. Without this limit, members that come and go would keep
// a new service from ever beginning.
func (s *starters) isEarly(top *topology) bool {
	return s.contactAt.IsZero() || top.now.Sub(s.contactAt) < top.timing.startPatience()
}

// awaited returns the sorted IDs of the loading members, and of the silent members that are still awaited. needsSilent is
// false if silent members do not matter, which then forgets them for good.
func (s *starters) awaited(top *topology, needsSilent bool) (loading, silent []string) {
	if s.contactAt.IsZero() && top.isInContact {
		s.contactAt = top.now
	}
	maps.DeleteFunc(s.silent, func(_ string, since time.Time) bool {
		hasTimedOut := !s.isEarly(top) && top.now.Sub(since) >= top.timing.startPatience()
		return !needsSilent || hasTimedOut
	})
	return slices.Sorted(maps.Keys(s.loading)), slices.Sorted(maps.Keys(s.silent))
}

// reasonToAwaitLoading returns why data that no member has reported may be about to appear, or "".
func (top *topology) reasonToAwaitLoading() string {
	if len(top.loading) == 0 {
		return ""
	}
	return "the Store is still being read on " + membersOr(top.loading, "")
}

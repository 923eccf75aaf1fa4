package sharded

import (
	"maps"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
)

// starters follows the members that have not opened the service, but may be about to do so with data. They already vote, so
// an empty member can hold their shards. Only Service.check uses it.
type starters struct {
	// loading has the members that have announced the service, and read their DurableStore.
	loading map[string]bool
	// silent has the members that have announced nothing, each with the time since which it is awaited. Their program may
	// still be opening its database, or may never start the service.
	silent map[string]time.Time
	// contactAt is when this member has first had contact. No wait begins earlier.
	contactAt time.Time
}

// note notes the stage of a member that may have changed.
func (s *starters) note(id string, stage inside.Stage, top *topology) {
	if s.loading == nil {
		s.loading, s.silent = map[string]bool{}, map[string]time.Time{}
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
	case wasLoading: // it has failed, and may start again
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

// awaited returns the sorted IDs of the members that are loading, and of the silent ones whose time is not over. Once
// needsSilent is false, it stays so.
func (s *starters) awaited(top *topology, needsSilent bool) (loading, silent []string) {
	if s.contactAt.IsZero() && top.isInContact {
		s.contactAt = top.now
	}
	maps.DeleteFunc(s.silent, func(_ string, since time.Time) bool {
		return !needsSilent || !s.isEarly(top) && top.now.Sub(since) >= top.timing.startPatience()
	})
	return slices.Sorted(maps.Keys(s.loading)), slices.Sorted(maps.Keys(s.silent))
}

package replicas

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/basics/journal"
	"github.com/hearsay-gossip/hearsay/membership"
)

// Cursor tells a reader of views and replicas which members it must read again. That takes time in proportion to the
// changes. The zero value has read nothing. It is not safe for concurrent use.
type Cursor struct {
	view *membership.View
	// positions has a position in the journal of each replica.
	positions []uint64
}

// Advance returns the sorted IDs of the members that may have changed since the last call, in the view or in one of the
// replicas, which must be the same in each call. The view need not have them any more.
//
// The caller reads the replicas afterwards. So the next call has each change that comes too late for that.
func (c *Cursor) Advance(view *membership.View, replicas ...any) (ids []string) {
	if c.positions == nil {
		c.positions = make([]uint64, len(replicas))
	}
	isComplete := true
	for i, r := range replicas {
		var ok bool
		ids, ok = journal.Read(r, &c.positions[i], view.Len(), ids)
		isComplete = isComplete && ok
	}
	if !isComplete && c.view != nil {
		for m := range view.Members() {
			ids = append(ids, m.ID)
		}
		for m := range view.Gone() {
			if m.Returning {
				ids = append(ids, m.ID)
			}
		}
	}
	for _, m := range view.Changes(c.view) {
		ids = append(ids, m.ID)
	}
	c.view = view
	slices.Sort(ids)
	return slices.Compact(ids)
}

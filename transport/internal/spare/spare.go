// Package spare reuses memory and releases what stays unused.
package spare

import "slices"

// List holds spare items for reuse and releases items that stay unused.
//
// The list is a stack, so the items at the bottom are used least. The list
// remembers its smallest length within a time window. That many items were
// unused during the whole window, and the list releases them at its end.
//
// The zero value is an empty list that never releases items. A List is not safe
// for concurrent use.
type List[T any] struct {
	// Window is the length of the time window in calls of Age. 0 disables the
	// release.
	Window int
	// MinItems is the number of items that are never released.
	MinItems int

	items  []*T
	fewest int // smallest length in this window
	calls  int // calls of Age in this window
}

// Get removes and returns the item that was put last, unchanged, or nil if the
// list is empty.
func (l *List[T]) Get() *T {
	n := len(l.items)
	if n == 0 {
		l.fewest = 0
		return nil
	}
	item := l.items[n-1]
	l.items[n-1] = nil
	l.items = l.items[:n-1]
	l.fewest = min(l.fewest, n-1)
	return item
}

// Put adds item to the list.
func (l *List[T]) Put(item *T) { l.items = append(l.items, item) }

// Len returns the number of spare items.
func (l *List[T]) Len() int { return len(l.items) }

// Age advances the time by one unit. The caller chooses the unit.
func (l *List[T]) Age() {
	l.calls++
	if l.Window == 0 || l.calls < l.Window {
		return
	}
	idle := min(l.fewest, len(l.items)-l.MinItems)
	if idle > 0 {
		l.items = slices.Delete(l.items, 0, idle)
	}
	l.calls, l.fewest = 0, len(l.items)
}

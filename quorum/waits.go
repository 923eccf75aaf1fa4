package quorum

import (
	"context"
	"maps"
	"slices"
)

// waits has the callers that block until the state of the group meets a condition. Group.do evaluates the conditions after each
// input. Thousands of calls of Lead can wait for locks that others hold, so these are parked until their name has news.
type waits struct {
	// active has the waits whose condition any input can meet.
	active []*wait
	// parked has the others, by the name of their lock. No entry is empty.
	parked map[string][]*wait
	// turns has the tenures of each name, in the order of their calls. Only the first may open the name. No entry is empty.
	turns map[string][]*tenure
}

// wait is one blocked caller.
type wait struct {
	// condition is evaluated under mu.
	condition func() bool
	tenure    *tenure
	// done is closed when condition has returned true.
	done chan struct{}
}

// await blocks until condition is true, ctx ends, or the node stops. condition runs under mu, which the caller must not
// hold.
func (g *Group) await(ctx context.Context, condition func() bool) error {
	return g.block(ctx, &wait{condition: condition})
}

// block is await for a wait that may have a tenure.
func (g *Group) block(ctx context.Context, w *wait) error {
	if err := g.err(); err != nil {
		return err
	}
	w.done = make(chan struct{})
	g.do(func() { g.waits.active = append(g.waits.active, w) })
	err := g.node.WaitSignal(ctx, w.done)
	if err != nil {
		g.do(func() { g.waits.remove(w) })
	}
	return err
}

// review wakes the callers whose condition is met, and parks those that it can.
func (all *waits) review() {
	all.active = slices.DeleteFunc(all.active, func(w *wait) bool {
		switch {
		case w.condition():
			close(w.done)
		case w.tenure != nil && w.tenure.dependsOnlyOnName():
			all.parked[w.tenure.name] = append(all.parked[w.tenure.name], w)
		default:
			return false
		}
		return true
	})
}

func (all *waits) remove(w *wait) {
	if w.tenure != nil {
		all.unpark(w.tenure.name)
	}
	all.active = without(all.active, w)
}

// unpark lets the next review evaluate the waits for a name.
func (all *waits) unpark(name string) {
	all.active = append(all.active, all.parked[name]...)
	delete(all.parked, name)
}

func (all *waits) unparkAll() {
	for _, name := range slices.Sorted(maps.Keys(all.parked)) {
		all.unpark(name)
	}
}

package hearsaymemberlist

import (
	"context"
	"slices"
	"sync"
	"time"
)

// longestHold limits the time for which a Join delays received messages.
const longestHold = time.Second

// holds make received messages wait from the start of a meeting until the program has the state of its Join. In the mode
// Alone, the meeting is over before MergeRemoteState, which does not say whose state it has. So states are counted there.
// The type is safe for concurrent use.
type holds struct {
	mu        sync.Mutex
	all       []*hold
	statesDue int
}

type hold struct {
	ended    <-chan struct{}
	end      func()
	isMerged bool // only the state is missing
}

func (h *holds) begin() *hold {
	h.mu.Lock()
	defer h.mu.Unlock()
	ctx, end := context.WithTimeout(context.Background(), longestHold)
	begun := &hold{ended: ctx.Done(), end: end}
	h.all = append(h.all, begun)
	context.AfterFunc(ctx, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.all = slices.DeleteFunc(h.all, func(other *hold) bool { return other == begun })
	})
	return begun
}

// expectState lets a hold end when no state is due any more.
func (h *holds) expectState(held *hold) {
	h.mu.Lock()
	defer h.mu.Unlock()
	held.isMerged = true
	h.statesDue++
}

// noteState notes that the program has the state of a Join.
func (h *holds) noteState() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.statesDue--
	if h.statesDue <= 0 {
		h.endMerged()
	}
}

// expectNoState gives up the states that are due. The original does not report an empty one.
func (h *holds) expectNoState() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.endMerged()
}

// endMerged needs the lock.
func (h *holds) endMerged() {
	h.statesDue = 0
	for _, held := range h.all {
		if held.isMerged {
			held.end()
		}
	}
}

// wait waits for the holds that have begun so far.
func (h *holds) wait() {
	h.mu.Lock()
	all := slices.Clone(h.all)
	h.mu.Unlock()
	for _, held := range all {
		<-held.ended
	}
}

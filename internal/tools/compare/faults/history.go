package main

import (
	"slices"
	"sync"
	"time"
)

// sight is the entry for one member in the view of another.
type sight struct{ observer, subject hostID }

// change says that a view has gained or dropped a member.
type change struct {
	sight
	at      time.Time
	isShown bool
}

// history records whom each member shows as live, or whom it shows as available.
type history struct {
	mu      sync.Mutex
	shown   map[sight]bool
	changes []change
}

func newHistory() *history { return &history{shown: map[sight]bool{}} }

// record ignores repetitions, and what a member says of itself.
func (h *history) record(s sight, isShown bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if s.observer != s.subject && h.shown[s] != isShown {
		h.shown[s] = isShown
		h.changes = append(h.changes, change{s, time.Now(), isShown})
	}
}

func (h *history) shows(s sight) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.shown[s]
}

// droppedBy returns the members that an observer has shown before, and does not show now.
func (h *history) droppedBy(observer hostID) (dropped []hostID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for s, isShown := range h.shown {
		if s.observer == observer && !isShown {
			dropped = append(dropped, s.subject)
		}
	}
	return dropped
}

// since returns the changes from a time on, oldest first.
func (h *history) since(begin time.Time) []change {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(h.changes), func(c change) bool { return c.at.Before(begin) })
}

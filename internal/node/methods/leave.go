package methods

import (
	"context"
	"strings"
)

// isPrivate reports whether the method belongs to one of hearsay's own libraries.
func (h handler) isPrivate() bool { return strings.HasPrefix(h.Name, PrivatePrefix) }

// NoteLeave notes that Leave was called with ctx. If that is the context of a handler, nothing waits for this one.
func (s *Set) NoteLeave(ctx context.Context) {
	if j := jobOf(ctx); j != nil {
		j.isLeaving = true
		delete(s.awaited, j)
	}
}

// DrainPublic refuses further calls of the application's methods, and begins the wait for their running handlers.
// Private methods still work, because libraries hand over with them.
func (s *Set) DrainPublic() {
	for id, h := range s.handlers {
		if !h.isPrivate() {
			s.coordinator.DrainMethod(id)
		}
	}
	s.await(func(h handler) bool { return !h.isPrivate() })
}

// Drain begins the wait for all running handlers.
func (s *Set) Drain() {
	s.isDraining = true
	s.await(func(handler) bool { return true })
}

func (s *Set) await(filter func(handler) bool) {
	s.awaited = make(map[*Job]struct{})
	for j := range s.running {
		if !j.isLeaving && filter(j.handler) {
			s.awaited[j] = struct{}{}
		}
	}
}

// AwaitsHandlers reports whether a handler still runs for which DrainPublic or Drain waits.
func (s *Set) AwaitsHandlers() bool { return len(s.awaited) > 0 }

// IsDrained reports whether the handlers that ran at Drain have returned. Until then, they may need further calls.
func (s *Set) IsDrained() bool { return s.isDraining && !s.AwaitsHandlers() }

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
	}
	for j := range s.awaited {
		if j.isLeaving {
			delete(s.awaited, j)
		}
	}
}

// ClosePublic returns a function that reports whether the application's handlers that run now have returned or called Leave.
func (s *Set) ClosePublic() (haveReturned func() bool) {
	var jobs []*Job
	for j := range s.running {
		if !j.handler.isPrivate() {
			jobs = append(jobs, j)
		}
	}
	return func() bool {
		for _, j := range jobs {
			if _, isRunning := s.running[j]; isRunning && !j.isLeaving {
				return false
			}
		}
		return true
	}
}

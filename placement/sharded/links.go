package sharded

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/methods"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// slowRequest is the time after which an HTTP request without an answer makes a member test its link.
const slowRequest = 400 * time.Millisecond

// links knows the members that others reach, but this one does not. Only calls find that out.
type links struct {
	// missing has their IDs, sorted. It is nil if there are none.
	missing atomic.Pointer[[]string]

	mu     sync.Mutex
	tested map[string]bool
	// requests has the HTTP requests to other members that have no answer yet, the oldest first.
	requests []*openRequest
}

type openRequest struct {
	to     *member
	since  time.Time
	cancel context.CancelCauseFunc
}

func (l *links) missingIDs() []string {
	if ids := l.missing.Load(); ids != nil {
		return *ids
	}
	return nil
}

func (l *links) isMissing(id string) bool { return slices.Contains(l.missingIDs(), id) }

// missingLink returns the error for a member that isMissing.
func (s *Service) missingLink(id string) *refusal {
	return &refusal{isFinal: true, text: fmt.Sprintf("there is no direct link between %s and %s: open the route and the firewall between the two, in both directions", s.node.ID(), id)}
}

// noteMissingLink notes that a call has found no link to a member.
func (s *Service) noteMissingLink(id string) {
	s.setLink(id, true)
	s.testLink(id)
}

func (s *Service) setLink(id string, isMissing bool) {
	l := &s.links
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isMissing(id) == isMissing {
		return
	}
	ids := slices.DeleteFunc(slices.Clone(l.missingIDs()), func(other string) bool { return other == id })
	if isMissing {
		ids = addSorted(ids, id)
	}
	l.missing.Store(&ids)
	for _, r := range l.requests {
		if isMissing && r.to.ID == id {
			r.cancel(s.missingLink(id))
		}
	}
	s.wake()
}

// testLink starts to call a member, again and again while its link is missing.
func (s *Service) testLink(id string) {
	l := &s.links
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.tested[id] || !s.hasCalls {
		return
	}
	if l.tested == nil {
		l.tested = map[string]bool{}
	}
	l.tested[id] = true
	s.node.Go(func() {
		for m := s.world.Load().member(id); m != nil && !m.isReleased() && m.annex.HasCalls; m = s.world.Load().member(id) {
			if _, err := s.sendPiece(s.ctx, m, shardedv1.Piece{}); !errors.Is(err, methods.ErrNoLink) || s.pause(s.ctx, tickInterval, nil) != nil {
				break
			}
		}
		l.mu.Lock()
		delete(l.tested, id)
		l.mu.Unlock()
		s.setLink(id, false)
	})
}

// testSlowLinks tests the links of the HTTP requests that take long.
func (s *Service) testSlowLinks(now time.Time) {
	var ids []string
	s.links.mu.Lock()
	for _, r := range s.links.requests {
		if now.Sub(r.since) > slowRequest {
			ids = addSorted(ids, r.to.ID)
		}
	}
	s.links.mu.Unlock()
	for _, id := range ids {
		s.testLink(id)
	}
}

// watch returns the context of an HTTP request, which ends when its member is gone or has no link.
func (l *links) watch(ctx context.Context, to *member, now time.Time) (_ context.Context, end func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	r := &openRequest{to, now, cancel}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requests = append(l.requests, r)
	return ctx, func() {
		cancel(nil)
		l.mu.Lock()
		defer l.mu.Unlock()
		at := slices.Index(l.requests, r)
		l.requests = slices.Delete(l.requests, at, at+1)
	}
}

// endRequests ends the HTTP requests to processes that are gone.
func (l *links) endRequests(w *world) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.requests {
		if m, _ := w.view.Get(r.to.ID); !m.Status.Live() || m.Generation != r.to.Generation {
			r.cancel(fmt.Errorf("%s did not answer, and is %v now", r.to.ID, m.Status))
		}
	}
}

package sharded

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// slowRequest is the time after which an HTTP request without an answer makes a member test its link.
const slowRequest = 400 * time.Millisecond

// links knows the members that others reach, but this one does not. Only calls find that out.
type links struct {
	s *Service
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
func (l *links) missingLink(id string) *refusal {
	return &refusal{isFinal: true, text: fmt.Sprintf("there is no direct link between %s and %s: open the route and the firewall between the two, in both directions", l.s.node.ID(), id)}
}

// noteMissingLink notes that a call has found no link to a member.
func (l *links) noteMissingLink(id string) {
	l.setLink(id, true)
	l.testLink(id)
}

func (l *links) setLink(id string, isMissing bool) {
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
			r.cancel(l.missingLink(id))
		}
	}
	l.s.wake()
}

// testLink starts to call a member, again and again while its link is missing.
func (l *links) testLink(id string) {
	s := l.s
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
		for m := s.topology.Load().member(id); m != nil && m.advert.HasCalls; m = s.topology.Load().member(id) {
			if _, err := s.calls.sendPiece(s.ctx, m, shardedv1.Piece{}); !errors.Is(err, methods.ErrNoLink) || s.pause(s.ctx, tickInterval, nil) != nil {
				break
			}
		}
		l.mu.Lock()
		delete(l.tested, id)
		l.mu.Unlock()
		l.setLink(id, false)
	})
}

// testSlowLinks tests the links of the HTTP requests that take long.
func (l *links) testSlowLinks(now time.Time) {
	var ids []string
	l.mu.Lock()
	for _, r := range l.requests {
		if now.Sub(r.since) > slowRequest {
			ids = addSorted(ids, r.to.ID)
		}
	}
	l.mu.Unlock()
	for _, id := range ids {
		l.testLink(id)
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
func (l *links) endRequests(top *topology) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.requests {
		if m, _ := top.view.Get(r.to.ID); !m.Status.Live() || m.Generation != r.to.Generation {
			r.cancel(fmt.Errorf("%s did not answer, and is %v now", r.to.ID, m.Status))
		}
	}
}

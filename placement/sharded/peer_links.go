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

// slowRequest is the time after which an HTTP request without a response makes a member test its link.
const slowRequest = 400 * time.Millisecond

// links tracks the members to which the direct link is missing: they are alive and others reach them, but this member does
// not. Requests that need such a link fail at once with a clear error, or are relayed, instead of timing out. Only a call
// can detect this (methods.ErrNoLink), so a slow or failed HTTP request triggers a test call.
type links struct {
	s *Service
	// missing has the sorted IDs of those members, or is nil. It is replaced under mu, and read without.
	missing atomic.Pointer[[]string]

	mu sync.Mutex
	// tested has the IDs of the members for which a goroutine of testLink runs.
	tested map[string]bool
	// requests has the HTTP requests to other members that have no response yet, the oldest first.
	requests []*openRequest
}

// openRequest is an HTTP request in flight to another member.
type openRequest struct {
	to *member
	// since is when the request began.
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

// missingLink returns the error for a request that needs the missing link to a member.
func (l *links) missingLink(id string) *refusal {
	return &refusal{
		isFinal: true,
		text:    fmt.Sprintf("there is no direct link between %s and %s: open the route and the firewall between the two, in both directions", l.s.node.ID(), id),
	}
}

// noteMissingLink notes that a call has found no link to a member.
func (l *links) noteMissingLink(id string) {
	l.setLink(id, true)
	l.testLink(id)
}

// setLink records the state of the link to a member. If the link is missing, it ends the HTTP requests that use it.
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
	if l.tested[id] || s.node.Observer() {
		return
	}
	if l.tested == nil {
		l.tested = map[string]bool{}
	}
	l.tested[id] = true
	s.node.Go(func() {
		for m := s.topology.Load().member(id); m != nil; m = s.topology.Load().member(id) {
			_, err := s.calls.sendFragment(s.ctx, m, shardedv1.Piece{}) // an empty call only tests the link
			if !errors.Is(err, methods.ErrNoLink) {
				break
			}
			if err := s.pause(s.ctx, tickInterval, nil); err != nil {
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

// watch returns the context for an HTTP request, which ends when its receiver is gone or has no link. The caller calls end
// afterwards.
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

package sharded

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// links tracks the members to which the direct link is missing: they are alive and others reach them, but this member does
// not. Requests that need such a link fail at once with a clear error, or are relayed, instead of timing out. A failed call
// shows that a link is missing (methods.ErrNoLink), and test calls show when it is back.
type links struct {
	s *Service
	// missing has the sorted IDs of those members, or is nil. It is replaced under mu, and read without.
	missing atomic.Pointer[[]string]
	mu      sync.Mutex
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
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.isMissing(id) {
		l.missing.Store(new(addSorted(slices.Clone(l.missingIDs()), id)))
		l.s.wake()
		l.s.node.Go(func() { l.awaitLink(id) })
	}
}

// awaitLink calls a member again and again while its link is missing, and then takes it off the list.
func (l *links) awaitLink(id string) {
	s := l.s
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
	defer l.mu.Unlock()
	l.missing.Store(new(slices.DeleteFunc(slices.Clone(l.missingIDs()), func(other string) bool { return other == id })))
	s.wake()
}

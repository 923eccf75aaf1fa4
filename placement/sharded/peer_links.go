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

	mu sync.Mutex
	// tested has the IDs of the members for which a goroutine of testLink runs.
	tested map[string]bool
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

// setLink records the state of the link to a member.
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
	l.s.wake()
}

// testLink starts to call a member, again and again while its link is missing.
func (l *links) testLink(id string) {
	s := l.s
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.tested[id] {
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

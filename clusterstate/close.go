package clusterstate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Close ends the store. It waits until one other participant has all that this member has, if there is any, and writes and
// closes the file. Call it before the node leaves, and give ctx a timeout. If the node ends first, the store only writes its
// file. A second call returns nil.
//
// The other participant also takes over this process's parts of counters. Those of a process that ends without Close keep
// counting, and each stays an entry.
//
// The store is closed also after an error, which matches [ErrUnconfirmed] or [ErrFile].
func (s *Store) Close(ctx context.Context) error {
	var err error
	if s.beginClose() {
		_ = s.publish() // it fails only after the end of the node
		err = s.handOver(ctx)
	} else if s.node.Err() == nil {
		return wrap(s.await(ctx, func() (bool, error) { return s.ended != nil, nil }))
	}
	return wrap(errors.Join(err, s.end(errClosed)))
}

// beginClose ends all changes of the ledger. It reports whether it is the first to do so.
func (s *Store) beginClose() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refusal != nil {
		return false
	}
	s.refusal = errClosed
	s.readParticipants()
	for _, n := range s.neighbours {
		n.link.Test() // an idle link may lead to a member that has crashed
	}
	s.settle()
	return true
}

func (s *Store) handOver(ctx context.Context) error {
	var heir string
	var ids []string
	var last clusterstatev1.Write
	var hasParts bool
	err := s.await(ctx, func() (bool, error) {
		ids = nil
		for _, n := range s.neighbours {
			if ids = append(ids, n.id); n.isChosen && n.link.IsIdle() {
				heir, last.Writer, last.Number = n.id, s.ledger.ID(), s.ledger.Head(s.ledger.ID())
				hasParts = len(s.ledger.Parts(last.Writer)) > 0
				return true, nil
			}
		}
		return len(s.participants) == 0 || !s.ledger.IsLoaded, nil
	})
	switch {
	case s.node.Err() != nil:
		return nil
	case err != nil:
		return fmt.Errorf("%w: none of %s has taken the last changes: %w", ErrUnconfirmed, strings.Join(ids, ", "), err)
	case hasParts:
		// After an uncertain answer, a second heir could count the parts again. Without any heir they only stay.
		ctx, cancel := s.node.WithTimeout(ctx, callTimeout)
		defer cancel()
		_, _ = inheritMethod.Call(ctx, s.node, heir, &last)
	}
	return nil
}

// handleInherit adds the parts of counters of a process that closes its store to the own parts. A store that closes
// refuses: its own heir would not know of the change.
func (s *Store) handleInherit(_ context.Context, last *clusterstatev1.Write) (*wire.Empty, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refusal != nil {
		return nil, s.refusal
	}
	defer s.settle()
	if s.renewAfterGap(); !s.ledger.Inherit(s.node.Now().UnixMilli(), last.Writer, last.Number) {
		return nil, errors.New("the member has seen other writes of the caller")
	}
	return nil, nil
}

// end stops all work, and writes and closes the file. Further calls only wait for that.
func (s *Store) end(cause error) error {
	s.mu.Lock()
	s.refusal = cmp.Or(s.refusal, cause)
	s.dropNeighbours(func(*neighbour) bool { return true })
	s.hasJoined = false // so that it chooses no others
	s.mu.Unlock()

	err := s.flush()
	s.releaseFile()
	_ = s.publish() // as in Close

	s.mu.Lock()
	s.ended = cmp.Or(s.ended, cause)
	s.signalProgress()
	s.mu.Unlock()
	for _, stop := range s.stopTimers {
		stop()
	}
	s.report()
	s.seat.store.CompareAndSwap(s, nil)
	s.stopRunning()
	return err
}

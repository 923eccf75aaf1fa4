package clusterstate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Close hands the state over to another participant, if there is one, and then flushes and closes the file. The other
// participant also takes over this process's counter subtotals. Close abandons the handover when ctx is done or all
// overlay peers have been failing for 10 s. It waits up to 5 s longer than ctx for the file.
//
// The node's Leave does the same once its call handlers have returned, so the two can be called in either order. After
// Leave, Close returns the error of that handover. If the node stopped in any other way, Close can only flush the
// file. A second call returns nil.
//
// The store is closed even if Close fails. The error matches [ErrFile], or [ErrUnconfirmed] if no other member
// received the last changes. The last participant, or one whose node has stopped, gets ErrUnconfirmed only if it has
// no file.
func (s *Store) Close(ctx context.Context) error {
	s.mu.Lock()
	isRepeated := s.isReported
	s.isReported = true
	s.mu.Unlock()
	switch {
	case !isRepeated:
		return s.stop(ctx)
	case s.node.Err() != nil:
		_ = s.endInTime(ctx) // the first call has its error
		return nil
	}
	return wrap(s.await(ctx, func() (bool, error) { return s.ended != nil, nil }))
}

// stop is the work of Close and of the node's Leave. The first of them hands over, and both get the result.
func (s *Store) stop(ctx context.Context) error {
	if s.node.Err() == nil && s.beginClose() {
		_ = s.publish() // it fails only after the end of the node
		s.finishHandover(s.handOver(ctx))
	}
	err := s.await(ctx, func() (bool, error) { return s.isHandoverOver, s.handoverErr })
	switch {
	case err == nil || errors.Is(err, ErrUnconfirmed):
	case s.node.Err() != nil:
		err = s.checkAbandoned()
	default:
		err = fmt.Errorf("%w: the handover did not finish: %w", ErrUnconfirmed, err)
	}
	return wrap(errors.Join(err, s.endInTime(ctx)))
}

func (s *Store) finishHandover(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isHandoverOver, s.handoverErr = true, err
	s.signalProgress()
}

// fileGrace is the time for which Close waits for the file after the end of its context, which often has ended before.
const fileGrace = 5 * time.Second

var errDiskHangs = fmt.Errorf("%w: the disk did not respond within %v", ErrFile, fileGrace)

// endInTime is end, but returns if the disk hangs, so that the node can still announce its leave.
func (s *Store) endInTime(ctx context.Context) error {
	if s.node.Err() == nil {
		var result error
		done := make(chan struct{})
		s.node.Go(func() {
			defer close(done)
			result = s.end(errClosed)
		})
		_ = s.node.WaitSignal(ctx, done)
		grace, cancel := s.node.WithTimeout(context.WithoutCancel(ctx), fileGrace)
		defer cancel()
		if s.node.WaitSignal(grace, done) == nil {
			return result
		}
	}
	if s.node.Err() == nil {
		s.hasDiskHung.Store(true)
	}
	if s.hasDiskHung.Load() {
		return errDiskHangs // after the end of the node, no timer would end the wait
	}
	return s.end(errClosed)
}

// beginClose ends all changes of the ledger. It reports whether it is the first to do so.
func (s *Store) beginClose() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refusal != nil {
		return false
	}
	s.stage, s.refusal, s.ledger.IsClosing = stageHandingOver, errClosed, true
	s.readParticipants()
	for _, n := range s.neighbours {
		n.link.Test() // an idle link may lead to a member that has crashed
	}
	s.settle()
	return true
}

// handOver gives all that the store has to an heir.
func (s *Store) handOver(ctx context.Context) error {
	var heir string
	err := s.await(ctx, func() (isOver bool, err error) {
		heir, isOver, err = s.findHeir()
		return isOver, err
	})
	s.mu.Lock()
	last := clusterstatev1.Write{Writer: s.ledger.ID(), Number: s.ledger.Head(s.ledger.ID())}
	hasParts, answers := len(s.ledger.Parts(last.Writer)) > 0, s.neighbourProblems()
	s.mu.Unlock()
	switch {
	case err != nil && s.node.Err() != nil:
		return s.checkAbandoned()
	case err != nil && len(answers) == 0:
		return fmt.Errorf("%w: no other member has received the last changes: %w", ErrUnconfirmed, err)
	case err != nil:
		return fmt.Errorf("%w: no other member has received the last changes (%w): %v", ErrUnconfirmed, err, methods.Join(answers))
	case heir != "" && hasParts:
		// After an uncertain answer, a second heir could count the parts again. Without any heir they only stay.
		ctx, cancel := s.node.WithTimeout(ctx, callTimeout)
		defer cancel()
		_, _ = inheritMethod.Call(ctx, s.node, heir, &last)
	}
	return nil
}

// patienceSeconds is the time after which Close gives up on a neighbour that takes no changes.
const patienceSeconds = 10

var errNoHeir = fmt.Errorf("all overlay peers have been failing for %d s", patienceSeconds)

// findHeir returns a neighbour that has all that the store has. The search is also over if none is needed.
func (s *Store) findHeir() (heir string, isOver bool, err error) {
	if !s.ledger.IsLoaded {
		return "", true, nil
	}
	if s.stage == stageEnding {
		return "", false, errClosed
	}
	if len(s.participants) == 0 {
		return "", true, s.checkLast()
	}
	err = errNoHeir
	for _, n := range s.neighbours {
		if n.isChosen && n.link.IsIdle() {
			return n.id, true, nil
		}
		if n.problemSeconds < patienceSeconds {
			err = nil
		}
	}
	return "", false, err
}

func (s *Store) neighbourProblems() (answers []hearsay.Answer[struct{}]) {
	for _, n := range s.neighbours {
		answers = append(answers, hearsay.Answer[struct{}]{Member: n.id, Err: cmp.Or(n.problem, hearsay.ErrNoAnswer)})
	}
	return answers
}

// handleInherit adds the parts of counters of a process that closes its store to the own parts. A store that closes
// refuses: its own heir would not know of the change.
func (s *Store) handleInherit(_ context.Context, last *clusterstatev1.Write) (*wire.Empty, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refusal != nil {
		return nil, s.refusal
	}
	if s.vetting != nil {
		return nil, ErrNotLoaded
	}
	defer s.settle()
	before := s.ledger.Changes()
	s.renewAfterGap()
	if !s.ledger.Inherit(s.node.Now().UnixMilli(), last.Writer, last.Number, s.isWhole()) {
		return nil, errors.New("the member has seen other writes of the caller")
	}
	s.hasInherited = true
	if s.custody.saved == before {
		s.custody.saved = s.ledger.Changes() // the sums are the same
	}
	return nil, nil
}

// end stops all work, and writes and closes the file. Further calls only wait for that.
func (s *Store) end(cause error) error {
	s.mu.Lock()
	s.stage, s.refusal = stageEnding, cmp.Or(s.refusal, cause)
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
	for _, detach := range s.detach {
		detach()
	}
	s.report()
	s.attachment.store.CompareAndSwap(s, nil)
	s.stopRunning()
	return err
}

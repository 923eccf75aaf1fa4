package clusterstate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/discard"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file stops a store without losing writes. Store.Close and the node's Leave both lead to stop, which has three steps:
//
//  1. tryBeginClose freezes the ledger, the local replica.
//  2. handOver waits until one sync peer (a member to which the store sends its changes) has everything. That successor
//     also inherits this process's subtotals of counters, so that restarts do not pile up entries. A store with a file then
//     waits until another file has everything too (store_volume.go).
//  3. shutDown saves and closes the file, and detaches the store from the node.
//
// If there is no successor, store_loss.go decides whether that is an error.

// Close hands the state over to another participant, if there is one, and then flushes and closes the file. The other
// participant also takes over this process's counter subtotals. Close abandons the handover when ctx is done or all
// overlay peers have been failing for 10 s. It waits up to 5 s longer than ctx for the file.
//
// The node's Leave does the same once its call handlers have returned, so the two can be called in either order. After
// Leave, Close returns the error of that handover. If the node stopped in any other way, Close can only flush the
// file. A second call returns nil.
//
// The store is closed even if Close fails. The error matches [ErrFile], or [ErrUnconfirmed] if no other member
// received the last changes, or those that did cannot save them. The last participant, or one whose node has stopped, gets
// ErrUnconfirmed only if it has no file, or if the others have fallen silent during the node's stop.
func (s *Store) Close(ctx context.Context) error {
	s.mu.Lock()
	isRepeated := s.wasCloseCalled
	s.wasCloseCalled = true
	s.mu.Unlock()
	switch {
	case !isRepeated:
		return s.stop(ctx)
	case s.node.Err() != nil:
		_ = s.shutDownInTime(ctx) // the first Close reports the error
		return nil
	}
	return wrap(s.await(ctx, func() (bool, error) { return s.closedErr != nil, nil }))
}

// stop closes the store for Close and for the node's Leave. The first caller does the handover, and both get its result.
func (s *Store) stop(ctx context.Context) error {
	if s.node.Err() == nil {
		if s.tryBeginClose() {
			_ = s.publish() // it fails only if the node has stopped
			err := s.handOver(ctx)
			if err == nil {
				err = s.markFileDiscardable(ctx)
			}
			s.finishHandover(err)
		}
	}
	err := s.await(ctx, func() (bool, error) { return s.isHandoverOver, s.handoverErr })
	switch {
	case err == nil || errors.Is(err, ErrUnconfirmed):
	// The handover has finished, and err is its result.
	case s.node.Err() != nil:
		err = s.checkLossWithoutHandover()
	default:
		err = fmt.Errorf("%w: the handover did not finish: %w", ErrUnconfirmed, err)
	}
	return wrap(errors.Join(err, s.shutDownInTime(ctx)))
}

func (s *Store) finishHandover(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isHandoverOver = true
	s.handoverErr = err
	s.signalProgress()
}

// fileGrace is how long Close still waits for the file after its context is done. The handover may have used up the
// context.
const fileGrace = 5 * time.Second

var errDiskHangs = fmt.Errorf("%w: the disk did not respond within %v", ErrFile, fileGrace)

// shutDownInTime runs shutDown, but stops waiting if the disk hangs, so that the node can still announce its leave.
func (s *Store) shutDownInTime(ctx context.Context) error {
	if s.node.Err() == nil {
		var result error
		done := make(chan struct{})
		s.node.Go(func() {
			defer close(done)
			result = s.shutDown(errClosed)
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
		return errDiskHangs // a stopped node has no timers, so another attempt could block for ever
	}
	return s.shutDown(errClosed)
}

// tryBeginClose makes the store refuse local writes and incoming changes. It returns false if the store is already closing.
func (s *Store) tryBeginClose() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closingErr != nil {
		return false
	}
	s.stage = stageHandingOver
	s.closingErr = errClosed
	s.ledger.IsClosing = true
	s.readParticipants()
	for _, peer := range s.peers {
		peer.link.Ping() // an idle link may lead to a member that has crashed
	}
	s.propagate()
	return true
}

// handOver waits until a successor has all changes, and asks it to inherit the local subtotals.
func (s *Store) handOver(ctx context.Context) error {
	var successor string
	err := s.await(ctx, func() (isOver bool, err error) {
		successor, isOver, err = s.findSuccessor()
		return isOver, err
	})
	s.mu.Lock()
	last := clusterstatev1.Write{Writer: s.ledger.ID(), Number: s.ledger.Head(s.ledger.ID())}
	hasSubtotals := len(s.ledger.Subtotals(last.Writer)) > 0
	answers := s.peerProblems()
	s.mu.Unlock()
	switch {
	case err != nil && s.node.Err() != nil:
		return s.checkLossWithoutHandover()
	case err != nil && len(answers) == 0:
		return fmt.Errorf("%w: no other member has received the last changes: %w", ErrUnconfirmed, err)
	case err != nil:
		return fmt.Errorf("%w: no other member has received the last changes (%w): %v", ErrUnconfirmed, err, methods.Join(answers))
	case successor != "" && hasSubtotals:
		// Never retry with another member: if only the response was lost, both would count the subtotals. If nobody inherits
		// them, they just remain as separate entries.
		ctx, cancel := s.node.WithTimeout(ctx, callTimeout)
		defer cancel()
		_, _ = inheritMethod.Call(ctx, s.node, successor, &last)
	}
	return nil
}

// handoverSeconds is how long a peer may refuse or miss changes until the handover stops waiting for it.
const handoverSeconds = 10

var errNoSuccessor = fmt.Errorf("all overlay peers have been failing for %d s", handoverSeconds)

// findSuccessor returns the ID of a sync peer that has all changes. isOver is true if it has found such a peer, or if there
// is nothing to hand over or nobody to take it. Without isOver or an error, the caller should keep waiting.
func (s *Store) findSuccessor() (successor string, isOver bool, err error) {
	if !s.ledger.IsLoaded {
		return "", true, nil
	}
	if s.stage == stageEnding {
		return "", false, errClosed
	}
	if len(s.participants) == 0 {
		return "", true, s.checkLossAsLast()
	}
	err = errNoSuccessor
	for _, peer := range s.peers {
		if peer.isNeeded && peer.link.IsIdle() {
			return peer.id, true, nil
		}
		if peer.problemSeconds < handoverSeconds {
			err = nil
		}
	}
	return "", false, err
}

// peerProblems returns, for an error message, why each sync peer lacks changes.
func (s *Store) peerProblems() (answers []hearsay.Answer[struct{}]) {
	for _, peer := range s.peers {
		answers = append(answers, hearsay.Answer[struct{}]{Member: peer.id, Err: cmp.Or(peer.problem, hearsay.ErrNoAnswer)})
	}
	return answers
}

// handleInherit takes over the subtotals of a member that closes its store; last is that member's final write. A store that
// is closing itself refuses, because its own successor would miss the change.
func (s *Store) handleInherit(_ context.Context, last *clusterstatev1.Write) (*wire.Empty, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closingErr != nil {
		return nil, s.closingErr
	}
	// Until the check ends, the ledger may still be discarded.
	if s.isCheckingFile() {
		return nil, ErrNotLoaded
	}
	defer s.propagate()
	before := s.ledger.Version()
	s.renewAfterClockJump()
	if !s.ledger.Inherit(s.node.Now().UnixMilli(), last.Writer, last.Number, s.isFullyConnected()) {
		return nil, errors.New("the member has seen other writes of the caller")
	}
	s.hasInheritedSubtotals = true
	if s.loss.savedElsewhere == before {
		s.loss.savedElsewhere = s.ledger.Version() // no counter has changed its value, so the saved state is still good
	}
	return nil, nil
}

// shutDown stops all work, and saves and closes the file. cause becomes the error of later operations. It may be called
// again, also concurrently; each call returns after the file is closed.
func (s *Store) shutDown(cause error) error {
	s.mu.Lock()
	s.stage = stageEnding
	s.closingErr = cmp.Or(s.closingErr, cause)
	s.dropPeers(func(*syncPeer) bool { return true })
	s.hasJoined = false // keeps readParticipants from choosing new peers
	s.mu.Unlock()

	err := s.flush()
	s.releaseFile()
	_ = s.publish() // it fails only if the node has stopped

	s.mu.Lock()
	s.closedErr = cmp.Or(s.closedErr, cause)
	s.signalProgress()
	s.mu.Unlock()
	for _, detach := range s.detach {
		detach()
	}
	s.report()
	// Stop routing the node's calls to this store, and allow another Open.
	s.attachment.store.CompareAndSwap(s, nil)
	s.stopRunning()
	return err
}

// joinLifecycle makes the node's readiness wait for the store, and its Leave close it.
func (s *Store) joinLifecycle() {
	host := s.runtime.Host
	leave := func(ctx context.Context) error {
		// Wait for a member that could take the state. If none appears, stop reports the loss.
		_, _ = nodeapi.HandOver(ctx, host, s.node, nodeapi.StoppingPart{Look: s.succession, RunsOn: s.runsOn, Successors: s.successors})
		return s.stop(ctx)
	}
	stopAnswering := discard.AddPart(host, s.node, s.answerAboutVolumes)
	s.mu.Lock() // Leave can begin at any time
	defer s.mu.Unlock()
	s.successors = host.TrackSuccessors(func(m hearsay.Member) bool { return takesPart(s.advertOf(m)) })
	s.detach = append(s.detach, s.successors.Close, stopAnswering, host.AddPart(s.need), hearsay.RuntimeOf(s.node).OnLeave(leave))
}

// need tells the node's readiness check what the store is still waiting for.
func (s *Store) need() nodeapi.Need {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ledger.IsLoaded {
		return nodeapi.Need{}
	}
	return nodeapi.Need{Text: "the node has not loaded the cluster state yet", IsEssential: true}
}

// succession tells Leave whether it can go on: there is nothing to hand over, or a member with a store is staying. The
// handover itself follows in stop.
func (s *Store) succession() (nodeapi.Succession, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closingErr != nil || !s.ledger.IsLoaded || s.ledger.Writers() == 0 {
		return nodeapi.HandedOver, nil
	}
	for id := range s.participants { // the order does not matter
		m, _ := s.node.View().Get(id)
		if nodeapi.IsStaying(m) {
			return nodeapi.HandedOver, nil
		}
	}
	return nodeapi.NoSuccessor, nil
}

// runsOn reports whether m has an open store.
func (s *Store) runsOn(m hearsay.Member) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, isParticipant := s.participants[m.ID]
	return isParticipant
}

package clusterstate

import (
	"context"
	"errors"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
)

// This file carries changes between stores. Each store sends to a few sync peers, which sync_topology.go chooses, and they
// pass the changes on. For each peer a ledger.Link decides what to send: it finds the differences between the two replicas
// (anti-entropy) and produces deltas, batches of changes that are merged atomically. The code here makes the link's Sync
// calls, with timeouts and backoff, and handles the Sync calls of other members.

const (
	// batchPause follows each delivered delta, so that further writes travel together. It is also the first step of every
	// backoff.
	batchPause = 10 * time.Millisecond
	// maxDeferredPause caps the backoff while the peer is receiving from another member or refuses requests.
	maxDeferredPause = time.Second
	// maxFailedPause caps the backoff after failed calls.
	maxFailedPause = 5 * time.Second
	// maxFullPause caps the backoff while the peer has no memory for a delta.
	maxFullPause = time.Minute

	// callTimeout is the timeout of a small request. For Sync it doubles with each failure, up to largeCallTimeout.
	callTimeout      = 2 * time.Second
	largeCallTimeout = time.Minute
	// largeCallBytes is the size above which a request is large.
	largeCallBytes = 2000
	// failuresForSubstitute is the number of failed calls in a row after which the store also syncs with a substitute. By
	// then, the failure detector has usually noticed a peer that has crashed.
	failuresForSubstitute = 2
)

// syncPeer is a member to which the store sends its changes. While its link is idle, it has no goroutine and no timer.
// Store.mu protects it.
type syncPeer struct {
	id string
	// link knows what the peer lacks, and builds the requests.
	link *ledger.Link

	// isNeeded is true while choosePeers selects the peer. Another peer stays only to finish a delta of several pages.
	isNeeded bool
	// isDropped is true once the peer has left Store.peers. A call or timer that is still under way then does nothing.
	isDropped bool
	// isBusy is true while runLink runs or a timer waits to resume it. It ensures one call at a time.
	isBusy bool
	// hasFile is true if the peer saves its state.
	hasFile bool
	// isClosing is true once a request from the peer has said that it is closing its store.
	isClosing bool

	// failures counts the failed calls since the last reply.
	failures int
	// pause is the latest backoff, or 0 after progress.
	pause time.Duration
	// problem is why the peer is not taking changes: the error of the last call, or errPeerFull. It is nil for a healthy
	// peer.
	problem error
	// problemSeconds is how long problem has been set.
	problemSeconds int
}

var errPeerFull = errors.New("its cluster state is full")

func (peer *syncPeer) isFailing() bool { return peer.failures >= failuresForSubstitute }

// wakePeer starts runLink if there is something to send, unless the link is already running or pausing.
func (s *Store) wakePeer(peer *syncPeer) {
	if !peer.isBusy && !peer.isDropped && !peer.link.IsIdle() {
		peer.isBusy = true
		s.node.Go(func() { s.runLink(peer) })
	}
}

// runLink sends requests to peer until its link is idle or must pause. It runs in its own goroutine, without s.mu.
func (s *Store) runLink(peer *syncPeer) {
	for {
		request, timeout := s.nextRequest(peer)
		if request == nil {
			return
		}
		if request.Size() > largeCallBytes {
			timeout = largeCallTimeout
		}
		ctx, cancel := s.node.WithTimeout(s.running, timeout)
		reply, err := syncMethod.Call(ctx, s.node, peer.id, request)
		cancel()
		if pause := s.noteReply(peer, request, reply, err); pause > 0 {
			s.node.After(pause, func() {
				s.mu.Lock()
				defer s.mu.Unlock()
				peer.isBusy = false
				s.wakePeer(peer)
			})
			return
		}
	}
}

// nextRequest returns the next request for peer. If there is none, it marks the peer as not busy and returns nil.
func (s *Store) nextRequest(peer *syncPeer) (request *clusterstatev1.Request, timeout time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if peer.isDropped || peer.link.IsIdle() {
		peer.isBusy = false
		return nil, 0
	}
	request = peer.link.Next()
	// Let the receiver check that both states belong to the same cluster (history.go).
	s.addHistoryProof(request, peer.id)
	return request, min(callTimeout<<min(peer.failures, 8), largeCallTimeout)
}

// noteReply handles the result of a Sync call, and returns the pause before the next call.
func (s *Store) noteReply(
	peer *syncPeer, request *clusterstatev1.Request, reply *clusterstatev1.Reply, err error,
) (pause time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if peer.isDropped {
		return 0
	}
	defer s.signalProgress()
	wasFailing := peer.isFailing()
	if err != nil {
		peer.failures++
		peer.problem = err
		s.counts.failedCalls++
		pause = peer.backOff(maxFailedPause)
	} else {
		peer.failures = 0
		pause = s.noteOutcome(peer, peer.link.Handle(request, reply))
		s.notePeerProgress(peer)
	}
	if peer.isFailing() != wasFailing {
		s.needsPeerChoice = true
		s.scheduleReconcile()
	}
	return pause
}

// noteOutcome updates the peer's problem and backoff after a reply, and returns the pause before the next call.
func (s *Store) noteOutcome(peer *syncPeer, outcome ledger.Outcome) (pause time.Duration) {
	if outcome == ledger.Full {
		peer.problem = errPeerFull
		peer.pause = max(peer.pause, maxDeferredPause)
		return peer.backOff(maxFullPause)
	}
	// A full peer still replies to comparisons. It has recovered only when it takes a delta or needs none.
	if peer.problem != errPeerFull || outcome == ledger.Delivered || peer.link.IsIdle() {
		if peer.problem != nil || outcome != ledger.Deferred {
			peer.pause = 0
		}
		peer.problem = nil
		peer.problemSeconds = 0
	}
	switch outcome {
	case ledger.Deferred:
		return peer.backOff(maxDeferredPause)
	case ledger.Delivered:
		s.counts.sentDeltas++
		return batchPause
	}
	return 0
}

// backOff doubles the pause up to limit, and returns it.
func (peer *syncPeer) backOff(limit time.Duration) time.Duration {
	peer.pause = min(max(2*peer.pause, batchPause), limit)
	return peer.pause
}

// completesDelta reports whether request had the last page of a delta, and the receiver has merged it.
func completesDelta(request *clusterstatev1.Request, reply *clusterstatev1.Reply) bool {
	isLastPage := request.Transfer != 0 && !request.HasMore
	return isLastPage && reply.Refusal == clusterstatev1.RefusalUnspecified
}

// handleSync passes a request from another member's link to the ledger. It refuses while the store is closing or its file
// is being checked, and it refuses writes from another cluster's state (history.go).
func (s *Store) handleSync(ctx context.Context, request *clusterstatev1.Request) (*clusterstatev1.Reply, error) {
	if err := s.checkSender(ctx, request); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closingErr != nil {
		return nil, s.closingErr
	}
	if s.isCheckingFile() {
		return nil, ErrNotLoaded
	}
	if !s.admits(request) {
		return nil, errForeign
	}
	defer s.propagate()
	s.renewAfterClockJump()
	reply, err := s.ledger.HandleRequest(request)
	// If the request has removed a counter, take the removed additions out of this process's share of that counter.
	s.ledger.FoldResets(s.node.Now().UnixMilli())
	if request.IsClosing {
		// The sender's last writes may soon exist only here, which Close must know (store_loss.go).
		s.noteHandover(hearsay.CallerID(ctx))
	}
	switch {
	case err != nil:
	// The request is malformed, and there is no reply to look at.
	case request.IsVetting:
		// The sender is checking whether its file belongs to this cluster. It needs the record of this state's last move to
		// other keys or seeds (the fork), and the time of the oldest entry.
		reply.Fork = s.fork()
		reply.Oldest = s.ledger.OldestStamp()
	case reply.Refusal == clusterstatev1.RefusalFull:
		s.noteFull()
	case completesDelta(request, reply) && !s.ledger.IsLoaded:
		// Before a store declares itself loaded, it waits for a complete delta from each peer (store_loading.go).
		s.syncedFrom[hearsay.CallerID(ctx)] = true
		s.scheduleReconcile()
	}
	return reply, err
}

package clusterstate

import (
	"context"
	"errors"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
)

const (
	// pace is the pause of a link after a delta, in which further writes gather.
	pace = 10 * time.Millisecond
	// The pause of a link doubles up to these times: while the neighbour defers it, after failed calls, and while the
	// neighbour is full.
	maxDeferredPause = time.Second
	maxFailedPause   = 5 * time.Second
	maxFullPause     = time.Minute

	// callTimeout is that of a small request. It doubles with each failure, up to that of a large one.
	callTimeout      = 2 * time.Second
	largeCallTimeout = time.Minute
	largeCallBytes   = 2000
	// failuresForDetour is so high that the crash of a neighbour is usually detected first.
	failuresForDetour = 2
)

// neighbour is a participant to which the store sends its changes. While its link is idle, it has no goroutine and no timer.
type neighbour struct {
	id   string
	link *ledger.Link
	// isBusy: a function serves the link, or a timer ends its pause.
	isChosen, isDropped, isBusy bool
	// isClosing: it has begun to hand its state over.
	hasFile, isClosing bool
	// failures counts the calls in a row without a reply.
	failures int
	pause    time.Duration
	// problem is the reason why the neighbour lacks changes, or nil.
	problem        error
	problemSeconds int
}

var errNeighbourFull = errors.New("its cluster state is full")

func (n *neighbour) isFailing() bool { return n.failures >= failuresForDetour }

// wake serves a neighbour if its link has work.
func (s *Store) wake(n *neighbour) {
	if !n.isBusy && !n.isDropped && !n.link.IsIdle() {
		n.isBusy = true
		s.node.Go(func() { s.serve(n) })
	}
}

// serve sends the requests of a link until it is idle or pauses.
func (s *Store) serve(n *neighbour) {
	for {
		request, timeout := s.nextRequest(n)
		if request == nil {
			return
		}
		if request.Size() > largeCallBytes {
			timeout = largeCallTimeout
		}
		ctx, cancel := s.node.WithTimeout(s.running, timeout)
		reply, err := syncMethod.Call(ctx, s.node, n.id, request)
		cancel()
		if pause := s.noteReply(n, request, reply, err); pause > 0 {
			s.node.After(pause, func() {
				s.mu.Lock()
				defer s.mu.Unlock()
				n.isBusy = false
				s.wake(n)
			})
			return
		}
	}
}

// nextRequest returns nil if the link has none.
func (s *Store) nextRequest(n *neighbour) (request *clusterstatev1.Request, timeout time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n.isDropped || n.link.IsIdle() {
		n.isBusy = false
		return nil, 0
	}
	request = n.link.Next()
	s.vouch(request, n.id)
	return request, min(callTimeout<<min(n.failures, 8), largeCallTimeout)
}

// noteReply handles the result of a call, and returns the pause before the next one.
func (s *Store) noteReply(n *neighbour, request *clusterstatev1.Request, reply *clusterstatev1.Reply, err error) (pause time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n.isDropped {
		return 0
	}
	defer s.signalProgress()
	wasFailing := n.isFailing()
	if err != nil {
		n.failures, n.problem = n.failures+1, err
		s.counts.failedCalls++
		pause = n.backOff(maxFailedPause)
	} else {
		n.failures = 0
		pause = s.noteOutcome(n, n.link.Handle(request, reply))
		s.noteCopy(n)
	}
	if n.isFailing() != wasFailing {
		s.needsChoice = true
		s.scheduleReview()
	}
	return pause
}

func (s *Store) noteOutcome(n *neighbour, outcome ledger.Outcome) (pause time.Duration) {
	if outcome == ledger.Full {
		n.problem, n.pause = errNeighbourFull, max(n.pause, maxDeferredPause)
		return n.backOff(maxFullPause)
	}
	if n.problem != errNeighbourFull || outcome == ledger.Delivered || n.link.IsIdle() {
		if n.problem != nil || outcome != ledger.Deferred {
			n.pause = 0
		}
		n.problem, n.problemSeconds = nil, 0
	}
	switch outcome {
	case ledger.Deferred:
		return n.backOff(maxDeferredPause)
	case ledger.Delivered:
		s.counts.sentDeltas++
		return pace
	}
	return 0
}

func (n *neighbour) backOff(limit time.Duration) time.Duration {
	n.pause = min(max(2*n.pause, pace), limit)
	return n.pause
}

// handleSync answers a request of another participant's link.
func (s *Store) handleSync(ctx context.Context, request *clusterstatev1.Request) (*clusterstatev1.Reply, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refusal != nil {
		return nil, s.refusal
	}
	if s.vetting != nil {
		return nil, ErrNotLoaded
	}
	if !s.admits(request, hearsay.CallerID(ctx)) {
		return nil, errForeign
	}
	defer s.settle()
	s.renewAfterGap()
	reply, err := s.ledger.Answer(request)
	s.ledger.TakeResets(s.node.Now().UnixMilli())
	if request.IsClosing {
		s.noteHandover(hearsay.CallerID(ctx))
	}
	switch {
	case err != nil:
	case request.IsVetting:
		reply.Fork, reply.Oldest = s.fork(), s.ledger.OldestStamp()
	case reply.Refusal == clusterstatev1.RefusalFull:
		s.noteFull()
	case reply.Refusal == clusterstatev1.RefusalUnspecified && request.Transfer != 0 && !request.HasMore && !s.ledger.IsLoaded:
		s.heard[hearsay.CallerID(ctx)] = true
		s.scheduleReview()
	}
	return reply, err
}

package sharded

import (
	"context"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// maxRequestRetryInterval is the longest time between two attempts of a request. A handover takes milliseconds, but after
// a crash all requests for the keys of a member wait for seconds.
const maxRequestRetryInterval = 250 * time.Millisecond

// maxRelays is the number of members through which a read is tried if its link is missing.
const maxRelays = 3

// routed is a request on its way to the holder of its key, by HTTP or by calls.
type routed struct {
	operation
	// isRepeatable: it is tried again after an attempt that may have run.
	isRepeatable bool
	// isScan: it reads a whole shard, whose number is its key. operation.run gets access to each key by itself.
	isScan bool
	// failure is set by operation.run if the attempt has no answer.
	failure error
	// ctx is that of the present attempt, for operation.run.
	ctx context.Context
	// forward passes it to another member. The error is a refusal.
	forward func(ctx context.Context, to *member, op *shardedv1.Operation) error
	// try, unless nil, replaces the attempt for a key.
	try func(ctx context.Context) error
}

// route asks the holder of a key until there is an answer. The error is a *refusal.
func (s *Service) route(ctx context.Context, r *routed) *refusal {
	ctx, cancel := s.node.WithTimeout(ctx, s.config.Timeout)
	defer cancel()
	timeout := s.config.Timeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = deadline.Sub(s.clock.wall())
	}
	end := s.node.Now().Add(timeout)
	// An attempt that begins shortly before the end would only leave a doubt.
	margin := timeout / 20
	if r.isChange {
		if s.isAbandoned(ctx) {
			return refusalOf(refusef("the request has ended before %s could begin it", s.node.ID()))
		}
		r.id = s.newNumber()
	}
	var doubt *refusal // of the last attempt that may have made the change
	for wait := retryInterval; ; wait = min(wait+wait/2, maxRequestRetryInterval) {
		now := s.node.Now()
		r.isRepeat = doubt != nil
		if !r.isRepeat {
			r.firstTried = now
		}
		err := s.attempt(ctx, r, end.Sub(now)-margin/2, true)
		if err == nil {
			return nil
		}
		last := refusalOf(err)
		last.mayHaveChanged = last.mayHaveChanged && r.isChange
		if last.mayHaveChanged {
			doubt = last
		}
		if last.isFinal || doubt != nil && !r.isRepeatable || end.Sub(s.node.Now()) < wait+margin || s.pause(ctx, wait, nil) != nil {
			if doubt != nil && !last.isFinal {
				return doubt
			}
			last.mayHaveChanged = doubt != nil
			return last
		}
	}
}

// wakeTime is how long changes wait after a pause of this process.
const wakeTime = 100 * time.Millisecond

// isAbandoned reports whether the client of a new change has gone. One that has waited in a socket during a pause may have been
// repeated elsewhere and overwritten since, and a server needs a moment to notice that its connection is closed.
func (s *Service) isAbandoned(ctx context.Context) bool {
	top, now := s.topology.Load(), s.node.Now()
	if (top.isBeforePause(now) || now.Sub(top.awakeSince).Abs() < wakeTime) && !s.inside.IsClosed() {
		_ = s.pause(ctx, wakeTime, nil)
	}
	return ctx.Err() != nil
}

// attempt gives a request to the first owner of its key, which has some time for it. With mayRelay, a read for a member to
// which there is no link goes through a third one.
func (s *Service) attempt(ctx context.Context, r *routed, timeout time.Duration, mayRelay bool) error {
	if err := s.binding.typeProblem(); err != nil {
		return err
	}
	if r.try != nil {
		return r.try(ctx)
	}
	owner := s.ownerOf(r)
	if owner == s.node.ID() {
		return s.serve(ctx, r)
	}
	if owner == "" || !s.onlyForwards() && !s.inside.InContact() {
		return s.noContact()
	}
	top := s.topology.Load()
	to := top.member(owner)
	if to == nil {
		return refusef("%s does not know %s as a member of the placement yet", top.self, owner)
	}
	op := &shardedv1.Operation{Key: []byte(r.key), ID: r.id, IsRepeat: r.isRepeat, Timeout: uint64(max(timeout.Microseconds(), 1))}
	if r.isRepeat {
		op.Age = uint64(max(s.node.Now().Sub(r.firstTried).Microseconds(), 0))
	}
	if !s.links.isMissing(owner) {
		err := r.forward(ctx, to, op)
		if err == nil || r.isChange || !s.links.isMissing(owner) {
			return err
		}
	}
	if r.isChange || !mayRelay {
		return s.links.missingLink(owner)
	}
	op.IsRelay = true
	relays := slices.DeleteFunc(slices.Clone(top.others), func(m *member) bool {
		return m.isV1() || s.links.isMissing(m.ID) || m.Status != hearsay.StatusUp || !m.Available()
	})
	for i, first := 0, s.newNumber(); i < min(len(relays), maxRelays); i++ {
		if r.forward(ctx, relays[(first+uint64(i))%uint64(len(relays))], op) == nil {
			return nil
		}
	}
	return s.links.missingLink(owner)
}

// ownerOf returns the first owner for a request, or "".
func (s *Service) ownerOf(r *routed) string {
	if !r.isScan {
		return s.shards.Owner([]byte(r.key))
	}
	if sh := s.scannedShard(r.key); sh != nil {
		return s.topology.Load().first(sh.number)
	}
	return ""
}

// onlyForwards reports whether this node has no lease and needs none: it is an observer, or delays its return.
func (s *Service) onlyForwards() bool { return s.node.Observer() || s.topology.Load().isReturning }

// serve runs a request on this member.
func (s *Service) serve(ctx context.Context, r *routed) error {
	r.ctx, r.failure = ctx, nil
	if r.isScan {
		r.run(0)
	} else if err := s.use(ctx, &r.operation); err != nil {
		return err
	}
	return r.failure
}

// serveFor runs or relays a request that another member has forwarded.
func (s *Service) serveFor(ctx context.Context, r *routed, op *shardedv1.Operation) error {
	timeout := time.Duration(min(op.Timeout, uint64(24*time.Hour/time.Microsecond))) * time.Microsecond
	timeout -= min(timeout/20, maxRequestRetryInterval) // for the way back
	ctx, cancel := s.node.WithTimeout(ctx, timeout)
	defer cancel()
	r.key, r.id, r.isRepeat = string(op.Key), op.ID, op.IsRepeat
	if r.isRepeat {
		r.firstTried = s.node.Now().Add(-durationOf(op.Age, time.Microsecond))
	}
	if op.IsRelay && !r.isChange {
		return s.attempt(ctx, r, timeout, false)
	}
	return s.serve(ctx, r)
}

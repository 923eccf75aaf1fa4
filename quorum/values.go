package quorum

import (
	"context"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// The holder of a lock can store a value with it in the replicated table, for later holders to read. Sharded services
// record there which members have a shard's data. Reads and writes name the holder's fencing token, and succeed only
// while the lock has that token. This file has both sides of the call. Writes have versions, so repeating one is
// harmless.

// access is a pending read or write of a lock's value. Accesses that arrive during one call to the Raft leader share the
// next call.
type access struct {
	// ctx is the caller's context. The access is retried until ctx ends.
	ctx context.Context
	// value has the lock's slot and token. Its Version is 0 for a read.
	value quorumv1.Value
	// done is closed when result is set.
	done chan struct{}
	// result is what a read has returned.
	result locks.Value
}

func (a *access) isAnsweredBy(done quorumv1.Value) bool {
	return done.Slot == a.value.Slot && done.Token == a.value.Token && done.Version == a.value.Version
}

// maxAccesses limits the reads and writes of one call.
const maxAccesses = 1024

// maxHalvings is how often maxAccesses is halved after a failed call, which may have been too large for its link. Each
// success doubles the limit again.
const maxHalvings = 6

// Read implements locks.Set.
func (s *lockSet) Read(ctx context.Context, slot int, token uint64) (locks.Value, error) {
	return s.access(ctx, quorumv1.Value{Slot: uint32(slot), Token: token})
}

// Write implements locks.Set.
func (s *lockSet) Write(ctx context.Context, slot int, token, version uint64, data []byte) error {
	_, err := s.access(ctx, quorumv1.Value{Slot: uint32(slot), Token: token, Version: version, Data: data})
	return err
}

// access queues a read or write, and waits for its result.
func (s *lockSet) access(ctx context.Context, value quorumv1.Value) (locks.Value, error) {
	a := &access{ctx: ctx, value: value, done: make(chan struct{})}
	s.g.do(func() {
		s.accesses = append(s.accesses, a)
		if !s.isAccessing {
			s.isAccessing = true
			s.g.node.Go(s.sendAccesses)
		}
	})
	if err := s.g.node.WaitSignal(ctx, a.done); err != nil {
		return locks.Value{}, err
	}
	return a.result, nil
}

// sendAccesses calls the leader until no access is left. After a failure, it tries the next voter as a relay.
func (s *lockSet) sendAccesses() {
	for g := s.g; ; {
		var request *quorumv1.Access
		var target string
		var interval time.Duration
		g.do(func() {
			targets := g.targets()
			request = s.nextAccess()
			target = targets[s.accessFailures%len(targets)]
			interval = g.session.interval
			s.isAccessing = request != nil
		})
		if request == nil {
			return
		}
		response, err := g.callAccess(target, interval, request)
		if err == nil && len(response.Done) > 0 {
			g.do(func() { s.finishAccesses(response) })
			continue
		}
		g.do(func() {
			s.accessFailures++
			s.accessHalvings = maxHalvings
		})
		g.sleep(context.Background(), interval/beatsPerInterval)
	}
}

// nextAccess returns the request for the oldest accesses, or nil if there are none.
func (s *lockSet) nextAccess() *quorumv1.Access {
	s.accesses = slices.DeleteFunc(s.accesses, func(a *access) bool { return a.ctx.Err() != nil })
	if len(s.accesses) == 0 {
		return nil
	}
	values := &quorumv1.Values{Name: s.name, Width: uint32(len(s.tokens))}
	size := 0
	for _, a := range s.accesses[:min(len(s.accesses), maxAccesses>>s.accessHalvings)] {
		values.Values = append(values.Values, a.value)
		size = size + a.value.Size()
		if size > partBytes {
			break
		}
	}
	return &quorumv1.Access{Group: s.g.id(), Values: values}
}

// finishAccesses completes the accesses that a response lists as done. The list has the order of the request, but may
// skip some.
func (s *lockSet) finishAccesses(response *quorumv1.Accessed) {
	s.accessHalvings = max(s.accessHalvings-1, 0)
	done := response.Done
	s.accesses = slices.DeleteFunc(s.accesses, func(a *access) bool {
		if len(done) == 0 || !a.isAnsweredBy(done[0]) {
			return false
		}
		a.result = locks.Value{Data: done[0].Data, OtherSlots: int(response.OtherWidth)}
		done = done[1:]
		close(a.done)
		return true
	})
}

func (g *Group) callAccess(target string, interval time.Duration, request *quorumv1.Access) (*quorumv1.Accessed, error) {
	if target == g.node.ID() {
		return g.handleAccess(context.Background(), request)
	}
	return call(context.Background(), g, interval, accessMethod, target, request)
}

// handleAccess is the handler of accessMethod. The Raft leader adds the writes to its next command, and responds when
// they are applied. A follower relays the request.
func (g *Group) handleAccess(ctx context.Context, request *quorumv1.Access) (*quorumv1.Accessed, error) {
	response := new(quorumv1.Accessed)
	values := request.Values
	if values == nil {
		return response, nil
	}
	var l *leader
	relayTo, interval := "", g.interval
	g.do(func() {
		l, relayTo = g.route(request.Group, request.IsRelayed)
		if l != nil && l.hasPendingWrites(values) {
			l.writes = append(l.writes, *values)
			l.mayNeedCommand = true
		}
		interval = g.session.interval
	})
	if relayTo != "" {
		return call(ctx, g, interval, accessMethod, relayTo, &quorumv1.Access{Group: request.Group, Values: values, IsRelayed: true})
	}
	if l == nil {
		return response, nil
	}
	ctx, cancel := g.node.WithTimeout(ctx, callIntervals*interval)
	defer cancel()
	_ = g.await(ctx, func() bool { return l.r.leader != l || !l.hasPendingWrites(values) }) // the caller repeats what is not done
	g.do(func() { response = l.answerAccess(values) })
	return response, nil
}

// hasPendingWrites reports whether any of values is a valid write that the table does not have yet.
func (l *leader) hasPendingWrites(values *quorumv1.Values) bool {
	return slices.ContainsFunc(values.Values, func(v quorumv1.Value) bool { return l.r.table.Accepts(values, v) })
}

// answerAccess lists the reads and writes that are done. It is right even if this leader has been deposed: it reports
// only committed state, and a table in which the lock has the caller's token has all writes of earlier holders.
func (l *leader) answerAccess(values *quorumv1.Values) *quorumv1.Accessed {
	table, size := l.r.table, 0
	response := &quorumv1.Accessed{OtherWidth: table.OtherWidth(values)}
	for _, v := range values.Values {
		if !table.IsHolder(values, v) || table.Accepts(values, v) || size > partBytes {
			continue
		}
		v.Data = nil
		if v.Version == 0 {
			v.Data = table.Value(values, v.Slot).Data
		}
		response.Done = append(response.Done, v)
		size = size + v.Size()
	}
	return response
}

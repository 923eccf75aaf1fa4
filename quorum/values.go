package quorum

import (
	"context"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// access is a read or write of a lock's value. Those that arrive during one call to the leader share the next.
type access struct {
	ctx   context.Context
	value quorumv1.Value
	// done is closed when result is set.
	done   chan struct{}
	result locks.Value
}

// maxAccesses limits the reads and writes of one call.
const maxAccesses = 1024

// A call that has failed may have been too long for its link. The limit is then halved maxHalvings times, and doubles with each success.
const maxHalvings = 6

func (s *lockSet) Read(ctx context.Context, slot int, token uint64) (locks.Value, error) {
	return s.access(ctx, quorumv1.Value{Slot: uint32(slot), Token: token})
}

func (s *lockSet) Write(ctx context.Context, slot int, token, version uint64, data []byte) error {
	_, err := s.access(ctx, quorumv1.Value{Slot: uint32(slot), Token: token, Version: version, Data: data})
	return err
}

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
		var period time.Duration
		g.do(func() {
			targets := g.targets()
			request, target, period = s.nextAccess(), targets[s.accessFailures%len(targets)], g.session.period
			s.isAccessing = request != nil
		})
		if request == nil {
			return
		}
		answer, err := g.callAccess(target, period, request)
		if err == nil && len(answer.Done) > 0 {
			g.do(func() { s.finishAccesses(answer) })
			continue
		}
		g.do(func() {
			s.accessFailures++
			s.accessHalvings = maxHalvings
		})
		g.sleep(context.Background(), period/beatsPerPeriod)
	}
}

// nextAccess returns the request for the oldest accesses, or nil if there are none.
func (s *lockSet) nextAccess() *quorumv1.Access {
	s.accesses = slices.DeleteFunc(s.accesses, func(a *access) bool { return a.ctx.Err() != nil })
	if len(s.accesses) == 0 {
		return nil
	}
	values, size := &quorumv1.Values{Name: s.name, Width: uint32(len(s.tokens))}, 0
	for _, a := range s.accesses[:min(len(s.accesses), maxAccesses>>s.accessHalvings)] {
		values.Values, size = append(values.Values, a.value), size+a.value.Size()
		if size > partBytes {
			break
		}
	}
	return &quorumv1.Access{Group: s.g.id(), Values: values}
}

// finishAccesses ends the accesses of an answer, which has them in the order of the request.
func (s *lockSet) finishAccesses(answer *quorumv1.Accessed) {
	s.accessHalvings = max(s.accessHalvings-1, 0)
	done := answer.Done
	s.accesses = slices.DeleteFunc(s.accesses, func(a *access) bool {
		if len(done) == 0 || done[0].Slot != a.value.Slot || done[0].Token != a.value.Token || done[0].Version != a.value.Version {
			return false
		}
		a.result, done = locks.Value{Data: done[0].Data, OtherSlots: int(answer.OtherWidth)}, done[1:]
		close(a.done)
		return true
	})
}

func (g *Group) callAccess(target string, period time.Duration, request *quorumv1.Access) (*quorumv1.Accessed, error) {
	if target == g.node.ID() {
		return g.handleAccess(context.Background(), request)
	}
	return call(context.Background(), g, period, accessMethod, target, request)
}

func (g *Group) handleAccess(ctx context.Context, request *quorumv1.Access) (*quorumv1.Accessed, error) {
	answer, of := new(quorumv1.Accessed), request.Values
	if of == nil {
		return answer, nil
	}
	var l *leader
	relayTo, period := "", g.period
	g.do(func() {
		l, relayTo = g.route(request.Group, request.IsRelayed)
		if l != nil && l.lacks(of) {
			l.writes, l.mustDispatch = append(l.writes, *of), true
		}
		period = g.session.period
	})
	if relayTo != "" {
		return call(ctx, g, period, accessMethod, relayTo, &quorumv1.Access{Group: request.Group, Values: of, IsRelayed: true})
	}
	if l == nil {
		return answer, nil
	}
	ctx, cancel := g.node.WithTimeout(ctx, callPeriods*period)
	defer cancel()
	_ = g.await(ctx, func() bool { return l.r.leader != l || !l.lacks(of) }) // the caller repeats what is not done
	g.do(func() { answer = l.answerAccess(of) })
	return answer, nil
}

// lacks reports whether some writes are still to be applied.
func (l *leader) lacks(of *quorumv1.Values) bool {
	return slices.ContainsFunc(of.Values, func(v quorumv1.Value) bool { return l.r.table.Accepts(of, v) })
}

// answerAccess needs no leadership, because it reports only what is committed.
func (l *leader) answerAccess(of *quorumv1.Values) *quorumv1.Accessed {
	table, size := l.r.table, 0
	answer := &quorumv1.Accessed{OtherWidth: table.OtherWidth(of)}
	for _, v := range of.Values {
		if !table.IsHolder(of, v) || table.Accepts(of, v) || size > partBytes {
			continue
		}
		v.Data = nil
		if v.Version == 0 {
			v.Data = table.Value(of, v.Slot).Data
		}
		answer.Done, size = append(answer.Done, v), size+v.Size()
	}
	return answer
}

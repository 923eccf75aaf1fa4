package sharded

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyhttp"
)

// This file takes a request of Service.All to every member, and checks that each shard is in exactly one of their responses.

// allAtOnce is the number of members that Service.All asks at the same time.
const allAtOnce = 8

// RouteToAll implements keyhttp.Router.
func (h *httpCalls) RouteToAll(ctx context.Context, q *keyhttp.Request) *keyhttp.Failure {
	r := &routedRequest{}
	r.isWrite = q.Effect() != keyhttp.Reads
	r.try = func(ctx context.Context, timeout time.Duration) error {
		return h.askAll(ctx, q, h.s.node.Now().Add(timeout))
	}
	return failureOf(h.s.route(ctx, r))
}

// runPart runs the handler of All on this member, and returns the shards that the member has served from its start to its end.
func (s *Service) runPart(ctx context.Context, q *keyhttp.Request) (shardSet, error) {
	before := s.serving()
	q.Run(ctx)
	if ctx.Err() != nil { // the handler may have listed only some keys
		return nil, refusef("the request ended while its handler was running on %s", s.node.ID())
	}
	served := newShardSet(len(s.all))
	for shard, t := range s.serving() {
		if t.tenure != nil && t == before[shard] {
			served.Add(shard)
		}
	}
	return served, nil
}

// servingSpan identifies a time in which this member serves a shard without interruption. Equal values at two moments show
// that it has served in between.
type servingSpan struct {
	// tenure is the member's time as the leaseholder, or nil if it does not serve.
	*tenure
	// gaps is the count of that tenure's interruptions at the moment.
	gaps int
}

// serving returns the present span of each shard.
func (s *Service) serving() []servingSpan {
	all := make([]servingSpan, len(s.all))
	for i, sh := range s.all {
		sh.mu.Lock()
		if t := sh.tenure; sh.isServed() && s.shards.Fence(i) == t.fence && !t.lacksKeys() {
			all[i] = servingSpan{t, t.gaps}
		}
		sh.mu.Unlock()
	}
	return all
}

func (s *Service) servesAnyShard() bool {
	return slices.ContainsFunc(s.serving(), func(span servingSpan) bool { return span.tenure != nil })
}

// askAll runs the handler of All on all members, and sets the joined response. The members must answer by end.
func (h *httpCalls) askAll(ctx context.Context, q *keyhttp.Request, end time.Time) error {
	s := h.s
	top := s.topology.Load()
	// A member that delays its return after a partition forwards requests without a lease.
	if !top.isReturning && !s.placement.InContact() {
		return s.noContact()
	}
	members := s.membersForAll(top)
	join, served := keyhttp.NewJoin(q), make([]int, len(s.all))
	for group := range slices.Chunk(members, allAtOnce) {
		parts, err := h.askSome(ctx, join, group, end)
		if err != nil {
			// inDoubt marks an error as coming from a request that may have run.
			return inDoubt(err)
		}
		for _, part := range parts {
			if !join.TryAdd(part.request) {
				return nil
			}
			for shard := range served {
				if part.served.Has(shard) {
					served[shard]++
				}
			}
		}
	}
	if shard := slices.IndexFunc(served, func(count int) bool { return count != 1 }); shard >= 0 {
		return inDoubt(refusef("shard %d was served by %d members, so the response could omit or duplicate keys",
			shard, served[shard]))
	}
	join.Finish()
	return nil
}

// membersForAll returns the members that run the handler of All, sorted by ID. nil stands for this member. It leaves out those that
// have no replica and get none, because they have drained, or a filter excludes them.
func (s *Service) membersForAll(top *topology) []*member {
	members := slices.DeleteFunc(slices.Clone(top.others), func(m *member) bool {
		isOut := !top.eligible[m.ID] && m.replicas.IsEmpty()
		return isOut || !m.runsService()
	})
	isOut := !top.eligible[top.self] && s.hasNothing()
	if isOut || top.isReturning {
		return members
	}
	at, _ := slices.BinarySearchFunc(members, top.self, func(m *member, id string) int { return strings.Compare(m.ID, id) })
	return slices.Insert(members, at, nil)
}

// memberPart is one member's share of a request of All.
type memberPart struct {
	request *keyhttp.Request
	// served has the shards that the member has served while its handler ran.
	served shardSet
	err    error
}

// askSome runs the handler of All on some members at the same time. nil stands for this member.
func (h *httpCalls) askSome(ctx context.Context, join *keyhttp.Join, members []*member, end time.Time) ([]memberPart, error) {
	s := h.s
	parts, done := make([]memberPart, len(members)), make(chan struct{})
	var open atomic.Int32
	open.Store(int32(len(members)))
	ask := func(i int) {
		parts[i].served, parts[i].err = h.askOne(ctx, members[i], parts[i].request, end)
		if open.Add(-1) == 0 {
			close(done)
		}
	}
	for i, m := range members {
		parts[i].request = join.NewPart()
		if m != nil {
			s.node.Go(func() { ask(i) })
		}
	}
	if own := slices.Index(members, nil); own >= 0 {
		ask(own)
	}
	if err := s.node.WaitSignal(context.WithoutCancel(ctx), done); err != nil { // the requests end with ctx
		return nil, err
	}
	for _, part := range parts {
		if part.err != nil {
			return nil, part.err
		}
	}
	return parts, nil
}

func (h *httpCalls) askOne(ctx context.Context, m *member, q *keyhttp.Request, end time.Time) (shardSet, error) {
	s := h.s
	switch {
	case m == nil:
		return s.runPart(ctx, q)
	case s.links.isMissing(m.ID):
		return nil, s.links.missingLink(m.ID)
	}
	op := &shardedv1.Operation{Timeout: uint64(max(end.Sub(s.node.Now()).Microseconds(), 1))}
	return h.send(ctx, m, &shardedv1.HTTPCall{Operation: op, IsForAll: true}, q)
}

package sharded

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
)

// allAtOnce is the number of members that Service.All asks at the same time.
const allAtOnce = 8

// All returns a handler that runs the given one on every member and concatenates the responses in node ID order. Use
// it for listings, with each member reporting the keys that it holds:
//
//	mux.Handle("GET /keys", service.All(handler))
//
// The result is accepted only if exactly one member served each shard while the handlers ran. Otherwise the request
// is retried as in Handler, and eventually fails with 503 or 504. If a handler responds with status 300 or above,
// only that response is returned.
//
// The handler runs concurrently with requests for single keys. It must not write, and may see unconfirmed writes.
// Range, conditional and encoding headers are removed; to compress the response, wrap the result of All.
func (s *Service) All(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.web.accept(w, r, func(q *request) *answer {
			q.handler = handler
			if q.from != fromClient {
				q.serveAll(r.Context())
				return q.answer
			}
			q.try = func(ctx context.Context) error { return q.askAll(ctx) }
			if problem := s.route(r.Context(), &q.routed); problem != nil {
				return problem.answer()
			}
			return q.answer
		})
	})
}

// serveAll runs the handler of All on this member.
func (q *request) serveAll(ctx context.Context) {
	before := q.s.serving()
	q.runHandler(ctx)
	q.served = newShardSet(len(q.s.all))
	for shard, t := range q.s.serving() {
		if t.term != nil && t == before[shard] {
			q.served.add(shard)
		}
	}
}

// service is a time in which a shard is served without a gap.
type service struct {
	*term
	gaps int
}

// serving returns the present service of each shard, or an empty one.
func (s *Service) serving() []service {
	all := make([]service, len(s.all))
	for i, sh := range s.all {
		sh.mu.Lock()
		if t := sh.term; t != nil && t.isServing() && s.shards.Fence(i) == t.fence && !t.lacksKeys() {
			all[i] = service{t, t.gaps}
		}
		sh.mu.Unlock()
	}
	return all
}

// askAll runs the handler of All on all members, and sets the joined answer.
func (q *request) askAll(ctx context.Context) error {
	s := q.s
	top := s.topology.Load()
	members := slices.DeleteFunc(slices.Clone(top.others), func(m *member) bool {
		_, hasServer := m.Service(s.config.Service)
		return !hasServer || !inside.IsEligible(m.Member.Member) && m.copies.isEmpty() // it has drained, and its server may have ended
	})
	if !s.onlyForwards() {
		if !s.inside.InContact() {
			return s.noContact()
		}
		at, _ := slices.BinarySearchFunc(members, top.self, func(m *member, id string) int { return strings.Compare(m.ID, id) })
		members = slices.Insert(members, at, nil)
	}
	joined, served := newAnswer(), make([]int, len(s.all))
	joined.status = http.StatusOK
	for group := range slices.Chunk(members, allAtOnce) {
		parts, err := q.askSome(ctx, group)
		if err != nil {
			return inDoubt(err)
		}
		for _, part := range parts {
			if part.answer.status >= http.StatusMultipleChoices {
				q.answer = part.answer
				return nil
			}
			maps.Copy(joined.header, part.answer.header)
			_, _ = joined.Write(part.answer.body) // an answer that is too big becomes an error below
			for shard := range served {
				if part.served.has(shard) {
					served[shard]++
				}
			}
		}
	}
	if shard := slices.IndexFunc(served, func(count int) bool { return count != 1 }); shard >= 0 {
		return inDoubt(refusef("shard %d was served by %d members, so the response could omit or duplicate keys", shard, served[shard]))
	}
	for _, name := range []string{"Content-Length", "Accept-Ranges", "Etag", "Last-Modified"} { // they describe one part
		delete(joined.header, name)
	}
	q.answer = joined.complete(q.http.Method)
	return nil
}

// askSome runs the handler of All on some members at the same time. nil stands for this one.
func (q *request) askSome(ctx context.Context, members []*member) ([]*request, error) {
	s := q.s
	parts, done := make([]*request, len(members)), make(chan struct{})
	var open atomic.Int32
	open.Store(int32(len(members)))
	finish := func() {
		if open.Add(-1) == 0 {
			close(done)
		}
	}
	for i, m := range members {
		parts[i] = &request{s: q.s, routed: q.routed, http: q.http.Clone(ctx), content: q.content, handler: q.handler}
		for _, name := range []string{"Accept-Encoding", "Range", "If-None-Match", "If-Modified-Since"} { // only whole, plain parts can be joined
			delete(parts[i].http.Header, name)
		}
		if m != nil {
			s.node.Go(func() {
				defer finish()
				parts[i].problem = s.links.missingLink(m.ID)
				if !s.links.isMissing(m.ID) {
					parts[i].problem = s.peer(m).forward(ctx, nil, parts[i])
				}
			})
		}
	}
	if own := slices.Index(members, nil); own >= 0 {
		parts[own].serveAll(ctx)
		finish()
	}
	if err := s.node.WaitSignal(context.WithoutCancel(ctx), done); err != nil { // the requests end with ctx
		return nil, err
	}
	for _, part := range parts {
		if part.problem != nil {
			return nil, part.problem
		}
	}
	return parts, nil
}

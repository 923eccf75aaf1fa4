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
		s.web.accept(w, r, func(q *request) *bufferedResponse {
			q.handler = handler
			if q.from != fromClient {
				q.serveAll(r.Context())
				return q.response
			}
			q.try = func(ctx context.Context) error { return q.askAll(ctx) }
			if problem := s.route(r.Context(), &q.routedRequest); problem != nil {
				return problem.response()
			}
			return q.response
		})
	})
}

// serveAll runs the handler of All on this member, and notes the shards that the member has served from its start to its end.
func (q *request) serveAll(ctx context.Context) {
	before := q.s.serving()
	q.runHandler(ctx)
	q.served = newShardSet(len(q.s.all))
	for shard, t := range q.s.serving() {
		if t.tenure != nil && t == before[shard] {
			q.served.add(shard)
		}
	}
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

// askAll runs the handler of All on all members, and sets the joined response.
func (q *request) askAll(ctx context.Context) error {
	s := q.s
	top := s.topology.Load()
	members := slices.DeleteFunc(slices.Clone(top.others), func(m *member) bool {
		_, hasServer := m.Service(s.config.Service)
		hasDrained := !inside.IsEligible(m.Member.Member) && m.replicas.isEmpty() // so its server may have stopped
		return !hasServer || hasDrained
	})
	// A node that can hold shards runs the handler too. That needs a lease, for which InContact asks the placement.
	if !s.onlyForwards() {
		if !s.placement.InContact() {
			return s.noContact()
		}
		at, _ := slices.BinarySearchFunc(members, top.self, func(m *member, id string) int { return strings.Compare(m.ID, id) })
		members = slices.Insert(members, at, nil) // nil stands for this member
	}
	joined, served := newResponse(), make([]int, len(s.all))
	joined.status = http.StatusOK
	for group := range slices.Chunk(members, allAtOnce) {
		parts, err := q.askSome(ctx, group)
		if err != nil {
			// inDoubt marks an error as coming from a request that may have run.
			return inDoubt(err)
		}
		for _, part := range parts {
			if part.response.status >= http.StatusMultipleChoices {
				q.response = part.response
				return nil
			}
			maps.Copy(joined.header, part.response.header)
			_, _ = joined.Write(part.response.body) // a response that is too big becomes an error below
			for shard := range served {
				if part.served.has(shard) {
					served[shard]++
				}
			}
		}
	}
	if shard := slices.IndexFunc(served, func(count int) bool { return count != 1 }); shard >= 0 {
		return inDoubt(refusef("shard %d was served by %d members, so the response could omit or duplicate keys",
			shard, served[shard]))
	}
	for _, name := range []string{"Content-Length", "Accept-Ranges", "Etag", "Last-Modified"} { // they describe one part
		delete(joined.header, name)
	}
	q.response = joined.complete(q.http.Method)
	return nil
}

// askSome runs the handler of All on some members at the same time. nil stands for this member.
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
		parts[i] = &request{s: q.s, routedRequest: q.routedRequest, http: q.http.Clone(ctx), requestBody: q.requestBody, handler: q.handler}
		for _, name := range []string{"Accept-Encoding", "Range", "If-None-Match", "If-Modified-Since"} {
			// Only whole, plain parts can be joined.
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

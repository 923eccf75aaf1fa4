//lint:file-ignore SA1019 the member is a program for the released version

package compat

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// shardsFile has one exchange of each kind between members of package sharded.
const shardsFile = "shards.json"

// The kinds of exchanges.
const (
	firstPush   = "first push"
	dataPush    = "push with data"
	passingPush = "push that passes the shard"
	forwarded   = "request for the holder"
	misdirected = "request for a member that is not the holder"
	unconfirmed = "request whose change reaches no other copy"
	forAll      = "request for all members"
)

// exchange is an HTTP request of one member to another, with its answer.
type exchange struct {
	Method, URI string
	Status      int
	Request     content
	Answer      content
}

type content struct {
	Header http.Header
	Body   []byte
}

// TestReleasedShardRequests compares the requests between members of today with those of each
// release, and gives released ones to members of today.
func TestReleasedShardRequests(t *testing.T) {
	var today map[string]exchange
	synctest.Test(t, func(t *testing.T) { today = shardExchanges(t) })
	for _, r := range slices.DeleteFunc(releases(t), func(r release) bool { return r == firstRelease }) {
		t.Run(string(r), func(t *testing.T) {
			var released map[string]exchange
			readJSON(t, r.path(shardsFile), &released)
			for kind, e := range released {
				if !today[kind].has(e) {
					t.Errorf("%s is\n%+v, and was\n%+v", kind, today[kind], e)
				}
			}
			synctest.Test(t, func(t *testing.T) { replayShardRequests(t, released) })
		})
	}
}

// has reports whether an exchange has the method, path, status and headers of a released one.
func (e exchange) has(released exchange) bool {
	return e.Method == released.Method && e.URI == released.URI && e.Status == released.Status &&
		e.Request.hasHeaders(released.Request) && e.Answer.hasHeaders(released.Answer)
}

func (c content) hasHeaders(released content) bool {
	for name, values := range released.Header {
		if name != "Content-Type" && !slices.Equal(c.Header[name], values) { // net/http guesses the type from the body
			return false
		}
	}
	return true
}

func replayShardRequests(t *testing.T, released map[string]exchange) {
	c := newShardCluster(t)
	receiver := c.start("n2", addresses["n3"]) // without its seed, it holds nothing
	replay := func(kind string, m *shardMember) []byte {
		t.Helper()
		e := m.serve(t.Context(), released[kind])
		if !e.has(released[kind]) {
			t.Fatalf("%s is answered with\n%+v, and was with\n%+v", kind, e, released[kind])
		}
		return e.Answer.Body
	}
	for _, kind := range []string{firstPush, dataPush} {
		var reply hearsayv1.ShardReply
		must(t, reply.Unmarshal(replay(kind, receiver)))
		if reply.IsEqual != (kind == dataPush) {
			t.Errorf("after the %s, the digests are equal: %v", kind, reply.IsEqual)
		}
	}
	if value, _ := receiver.Save("kept"); string(value) != "välue" {
		t.Errorf("the pushed key has the value %q", value)
	}
	replay(misdirected, receiver)

	holder := c.start("n1")
	holder.request(http.MethodGet, "/keys/new", "") // waits until it holds the shard
	replay(forwarded, holder)
	if value, _ := holder.Save("new"); string(value) != "forwarded" {
		t.Errorf("the forwarded request has written %q", value)
	}
}

// shardExchanges returns an exchange of each kind. Two members have a copy of the only shard.
func shardExchanges(t *testing.T) map[string]exchange {
	c := newShardCluster(t)
	holder := c.start("n1")
	holder.request(http.MethodPut, "/keys/kept", "välue")
	holder.request(http.MethodPut, "/keys/deleted", "value")
	holder.request(http.MethodDelete, "/keys/deleted", "")
	other := c.start("n2", addresses["n1"])
	time.Sleep(testenv.Hung)
	if !holder.service.Shards().HoldsShard(0) {
		holder, other = other, holder
	}
	other.request(http.MethodPut, "/keys/new?query=1", "forwarded")
	other.request(http.MethodGet, "/keys", "")
	request := c.seen()[forwarded]
	c.note(misdirected, other.serve(t.Context(), request))

	c.isCut.Store(true)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	c.note(unconfirmed, holder.serve(ctx, request))
	c.isCut.Store(false)

	must(t, holder.service.Stop(testenv.Context(t)))
	exchanges := c.seen()
	for _, kind := range []string{firstPush, dataPush, passingPush, forwarded, forAll} {
		if _, ok := exchanges[kind]; !ok {
			t.Errorf("no member has sent a %s", kind)
		}
	}
	return exchanges
}

// shardCluster has members in a bubble. It carries their HTTP requests, and notes the first of each kind.
type shardCluster struct {
	t       *testing.T
	sockets memnet.Network
	members sync.Map // by address
	isCut   atomic.Bool

	mu        sync.Mutex
	exchanges map[string]exchange
}

func newShardCluster(t *testing.T) *shardCluster {
	return &shardCluster{t: t, exchanges: make(map[string]exchange)}
}

func (c *shardCluster) start(id string, seeds ...string) *shardMember {
	c.t.Helper()
	node := startNode(c.t, hearsay.Config{
		NodeID: id, Cluster: clusterName, Seeds: seeds, Services: map[string]string{"http": addresses[id]},
		Transport: udp.Config{Conn: listen(c.t, &c.sockets, addresses[id]), Insecure: true},
	})
	replica, err := hearsay.Open(node, placement.NewReplica())
	must(c.t, err)
	m := &shardMember{t: c.t}
	m.service, err = sharded.Open(node, replica, sharded.Config{
		Placement: placement.Config{Name: "notes", Shards: 1, Copies: 2},
		Service:   "http", Client: &http.Client{Transport: c}, Timeout: testenv.Hung,
	}, m)
	must(c.t, err)
	m.routes.Handle(sharded.Path, m.service)
	m.routes.Handle("/keys/{key}", m.service.Handler(keyOf, m))
	m.routes.Handle("/keys", m.service.All(m))
	c.members.Store(addresses[id], m)
	return m
}

// RoundTrip implements http.RoundTripper.
func (c *shardCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	m, isStarted := c.members.Load(r.URL.Host)
	if err != nil || !isStarted || c.isCut.Load() {
		return nil, errors.New("no connection")
	}
	e := m.(*shardMember).serve(r.Context(), exchange{Method: r.Method, URI: r.URL.RequestURI(), Request: content{r.Header, body}})
	if e.Status == http.StatusOK {
		c.note(kindOf(e), e)
	}
	return &http.Response{StatusCode: e.Status, Header: e.Answer.Header.Clone(), Body: io.NopCloser(bytes.NewReader(e.Answer.Body))}, nil
}

func kindOf(e exchange) string {
	var push hearsayv1.ShardPush
	switch {
	case e.Method == http.MethodGet:
		return forAll
	case e.Method == http.MethodPut || push.Unmarshal(e.Request.Body) != nil:
		return forwarded
	case push.Take > 0:
		return passingPush
	case len(push.Entries) > 0:
		return dataPush
	}
	return firstPush
}

func (c *shardCluster) note(kind string, e exchange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.exchanges[kind]; !ok {
		c.exchanges[kind] = e
	}
}

func (c *shardCluster) seen() map[string]exchange {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.exchanges)
}

// shardMember is a service with a value for each key.
type shardMember struct {
	t       *testing.T
	service *sharded.Service
	routes  http.ServeMux
	values  sync.Map
}

func keyOf(r *http.Request) string { return r.PathValue("key") }

// Save implements sharded.Store.
func (m *shardMember) Save(key string) ([]byte, error) {
	stored, _ := m.values.Load(key)
	value, _ := stored.([]byte)
	return value, nil
}

// Load implements sharded.Store.
func (m *shardMember) Load(key string, value []byte) error {
	m.values.Store(key, value)
	return nil
}

// ServeHTTP changes a key.
func (m *shardMember) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	switch r.Method {
	case http.MethodPut:
		value, _ := io.ReadAll(r.Body) // it is in memory
		m.values.Store(keyOf(r), value)
	case http.MethodDelete:
		m.values.Delete(keyOf(r))
	}
}

// serve returns an exchange with the answer of this member.
func (m *shardMember) serve(ctx context.Context, e exchange) exchange {
	r, w := httptest.NewRequestWithContext(ctx, e.Method, e.URI, bytes.NewReader(e.Request.Body)), httptest.NewRecorder()
	maps.Copy(r.Header, e.Request.Header)
	m.routes.ServeHTTP(w, r)
	e.Status, e.Answer = w.Code, content{w.Header(), w.Body.Bytes()}
	return e
}

// request sends the request of a client, which must succeed.
func (m *shardMember) request(method, uri, body string) {
	m.t.Helper()
	if e := m.serve(m.t.Context(), exchange{Method: method, URI: uri, Request: content{Body: []byte(body)}}); e.Status != http.StatusOK {
		m.t.Fatalf("%s %s: %d %s", method, uri, e.Status, e.Answer.Body)
	}
}

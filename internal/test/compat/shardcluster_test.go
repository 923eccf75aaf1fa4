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
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// placementName is the placement in the records. It has one shard with two copies, and n2 is its first owner.
const placementName = "notes"

// hosts has the addresses of the HTTP servers. They differ from those for gossip, and exist only in a shardCluster.
var hosts = map[string]string{"n1": "192.0.2.1", "n2": "192.0.2.2", "n3": "192.0.2.3"}

// clientHost is the host of no member.
const clientHost = "192.0.2.100"

// shardCluster has members in a bubble, and carries their HTTP requests in memory.
type shardCluster struct {
	t       *testing.T
	sockets memnet.Network
	seeds   []string
	servers sync.Map // a server for each address
	isCut   atomic.Bool
}

// server answers the request of a host.
type server interface {
	serve(ctx context.Context, from string, e exchange) exchange
}

func newShardCluster(t *testing.T) *shardCluster { return &shardCluster{t: t} }

func (c *shardCluster) startNode(id string) *hearsay.Node {
	c.t.Helper()
	node := startNode(c.t, hearsay.Config{
		NodeID: id, Cluster: clusterName, Seeds: slices.Clone(c.seeds), Services: map[string]string{"http": hosts[id] + ":80"},
		Transport: udp.Config{Conn: listen(c.t, &c.sockets, addresses[id]), Insecure: true},
	})
	c.seeds = append(c.seeds, addresses[id])
	return node
}

// shardMember is a member of today, with a value for each key.
type shardMember struct {
	cluster *shardCluster
	node    *hearsay.Node
	service *sharded.Service
	routes  http.ServeMux
	values  sync.Map
}

// start starts a member of today. change may be nil.
func (c *shardCluster) start(id string, change func(*sharded.Config)) *shardMember {
	c.t.Helper()
	m := &shardMember{cluster: c, node: c.startNode(id)}
	config := sharded.Config{Placement: placement.Config{Name: placementName, Shards: 1, Copies: 2}, Service: "http", Client: &http.Client{Transport: m}}
	if change != nil {
		change(&config)
	}
	var err error
	m.service, err = sharded.Start(m.node, config, m)
	must(c.t, err)
	m.routes.Handle(sharded.Path, m.service)
	m.routes.Handle("/keys/{key}", m.service.Handler(keyOf, m))
	m.routes.Handle("/keys", m.service.All(m))
	c.servers.Store(hosts[id]+":80", m)
	return m
}

// RoundTrip implements http.RoundTripper.
func (m *shardMember) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	to, isStarted := m.cluster.servers.Load(r.URL.Host)
	if err != nil || !isStarted || m.cluster.isCut.Load() {
		return nil, errors.New("no connection")
	}
	e := to.(server).serve(r.Context(), hosts[m.node.ID()], exchange{Method: r.Method, URI: r.URL.RequestURI(), Request: content{r.Header, body}})
	return &http.Response{StatusCode: e.Status, Header: e.Answer.Header.Clone(), ContentLength: -1, Body: io.NopCloser(bytes.NewReader(e.Answer.Body))}, nil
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

func (m *shardMember) serve(ctx context.Context, from string, e exchange) exchange {
	r, w := httptest.NewRequestWithContext(ctx, e.Method, e.URI, bytes.NewReader(e.Request.Body)), httptest.NewRecorder()
	maps.Copy(r.Header, e.Request.Header)
	r.RemoteAddr = from + ":40000"
	m.routes.ServeHTTP(w, r)
	e.Status, e.Answer = w.Code, content{w.Header(), w.Body.Bytes()}
	return e
}

// try sends the request of a client.
func (m *shardMember) try(method, uri, body string) exchange {
	return m.serve(m.cluster.t.Context(), clientHost, exchange{Method: method, URI: uri, Request: content{Body: []byte(body)}})
}

// request is try for a request that must succeed.
func (m *shardMember) request(method, uri, body string) {
	m.cluster.t.Helper()
	if e := m.try(method, uri, body); e.Status != http.StatusOK {
		m.cluster.t.Fatalf("%s %s: %d %s", method, uri, e.Status, e.Answer.Body)
	}
}

// unprovenMembers is the kind of the finding about released members.
const unprovenMembers = "shard_unproven_members"

// finding returns the text of a finding, or "".
func (m *shardMember) finding(kind string) string {
	findings, err := m.node.Findings()
	must(m.cluster.t, err)
	for _, f := range findings {
		if f.Kind == kind {
			return f.Problem + ": " + f.Remedy
		}
	}
	return ""
}

// releasedMember stands for a member of firstSharded. Like that, it publishes a placement without an annex. It keeps no data,
// and gives recorded answers. It is ready for the shard when a holder has filled its copy.
type releasedMember struct {
	node    *hearsay.Node
	host    string
	shards  *placement.Shards
	answers exchanges

	mu sync.Mutex
	// keyKind is the kind of the requests for keys.
	keyKind  string
	received []receivedRequest
}

type receivedRequest struct {
	kind string
	exchange
}

func (c *shardCluster) startReleased(id, name string, answers exchanges) *releasedMember {
	c.t.Helper()
	m := &releasedMember{node: c.startNode(id), host: hosts[id], answers: answers, keyKind: forwarded}
	var err error
	m.shards, err = placement.Start(m.node, placement.Config{Name: name, Shards: 1, Copies: 2, Handover: time.Hour})
	must(c.t, err)
	c.servers.Store(m.host+":80", m)
	return m
}

func (m *releasedMember) serve(_ context.Context, _ string, e exchange) exchange {
	m.mu.Lock()
	defer m.mu.Unlock()
	var push hearsayv1.ShardPush
	kind := firstPush
	switch {
	case e.Method == http.MethodGet:
		kind = forAll
	case e.Method != http.MethodPost:
		kind = m.keyKind
	case push.Unmarshal(e.Request.Body) != nil:
		e.Status = http.StatusBadRequest
		return e
	case push.Take > 0:
		kind = passingPush
		m.shards.Take(0, push.Take)
	case push.ReceiverCopy != 0:
		if kind = dataPush; push.IsHolder && push.IsLast {
			m.shards.SetReady(0)
		}
	}
	e.Status, e.Answer = m.answers[kind].Status, m.answers[kind].Answer
	m.received = append(m.received, receivedRequest{kind, e})
	return e
}

func (m *releasedMember) answerKeysAs(kind string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.keyKind = kind
}

func (m *releasedMember) firstOfEachKind() exchanges {
	m.mu.Lock()
	defer m.mu.Unlock()
	first := exchanges{}
	for _, r := range slices.Backward(m.received) {
		first[r.kind] = r.exchange
	}
	return first
}

// pushedKeys returns the keys of all pushes that it has accepted, sorted.
func (m *releasedMember) pushedKeys() (keys []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.received {
		var push hearsayv1.ShardPush
		if r.kind == dataPush && push.Unmarshal(r.Request.Body) == nil {
			for _, e := range push.Entries {
				keys = append(keys, e.Key)
			}
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

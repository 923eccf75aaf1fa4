package sharded

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/placementtest"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

// store is a service that keeps a text for each key.
type store map[string][]byte

func (s store) Save(key string) ([]byte, error) { return s[key], nil }

func (s store) Load(key string, saved []byte) error {
	if s[key] = saved; saved == nil {
		delete(s, key)
	}
	return nil
}

func (s store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch key := r.PathValue("key"); r.Method {
	case http.MethodGet:
		if s[key] == nil {
			w.WriteHeader(http.StatusNotFound)
		}
		_, _ = w.Write(s[key])
	case http.MethodDelete:
		delete(s, key)
	case http.MethodPost:
		body, _ := io.ReadAll(r.Body)
		s[key] = append(bytes.Clone(s[key]), body...)
	case http.MethodPatch:
		w.WriteHeader(http.StatusMethodNotAllowed)
	default:
		s[key], _ = io.ReadAll(r.Body)
	}
}

// setup describes a cluster.
type setup struct {
	seed          uint64
	nodes, copies int
	shards        int // 0 means 16
	seedNodes     int // of a deployment; 0 means all
	link          sim.Link
	// candidates is quorum.Config.Expect of the members, for their next starts. With 0, the client is the only voter, so that
	// the quorum outlives any faults of the members.
	candidates int
	// node returns the node on which a service starts. It may be nil.
	node func(*sim.Node) hearsay.AnyNode
	// configure changes the configuration of a service. It may be nil.
	configure func(*Config)
	// wrap returns the Store of a service. It may be nil.
	wrap func(*sim.Node, store) Store
	// prepare changes the configuration, and replaces the data and the Store. It may be nil.
	prepare func(*sim.Node, *Config) (store, Store, error)
	// options changes the simulation. It may be nil.
	options func(*sim.Options)
}

// cluster is a simulated cluster of services with a quorum. One more node is the client.
type cluster struct {
	// postponed, unless nil, starts without the service.
	postponed *sim.Node
	// dir is the directory of the quorum, for the next starts.
	dir string

	*sim.Cluster
	setup
	t        *testing.T
	client   *sim.Node
	services map[string]*Service // of the latest process, by node ID
	stores   map[string]store
	groups   map[string]*quorum.Group
	rule     placementtest.OneHolder
	log      bytes.Buffer
	// begun has the shards that Config.OnMissingData has named.
	begun []int
	// started is called after each start of a service. It may be nil.
	started func(*sim.Node, *Service)
	// handled is called after each request for a key, on the member that holds it. It may be nil.
	handled func(*sim.Node, *http.Request)
}

const clientID = "client"

// newCluster returns a cluster that has not run yet.
func newCluster(t *testing.T, s setup) (c *cluster, err error) {
	t.Log("seed", s.seed)
	s.shards = cmp.Or(s.shards, 16)
	c = &cluster{setup: s, t: t, services: map[string]*Service{}, stores: map[string]store{}, groups: map[string]*quorum.Group{}}
	options := sim.Options{Nodes: s.nodes, Seed: s.seed, Link: s.link, Main: c.start, Config: func(int) hearsay.Config {
		return hearsay.Config{Services: map[string]string{"http": ":80"}, DataDir: "data"}
	}}
	if s.options != nil {
		s.options(&options)
	}
	if c.Cluster, err = sim.New(options); err != nil {
		return nil, err
	}
	t.Cleanup(c.Close)
	c.client = c.Add(clientID)
	c.Always("one holder", c.rule.Check)
	return c, c.Run(0)
}

// simulate returns a cluster in which each shard has its copies.
func simulate(t *testing.T, s setup) *cluster {
	t.Helper()
	c, err := newCluster(t, s)
	if err != nil {
		t.Fatal(err)
	}
	c.until(c.isSettled)
	return c
}

// startQuorum starts the part of a node in the quorum.
func (c *cluster) startQuorum(n *sim.Node) (err error) {
	config := quorum.Config{Expect: c.candidates, Dir: c.dir}
	if n.ID() == clientID && c.candidates == 0 {
		config.Expect = 1
	} else if strings.HasPrefix(n.ID(), clientID) {
		return nil
	}
	c.groups[n.ID()], err = quorum.Start(n, config)
	return err
}

func (c *cluster) start(n *sim.Node) error {
	if n == c.postponed {
		return nil
	}
	if err := c.startQuorum(n); err != nil || strings.HasPrefix(n.ID(), clientID) {
		return err
	}
	config := Config{
		Placement: placement.Config{Shards: c.shards, Copies: c.copies, Quorum: c.groups[n.ID()]},
		Logger:    slog.New(slog.NewTextHandler(&c.log, nil)), OnMissingData: func(shards []int) { c.begun = append(c.begun, shards...) },
	}
	if c.configure != nil {
		c.configure(&config)
	}
	data := store{}
	wrapped := Store(data)
	if c.wrap != nil {
		wrapped = c.wrap(n, data)
	}
	if c.prepare != nil {
		var err error
		if data, wrapped, err = c.prepare(n, &config); err != nil {
			return err
		}
	}
	node := hearsay.AnyNode(n)
	if c.node != nil {
		node = c.node(n)
	}
	s, err := Start(node, config, wrapped)
	if err != nil {
		return err
	}
	if c.started != nil {
		c.started(n, s)
	}
	c.rule.Add(n, s.Shards())
	c.services[n.ID()], c.stores[n.ID()] = s, data
	mux := http.NewServeMux()
	mux.Handle("/keys/{key}", s.Handler(func(r *http.Request) string { return r.PathValue("key") }, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		data.ServeHTTP(w, r)
		if c.handled != nil {
			c.handled(n, r)
		}
	})))
	n.Handle(s.Routes(mux))
	return nil
}

func asCache(config *Config) { config.Cache = true }

func never() bool { return false }

func sleep(n *sim.Node, d time.Duration) { _ = n.Await(n.Context(d), never) }

// isSettled reports whether each shard has its copies.
func (c *cluster) isSettled() bool {
	held := 0
	for _, n := range c.Nodes() {
		s := c.services[n.ID()]
		if s == nil || !n.Running() {
			continue
		}
		if !s.shards.Table().Settled() {
			return false
		}
		for _, sh := range s.all {
			isOwner := slices.Contains(s.shards.Table().OwnersOf(sh.number), n.ID())
			if sh.hasReplica != isOwner || sh.garbage.Len() > 0 || isOwner && !sh.isComplete(s.topology.Load().lapses) {
				return false
			}
			if t := sh.tenure; t != nil {
				if !t.isServing() || !s.shards.HoldsShard(sh.number) || t.confirmed != sh.Changes || slices.ContainsFunc(t.followers, func(f *follower) bool { return f.isSending }) {
					return false
				}
				held++
			}
		}
	}
	return held == c.shards
}

// send sends a request of the client to a node.
func (c *cluster) send(method, node, key, value string) (status int, body string, err error) {
	ctx, cancel := c.client.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, fmt.Sprintf("http://%s/keys/%s", node, url.PathEscape(key)), bytes.NewReader([]byte(value)))
	if err != nil {
		return 0, "", err
	}
	response, err := c.client.Client().Do(request)
	if err != nil {
		return 0, "", err
	}
	content, err := io.ReadAll(response.Body)
	return response.StatusCode, string(content), err
}

func (c *cluster) until(condition func() bool) {
	c.t.Helper()
	if err := c.Until(condition, 2*time.Minute); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) run(d time.Duration) {
	c.t.Helper()
	if err := c.Run(d); err != nil {
		c.t.Fatal(err)
	}
}

// in runs a function that waits on a node, until it returns.
func (c *cluster) in(n *sim.Node, f func()) {
	c.t.Helper()
	isDone := false
	n.Go(func() { f(); isDone = true })
	c.until(func() bool { return isDone })
}

// member returns a node that holds a key, or one that does not.
func (c *cluster) member(key string, holds bool) *sim.Node {
	nodes := c.Nodes()
	return nodes[slices.IndexFunc(nodes, func(n *sim.Node) bool {
		s := c.services[n.ID()]
		return s != nil && n.Running() && s.shards.Holds([]byte(key)) == holds
	})]
}

// roles returns the owners of a key in their order, and then the other members.
func (c *cluster) roles(key string) (nodes []*sim.Node) {
	for _, id := range c.services[c.member(key, true).ID()].shards.Owners([]byte(key)) {
		nodes = append(nodes, c.Node(id))
	}
	for _, n := range c.Nodes() {
		if n != c.client && !slices.Contains(nodes, n) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// do sends a request of the client, and returns its status and body.
func (c *cluster) do(method string, to *sim.Node, key, value string) (status int, body string) {
	c.t.Helper()
	var err error
	if c.in(c.client, func() { status, body, err = c.send(method, to.ID(), key, value) }); err != nil {
		c.t.Error(err)
	}
	return status, body
}

// must is do for a request that must succeed.
func (c *cluster) must(method string, to *sim.Node, key, value string) (body string) {
	c.t.Helper()
	status, body := c.do(method, to, key, value)
	if status != http.StatusOK {
		c.t.Fatalf("%s %q at %v: %d %s", method, key, to, status, body)
	}
	return body
}

// checkCopies checks that all owners of each key have equal data, and the other members none.
func (c *cluster) checkCopies() {
	c.t.Helper()
	for id, data := range c.stores {
		if !c.Node(id).Running() {
			continue
		}
		for key, value := range data {
			owners := c.services[id].shards.Owners([]byte(key))
			if !slices.Contains(owners, id) || len(owners) != c.copies {
				c.t.Errorf("%s has the key %q, which has the owners %v", id, key, owners)
			}
			for _, owner := range owners {
				if other := c.stores[owner][key]; other == nil || !bytes.Equal(other, value) {
					c.t.Errorf("the key %q is %q at %s, and %q at its owner %s", key, value, id, other, owner)
				}
			}
		}
	}
}

// each sends a request for each of the keys k0, k1, …, eight at a time, and returns how many have the status 200.
func (c *cluster) each(method string, to *sim.Node, keys int, value string) (ok int) {
	c.t.Helper()
	next, running := 0, 8
	for range running {
		c.client.Go(func() {
			for next < keys {
				next++
				if status, _, _ := c.send(method, to.ID(), fmt.Sprint("k", next-1), value); status == http.StatusOK {
					ok++
				}
			}
			running--
		})
	}
	c.until(func() bool { return running == 0 })
	return ok
}

// finding returns the finding of a kind that a node has, as text, or "".
func (c *cluster) finding(n *sim.Node, kind string) string {
	c.t.Helper()
	all, err := n.Findings()
	if err != nil {
		c.t.Fatal(err)
	}
	for _, f := range all {
		if f.Kind == kind {
			return f.String()
		}
	}
	return ""
}

// expect sends a request, and checks its status and a part of its body.
func (c *cluster) expect(method string, to *sim.Node, key, value string, status int, part string) {
	c.t.Helper()
	if got, body := c.do(method, to, key, value); got != status || !strings.Contains(body, part) {
		c.t.Errorf("%v: %s %q at %v: %d %q, want %d with %q", c.Now(), method, key, to, got, body, status, part)
	}
}

// expectValue checks the value of a key.
func (c *cluster) expectValue(at *sim.Node, key, want string) {
	c.t.Helper()
	if status, body := c.do(http.MethodGet, at, key, ""); status != http.StatusOK || body != want {
		c.t.Errorf("%v: %q at %v: %d %q, want %q", c.Now(), key, at, status, body, want)
	}
}

// drain calls Drain on a node.
func (c *cluster) drain(n *sim.Node, limit time.Duration) (err error) {
	c.t.Helper()
	isDone := false
	n.Go(func() { err = n.Drain(n.Context(limit)); isDone = true })
	if err := c.Until(func() bool { return isDone }, limit+time.Second); err != nil {
		c.t.Fatal(err)
	}
	return err
}

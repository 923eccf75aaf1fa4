package sharded

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/placementtest"
	"github.com/hearsay-gossip/hearsay/sim"
)

var (
	seeds     = flag.Int("seeds", 1, "number of seeds of each simulation")
	disturbed = flag.Duration("disturbed", 2*time.Minute, "time with random faults in TestFaultsLoseOnlyCrashedData")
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
	default:
		s[key], _ = io.ReadAll(r.Body)
	}
}

// cluster is a simulated cluster of services. One more node is the client.
type cluster struct {
	*sim.Cluster
	t        *testing.T
	copies   int
	client   *sim.Node
	services map[string]*Service // of the latest process, by node ID
	stores   map[string]store
	rule     placementtest.OneHolder
	writes   placementtest.Writes
	// handled is called after each request for a key, on the member that holds it. It may be nil.
	handled func(*sim.Node, *http.Request)
	// isForgetful: while the only copy of a key is away, reads can find older data or none.
	isForgetful bool
	// requests counts the requests of the client, and slowest has the longest time of one.
	requests int
	slowest  time.Duration
	loading  int // the functions of load that still run
	// stopping is the node of the last planned restart, and stopped its service at that time.
	stopping *sim.Node
	stopped  *Service
	// wasAlone has the services that held shards while no other member could take a copy.
	wasAlone map[*Service]bool
}

const clientID = "client"

func simulate(t *testing.T, seed uint64, nodes, copies int) *cluster {
	c := &cluster{t: t, copies: copies, services: map[string]*Service{}, stores: map[string]store{}, wasAlone: map[*Service]bool{}}
	var err error
	c.Cluster, err = sim.New(sim.Options{Nodes: nodes, Seed: seed, Main: c.start, Config: func(int) hearsay.Config {
		return hearsay.Config{Services: map[string]string{"http": ":80"}, StateFile: "state"}
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	c.client = c.Add(clientID)
	c.Always("one holder", c.rule.Check)
	c.until(c.isSettled)
	c.Always("lone holders are noted", func() error {
		for _, s := range c.services {
			if copies > 1 && len(s.shards.Table().OwnersOf(0)) == 1 && s.holds(s.all[0]) {
				c.wasAlone[s] = true
			}
		}
		return nil
	})
	return c
}

func (c *cluster) start(n *sim.Node) error {
	if n.ID() == clientID {
		return nil
	}
	replica, err := sim.Open(n, placement.NewReplica())
	if err != nil {
		return err
	}
	config := Config{
		Placement: placement.Config{Shards: 16, Copies: c.copies, Handover: time.Minute}, Service: "http", Client: n.Client(),
		Logger: slog.New(slog.DiscardHandler),
	}
	shards, err := placementtest.Open(n, replica, config.Placement, nil)
	if err != nil {
		return err
	}
	data := store{}
	s, err := New(n, shards, config, data)
	if err != nil {
		return err
	}
	c.rule.Add(n, shards)
	c.services[n.ID()], c.stores[n.ID()] = s, data
	mux := http.NewServeMux()
	mux.Handle("/keys/{key}", s.Handler(func(r *http.Request) string { return r.PathValue("key") }, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		data.ServeHTTP(w, r)
		if c.handled != nil {
			c.handled(n, r)
		}
	})))
	mux.Handle(Path, s)
	n.Handle(mux)
	return nil
}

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
			if step, _ := s.next(sh); step != stepNone {
				return false
			}
			if s.holds(sh) {
				held++
			}
		}
	}
	return held == 16
}

// send sends a request of the client to a node.
func (c *cluster) send(method, node, key, value string) (status int, body string, err error) {
	ctx, cancel := c.client.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, fmt.Sprintf("http://%s/keys/%s", node, key), bytes.NewReader([]byte(value)))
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

// load sends requests for some keys, one after the other for each key.
func (c *cluster) load(keys int, maxGap, until time.Duration) {
	for i := range keys {
		c.loading++
		c.client.Go(func() {
			defer func() { c.loading-- }()
			for n := 0; c.Now() < until; n++ {
				c.request(fmt.Sprint("key", i), n)
				_ = c.client.Await(c.client.Context(time.Duration(c.Rand().IntN(int(maxGap)))), func() bool { return false })
			}
		})
	}
}

func (c *cluster) request(key string, n int) {
	members := c.members()
	if len(members) == 0 {
		return
	}
	node, method, value := members[c.Rand().IntN(len(members))], http.MethodGet, ""
	switch c.Rand().IntN(10) {
	case 0, 1, 2, 3:
		method, value = http.MethodPut, fmt.Sprint(n)
	case 4:
		method = http.MethodDelete
	}
	end := func(bool) {}
	if method != http.MethodGet {
		end = c.writes.Begin(key, value)
	}
	begin := c.Now()
	status, body, err := c.send(method, node, key, value)
	isOK := err == nil && (status/100 == 2 || method == http.MethodGet && status == http.StatusNotFound)
	end(isOK)
	c.requests++
	if !isOK {
		return
	}
	c.slowest = max(c.slowest, c.Now()-begin)
	if method == http.MethodGet && !c.isForgetful {
		if err := c.writes.Read(key, body); err != nil {
			c.t.Errorf("%v: at %s: %v", c.Now(), node, err)
		}
	}
}

// members returns the IDs of the nodes that a load balancer would use.
func (c *cluster) members() (ids []string) {
	for m := range c.client.Members() {
		if m.ID != clientID && m.Available() {
			ids = append(ids, m.ID)
		}
	}
	return ids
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

// stop stops a node as a program does, and starts it again after a time.
func (c *cluster) stop(n *sim.Node, d time.Duration) {
	s := c.services[n.ID()]
	n.Go(func() {
		if err := s.Stop(n.Context(time.Minute)); err != nil {
			c.t.Errorf("%v: %v: %v", c.Now(), n, err)
		}
		_ = n.LeaveAndWait(context.Background())
	})
	c.until(func() bool { return !n.Running() })
	c.run(d)
	n.Start()
}

func TestRollingRestartLosesNothing(t *testing.T) {
	for copies := 1; copies <= 2; copies++ {
		t.Run(fmt.Sprint(copies, " copies"), func(t *testing.T) {
			sim.Seeds(t, *seeds, func(t *testing.T, seed uint64) {
				c := simulate(t, seed, 4, copies)
				c.load(20, 500*time.Millisecond, c.Now()+time.Minute)
				for _, n := range c.Nodes()[:4] {
					c.run(time.Second)
					c.stop(n, time.Second)
				}
				c.run(time.Minute)
				t.Logf("%d requests, slowest %v", c.requests, c.slowest)
				if c.requests < 1000 || c.slowest > time.Second {
					t.Errorf("%d requests, slowest %v", c.requests, c.slowest)
				}
			})
		})
	}
}

// restart is a planned restart, as a fault for Disturb. As in a rolling restart, the next member stops when the last one is back.
func (c *cluster) restart(n *sim.Node, d time.Duration) {
	s := c.services[n.ID()]
	if s == nil || !n.Running() || c.stopping != nil && (c.services[c.stopping.ID()] == c.stopped || !c.stopping.Joined()) {
		return
	}
	c.stopping, c.stopped = n, s
	generation := n.Generation()
	n.Go(func() {
		if err := s.Stop(n.Context(10 * time.Minute)); err == nil {
			_ = n.LeaveAndWait(context.Background())
			c.At(c.Now()+min(d, 10*time.Second), n.Start)
		} else if n.Generation() == generation {
			_ = n.SetHealth(hearsay.HealthHealthy)
		}
	})
}

// member makes a fault not concern the client.
func member(fault func(*sim.Node, time.Duration)) func(*sim.Node, time.Duration) {
	return func(n *sim.Node, d time.Duration) {
		if n.ID() != clientID {
			fault(n, d)
		}
	}
}

// settle waits until all nodes run and each shard has its copies, and then reads all keys.
func (c *cluster) settle() {
	c.t.Helper()
	c.run(20 * time.Second)
	if err := c.Until(func() bool { return c.loading == 0 && c.isSettled() }, 10*time.Minute); err != nil {
		c.t.Fatal(err)
	}
	isDone := false
	c.client.Go(func() {
		for _, key := range c.writes.Keys() {
			_, body, err := c.send(http.MethodGet, c.members()[0], key, "")
			if err = errors.Join(err, c.writes.Read(key, body)); err != nil {
				c.t.Errorf("in the end: %v", err)
			}
		}
		isDone = true
	})
	c.until(func() bool { return isDone })
}

// crash crashes a node. The data of which it has the only copy is lost.
func (c *cluster) crash(n *sim.Node, d time.Duration) {
	if s := c.services[n.ID()]; n.Running() {
		for _, sh := range s.all {
			for key := range sh.byKey { // also the deleted ones
				if c.copies == 1 || c.wasAlone[s] && len(sh.followers()) == 0 {
					c.writes.Lose(key)
				}
			}
		}
	}
	n.CrashFor(d)
}

// With one copy, the members crash at any time. With two, one of them crashes once.
func TestFaultsLoseOnlyCrashedData(t *testing.T) {
	for copies := 1; copies <= 2; copies++ {
		t.Run(fmt.Sprint(copies, " copies"), func(t *testing.T) {
			sim.Seeds(t, *seeds, func(t *testing.T, seed uint64) {
				c := simulate(t, seed, 5, copies)
				c.isForgetful = true
				c.load(10, 10*time.Second, c.Now()+*disturbed)
				faults := []func(*sim.Node, time.Duration){(*sim.Node).Pause, (*sim.Node).CutOff, (*sim.Node).CutOffOneWay, (*sim.Node).SplitOff, c.restart, c.crash}
				if copies == 2 {
					faults = faults[:5]
					c.At(c.Now()+time.Duration(c.Rand().Int64N(int64(*disturbed))), func() { c.crash(c.Nodes()[c.Rand().IntN(5)], 10*time.Second) })
				}
				for i, fault := range faults {
					faults[i] = member(fault)
				}
				c.Disturb(*disturbed, faults...)
				c.run(*disturbed)
				c.settle()
				t.Logf("%d requests, slowest %v", c.requests, c.slowest)
			})
		})
	}
}

func TestCrashLosesNothingWithTwoCopies(t *testing.T) {
	sim.Seeds(t, *seeds, func(t *testing.T, seed uint64) {
		c := simulate(t, seed, 4, 2)
		c.load(20, 500*time.Millisecond, c.Now()+2*time.Minute)
		for range 4 {
			n := c.Nodes()[c.Rand().IntN(4)]
			c.run(time.Duration(c.Rand().IntN(int(5 * time.Second))))
			c.until(c.isSettled)
			n.Crash()
			c.run(time.Duration(c.Rand().IntN(int(20 * time.Second))))
			n.Start()
		}
		c.settle()
		t.Logf("%d requests, slowest %v", c.requests, c.slowest)
		if c.slowest < time.Second || c.slowest > defaultTimeout {
			t.Errorf("the slowest request took %v", c.slowest)
		}
	})
}

// The second owner has sent everything to an earlier copy of the holder.
func TestHolderWithANewCopyGetsItsDataAgain(t *testing.T) {
	c := simulate(t, 1, 4, 2)
	c.load(20, time.Second, c.Now()+5*time.Second)
	c.run(7 * time.Second)
	s := c.services["n1"]
	for _, sh := range s.all {
		if s.holds(sh) {
			maps.DeleteFunc(c.stores["n1"], func(key string, _ []byte) bool { return s.shardOf(key) == sh })
			sh.entries, sh.copy, sh.peers = entries{}, s.newCopy(), map[string]peer{}
		}
	}
	c.settle()
}

func TestCopiesOfAnEarlierProcessDoNotCount(t *testing.T) {
	c := simulate(t, 1, 4, 2)
	last := c.services["n1"].lastCopy
	c.Nodes()[1].CrashFor(10 * time.Second)
	c.run(10 * time.Second)
	s := c.services["n0"]
	c.until(func() bool { _, isBack := s.table().ready["n1"]; return isBack })
	for _, sh := range s.all {
		if p := sh.peer("n1"); p.copy != 0 && p.copy <= last {
			t.Errorf("shard %d relies on %+v", sh.number, p)
		}
	}
}

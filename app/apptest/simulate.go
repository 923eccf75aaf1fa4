package apptest

import (
	"cmp"
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/internal/member"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

// patience is the virtual time after which a start or a request counts as hanging.
const patience = 5 * time.Minute

// Cluster is a simulated cluster of a service. The methods of [sim.Cluster] let time pass, and cause faults.
type Cluster struct {
	*sim.Cluster
	t testing.TB
	// handlers has the handler of each member's latest process, by node ID.
	handlers map[string]http.Handler
}

// Simulate starts options.Nodes members, which are named n0, n1 and so on, and returns when all are ready. The cluster ends with the
// test. Each start of a member calls start, as [app.Main] does with agent.quorum.expect set to the number of members. Its disk
// outlasts crashes. options.Main may be set, and runs after start.
func Simulate(t testing.TB, options sim.Options, start func(*app.App) (http.Handler, error)) *Cluster {
	t.Helper()
	c := &Cluster{t: t, handlers: make(map[string]http.Handler)}
	options.Config = withDefaults(options.Config)
	expect := 0
	for i := range options.Nodes {
		if !options.Config(i).Observer {
			expect++
		}
	}
	ownMain := options.Main
	options.Main = func(n *sim.Node) error {
		err := c.startMember(n, expect, start)
		if err != nil || ownMain == nil {
			return err
		}
		return ownMain(n)
	}
	var err error
	c.Cluster, err = sim.New(options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	for _, n := range c.Nodes() {
		if err := c.Until(func() bool { return n.Running() && hearsay.Ready(n) == nil }, patience); err != nil {
			t.Fatalf("%s has not become ready: %v", n.ID(), err)
		}
	}
	return c
}

// withDefaults gives each member a data directory and the address of an HTTP server. config may be nil.
func withDefaults(config func(int) hearsay.Config) func(int) hearsay.Config {
	return func(node int) (c hearsay.Config) {
		if config != nil {
			c = config(node)
		}
		if c.Observer {
			return c
		}
		c.DataDir = cmp.Or(c.DataDir, "data")
		services := map[string]string{member.HTTPService: member.HTTPPort}
		maps.Copy(services, c.Services)
		c.Services = services
		return c
	}
}

// startMember starts the parts of one process, in the order of app.Run.
func (c *Cluster) startMember(n *sim.Node, expect int, start func(*app.App) (http.Handler, error)) (err error) {
	a := &app.App{AnyNode: n}
	if !n.Observer() {
		if a.State, err = clusterstate.Open(n, clusterstate.Config{}); err != nil {
			return err
		}
		if a.Quorum, err = quorum.Start(n, quorum.Config{Expect: expect}); err != nil {
			return err
		}
	}
	own := member.New(n, a.State, expect)
	handler, err := start(a)
	if err != nil {
		return err
	}
	if handler != nil {
		handler = own.HoldRequests(handler)
		n.Handle(handler)
	}
	c.handlers[n.ID()] = handler
	hearsay.RuntimeOf(n).OnLeave(own.RunStopSteps) // added last, so it runs before the parts hand over
	own.NoteStarted()
	return nil
}

// Do gives a request to the handler of a member, and lets time pass until it has returned. The request comes from outside the
// cluster, so it also reaches a member that is cut off. If the member is down, or ends before it has answered, the status is
// 502, as from a load balancer. Call Do from the test's own goroutine.
func (c *Cluster) Do(id string, request *http.Request) *httptest.ResponseRecorder {
	c.t.Helper()
	n, handler := c.Node(id), c.handlers[id]
	if handler == nil {
		c.t.Fatalf("apptest: %q is no member whose start function has returned a handler; the members are %v", id, c.Nodes())
	}
	var response *httptest.ResponseRecorder
	n.Go(func() {
		recorder := httptest.NewRecorder()
		handler.ServeHTTP(recorder, request)
		if n.Running() {
			response = recorder
		}
	})
	generation := n.Generation()
	isOver := func() bool { return response != nil || !n.Running() || n.Generation() != generation }
	if err := c.Until(isOver, patience); err != nil {
		c.t.Fatalf("%s %s at %s: %v", request.Method, request.URL, id, err)
	}
	if response == nil {
		response = httptest.NewRecorder()
		http.Error(response, id+" is down", http.StatusBadGateway)
	}
	return response
}

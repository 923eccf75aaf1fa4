package apptest

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/internal/member"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/operate/stopping"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

// patience is the virtual time after which a start or a request counts as hanging.
const patience = 5 * time.Minute

// Cluster is a simulated cluster of a service. The methods of [sim.Cluster] let time pass, and cause faults.
//
// [sim.Node.Leave] is SIGTERM: the member goes through the stop of [app.Main], with the default agent.leave_timeout of 25 s. If that
// fails, the member logs why. LeaveAndWait is only the node's leave, with the steps of OnStop, and waits for no request.
type Cluster struct {
	*sim.Cluster
	t testing.TB
	// servers has the server of each member's latest process, by node ID. It is nil without a handler.
	servers map[string]*server
}

// Simulate starts options.Nodes members, which are named n0, n1 and so on, and returns when all are ready. The cluster ends with the
// test. Each start of a member calls start, as [app.Main] does with agent.quorum.expect set to the number of members. Its disk
// outlasts crashes. options.Main may be set, and runs after start.
func Simulate(t testing.TB, options sim.Options, start func(*app.App) (http.Handler, error)) *Cluster {
	t.Helper()
	c := &Cluster{t: t, servers: make(map[string]*server)}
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
	addStop(n, own)
	if handler == nil {
		c.servers[n.ID()] = nil
		own.NoteStarted(nil)
		return nil
	}
	s := &server{node: n, handler: own.HoldRequests(handler)}
	c.servers[n.ID()] = s
	n.Handle(s)
	own.NoteStarted(s)
	return nil
}

// addStop gives a process the stop of a real service.
func addStop(n *sim.Node, own *member.Member) {
	log := n.Logger()
	nodecore.Register(nodecore.Of(n).Machine, nodecore.SimulatedStop(func() {
		err := stopping.Stop(n, member.LeaveTimeout)
		if err != nil && !errors.Is(err, hearsay.ErrLeft) {
			log.Error("the stop has failed", "error", err)
		}
	}))
	// This is added last, so it runs before the parts hand over. After a stop, it only passes on the results.
	hearsay.RuntimeOf(n).OnLeave(func(ctx context.Context) error {
		own.RunRemainingSteps(ctx)
		return own.StopFailure()
	})
}

// Do gives a request to the handler of a member, and lets time pass until it has returned. The request comes from outside the
// cluster, so it also reaches a member that is cut off. If the member is down, has closed its port in a stop, or ends before it has
// answered, the status is 502, as from a load balancer. Call Do from the test's own goroutine.
//
// Do returns a stream only when it has ended, so give its request a context from [sim.Node.Context].
func (c *Cluster) Do(id string, request *http.Request) *httptest.ResponseRecorder {
	c.t.Helper()
	n, server := c.Node(id), c.servers[id]
	if server == nil {
		c.t.Fatalf("apptest: %q is no member whose start function has returned a handler; the members are %v", id, c.Nodes())
	}
	var response *httptest.ResponseRecorder
	n.Go(func() {
		if server.isClosed {
			response = badGateway(id)
			return
		}
		recorder := httptest.NewRecorder()
		server.ServeHTTP(recorder, request)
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
		return badGateway(id)
	}
	return response
}

func badGateway(id string) *httptest.ResponseRecorder {
	response := httptest.NewRecorder()
	http.Error(response, id+" is down", http.StatusBadGateway)
	return response
}

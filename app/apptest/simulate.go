package apptest

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/internal/member"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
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
	// start is the start function of a member that has not run yet.
	start startFunc
	// starts has the start function of each other member, by node ID.
	starts map[string]startFunc
	// stopFailures has the error of each member's last failed stop, by node ID.
	stopFailures map[string]error
}

type startFunc = func(*app.App) (http.Handler, error)

// Simulate starts options.Nodes members, which are named n0, n1 and so on, and returns when all are ready. The cluster ends with the
// test. Each start of a member calls start, as [app.Main] does with agent.quorum.expect set to the number of members. Its disk
// outlasts crashes. options.Main may be set, and runs after start.
func Simulate(t testing.TB, options sim.Options, start func(*app.App) (http.Handler, error)) *Cluster {
	t.Helper()
	c := &Cluster{t: t, servers: map[string]*server{}, start: start, starts: map[string]startFunc{}, stopFailures: map[string]error{}}
	options.Config = withDefaults(options.Config)
	expect := 0
	for i := range options.Nodes {
		if !options.Config(i).Observer {
			expect++
		}
	}
	ownMain := options.Main
	options.Main = func(n *sim.Node) error {
		if c.starts[n.ID()] == nil {
			c.starts[n.ID()] = c.start
		}
		err := c.startMember(n, expect, c.starts[n.ID()])
		if err != nil || ownMain == nil {
			return err
		}
		return ownMain(n)
	}
	go watchForStalls(t.Context())
	var err error
	c.Cluster, err = sim.New(options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	for _, n := range c.Nodes() {
		if err := c.Until(func() bool { return isReady(n) }, patience); err != nil {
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

// newApp starts the parts that app.Run starts before the start function.
func newApp(node hearsay.AnyNode, expect int) (a *app.App, err error) {
	a = &app.App{AnyNode: node}
	if node.Observer() {
		return a, nil
	}
	if a.State, err = clusterstate.Open(node, clusterstate.Config{}); err != nil {
		return nil, err
	}
	a.Quorum, err = quorum.Start(node, quorum.Config{Expect: expect})
	return a, err
}

// startMember starts the parts of one process, in the order of app.Run.
func (c *Cluster) startMember(n *sim.Node, expect int, start startFunc) (err error) {
	a, err := newApp(n, expect)
	if err != nil {
		return err
	}
	own := member.New(n, a.State)
	handler, err := start(a)
	if err != nil {
		return err
	}
	c.addStop(n, own)
	if handler == nil {
		c.servers[n.ID()] = nil
		own.NoteStarted(nil)
		return nil
	}
	s := &server{node: n, handler: own.Routes(handler)}
	c.servers[n.ID()] = s
	n.Handle(s)
	own.NoteStarted(s)
	return nil
}

// addStop gives a process the stop of a real service.
func (c *Cluster) addStop(n *sim.Node, own *member.Member) {
	log := n.Logger()
	nodeapi.Register(nodeapi.Of(n).Host, nodecore.SimulatedStop(func() {
		err := stopping.Stop(n, member.LeaveTimeout)
		if err != nil && !errors.Is(err, hearsay.ErrLeft) {
			log.Error("the stop has failed", "error", err)
			c.stopFailures[n.ID()] = err
		}
	}))
	// This is added last, so it runs before the parts hand over. After a stop, it only passes on the results.
	hearsay.RuntimeOf(n).OnLeave(func(ctx context.Context) error {
		own.RunRemainingSteps(ctx)
		return own.StopFailure()
	})
}

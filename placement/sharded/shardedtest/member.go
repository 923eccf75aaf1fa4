package shardedtest

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/httproutes"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/replicacalls"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/sim"
)

// Member is one process of a simulated service. Options.Start gets a new one at each start.
type Member struct {
	// Node is the node of the process.
	Node *sim.Node
	// Config is the configuration for Start, with the quorum that runs on Node, and the settings that the seed has drawn.
	// Start ignores Cache for a durable store. The verdict does not cover Handover.
	Config sharded.Config
	// Disk keeps its content for the next process of the member. A sharded.DurableStore keeps its data there. It is
	// never nil.
	Disk map[string][]byte

	run *run
	// host has what outlasts the process.
	host *host
	// service is nil until Start has succeeded.
	service *sharded.Service
	// client is the result of Options.Start.
	client Client
	// handler is the argument of Handle, or nil.
	handler  http.Handler
	requests int
	// isDurable is true if the Store outlives the process.
	isDurable  bool
	isStopping bool
	// isClosed is true once Drain has returned. The member then accepts no more requests.
	isClosed bool
	// isDrained is true if Drain has returned nil.
	isDrained bool
	// hasEnded is true once the referee, which watches all members (referee.go), has noted the end of the process.
	hasEnded bool
	// seenTable is its table at the referee's last look.
	seenTable *placement.Table
}

// Start is sharded.Start with Node and Config. It makes the store slow or lets it fail at times, and watches the service.
func (m *Member) Start(store sharded.Store) (*sharded.Service, error) {
	config := m.Config
	config.OnMissingData = func(shards []int) {
		m.run.referee.noteReport(m, shards)
		if m.Config.OnMissingData != nil {
			m.Config.OnMissingData(shards)
		}
	}
	wrapped := sharded.Store(faultyStore{m, store})
	if durable, ok := store.(sharded.DurableStore); ok {
		wrapped = faultyDisk{faultyStore{m, store}, durable}
		m.isDurable = true
		config.Cache = false
	}
	var err error
	m.service, err = sharded.Start(m.Node, config, wrapped)
	return m.service, err
}

// Handle sets the member's HTTP handler. Use it instead of sharded.Service.Routes and sim.Node.Handle, so that a graceful stop
// waits for requests in flight, as http.Server.Shutdown does.
func (m *Member) Handle(handler http.Handler) {
	handler = httproutes.Of(nodeapi.Of(m.Node).Host).Set(handler)
	m.handler = handler
	m.Node.Handle(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.requests++
		defer func() { m.requests-- }()
		handler.ServeHTTP(w, r)
	}))
}

// Request gives a request to the handler of Handle, and returns the results for a [Client]: the body after a status
// of success, nothing after 404 Not Found, and else an error. After 503 Service Unavailable, it matches hearsay.ErrNotCalled.
func (m *Member) Request(ctx context.Context, method, target, body string) (string, error) {
	answer := httptest.NewRecorder()
	m.handler.ServeHTTP(answer, httptest.NewRequestWithContext(ctx, method, target, strings.NewReader(body)))
	switch status := answer.Code; {
	case status/100 == 2:
		return answer.Body.String(), nil
	case status == http.StatusNotFound:
		return "", nil
	case status == http.StatusServiceUnavailable:
		return "", fmt.Errorf("status %d: %w: %s", status, hearsay.ErrNotCalled, answer.Body)
	default:
		return "", fmt.Errorf("status %d: %s", status, answer.Body)
	}
}

// drainTime is the time after which a member stops although Drain has not returned.
const drainTime = 30 * time.Second

func (m *Member) stop() {
	m.isStopping = true
	m.run.referee.noteStop(m)
	n := m.Node
	n.Go(func() {
		err := n.Drain(n.Context(drainTime))
		m.isDrained = err == nil
		m.isClosed = true
		if err != nil {
			m.run.note("%v stops after an error of Drain: %v", n, err)
		}
		n.Handle(nil)
		_ = n.Await(n.Context(drainTime), func() bool { return m.requests == 0 }) // requests that take longer get no response
		_ = n.LeaveAndWait(context.Background())                                  // the referee goes by the result of Drain
	})
}

// acceptLoss lets the shards that wait at this member go on without their data.
func (m *Member) acceptLoss() {
	n := m.Node
	method := replicacalls.Begin.Of(m.Config.Placement.Name)
	n.Go(func() { _, _ = n.Call(n.Context(patience), method, nil, n.ID()) }) // the operator repeats it while a shard waits
}

// findings returns the kinds of the member's findings.
func (m *Member) findings() (kinds []string) {
	findings, _ := m.Node.Findings() // the node runs
	for _, f := range findings {
		kinds = append(kinds, f.Kind)
	}
	return kinds
}

func (m *Member) isCache() bool { return m.Config.Cache && !m.isDurable }

// isReady is the readiness check of a deployment.
func (m *Member) isReady() bool { return m.isAwake() && hearsay.Ready(m.Node) == nil }

func (m *Member) table() *placement.Table { return m.service.Shards().Table() }

// owns reports whether the member believes that it is an owner of a key.
func (m *Member) owns(key string) bool {
	return slices.Contains(m.table().Owners([]byte(key)), m.Node.ID())
}

// isAwake reports whether the process runs and does not stand still.
func (m *Member) isAwake() bool { return !m.hasEnded && m.Node.Running() && !m.Node.Paused() }

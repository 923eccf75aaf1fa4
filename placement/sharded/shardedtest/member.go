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
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/sim"
)

// Member is one process of a simulated service. Options.Start gets a new one at each start.
type Member struct {
	// Node is the node of the process.
	Node *sim.Node
	// Config is the configuration for Start, with the settings that the seed has drawn. A service without HTTP clears
	// Service. The verdict does not cover HoldWithoutMajority and Handover.
	Config sharded.Config
	// Disk keeps its content for the next process of the member. A sharded.DurableStore keeps its data there. It is
	// never nil.
	Disk map[string][]byte

	run     *run
	host    *host
	service *sharded.Service
	client  Client
	handler http.Handler
	// generation is the last one of the process, which the node forgets at its end.
	generation hearsay.Generation
	// contactAt is the time of the first contact, if seen.hadContact.
	contactAt time.Duration
	// requests is the number of running requests.
	requests int
	// isDurable: the Store outlives the process. isDrained: Drain has returned nil.
	isDurable, isDrained bool
	// The stages of a planned stop: it has begun, the member accepts no more requests, and it announces its leave.
	isStopping, isClosed, isLeaving bool
	// stopsWithAll: during its planned stop, all other members have stopped, too.
	stopsWithAll bool
	hasEnded     bool
	// seen has what the witness has last seen of the process.
	seen outlook
}

// Start is sharded.Start with Node and Config. It makes the store slow or lets it fail at times, and watches the service.
func (m *Member) Start(store sharded.Store) (*sharded.Service, error) {
	config := m.Config
	config.OnMissingData = func(shards []int) {
		m.run.witness.noteReport(m, shards)
		if m.Config.OnMissingData != nil {
			m.Config.OnMissingData(shards)
		}
	}
	wrapped := sharded.Store(faultyStore{m, store})
	if durable, ok := store.(sharded.DurableStore); ok {
		wrapped, m.isDurable = faultyDisk{faultyStore{m, store}, durable}, true
	}
	var err error
	m.service, err = sharded.Start(m.Node, config, wrapped)
	return m.service, err
}

// Handle sets the member's HTTP handler. Use it instead of sim.Node.Handle, so that a graceful stop waits for
// requests in flight, as http.Server.Shutdown does.
func (m *Member) Handle(handler http.Handler) {
	m.handler = handler
	m.Node.Handle(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.requests++
		defer func() { m.requests-- }()
		handler.ServeHTTP(w, r)
	}))
}

// Request gives a request to the handler of Handle, and returns the results for a [Client]: the body after a status
// of success, nothing after 404 Not Found, and else an error. That of 503 Service Unavailable matches hearsay.ErrNotCalled.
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

// stop begins a planned stop.
func (m *Member) stop() {
	m.isStopping = true
	m.run.witness.noteStop()
	n := m.Node
	n.Go(func() {
		err := n.Drain(n.Context(drainTime))
		m.isDrained, m.isClosed = err == nil, true
		if err != nil {
			m.run.note("%v stops after an error of Drain: %v", n, err)
		} else {
			m.run.witness.noteDrain(m)
		}
		n.Handle(nil)
		_ = n.Await(n.Context(drainTime), func() bool { return m.requests == 0 }) // the others get no answer
		m.isLeaving = true
		if !m.isDrained {
			m.run.witness.noteFailure(m, "leaves without a Drain")
		}
		_ = n.LeaveAndWait(context.Background()) // the witness goes by the result of Drain
	})
}

func (m *Member) table() *placement.Table { return m.service.Shards().Table() }

// owns reports whether the member believes that it is an owner of a key.
func (m *Member) owns(key string) bool {
	return slices.Contains(m.table().Owners([]byte(key)), m.Node.ID())
}

// isAwake reports whether the process runs and does not stand still.
func (m *Member) isAwake() bool { return !m.hasEnded && m.Node.Running() && !m.Node.Paused() }

package member

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/node/httproutes"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/operate/stopping"
)

// The service under which a member publishes its HTTP server, and its default port.
const (
	HTTPService = "http"
	HTTPPort    = "8080"
)

// loadTimeout is how long a request waits for the cluster state. It is as long as an operation of a map waits.
const loadTimeout = 20 * time.Second

// Member is what the start function of one process has set up. It is safe for concurrent use.
type Member struct {
	node hearsay.AnyNode
	// state is nil without cluster state.
	state *clusterstate.Store
	// started is closed when the start function has succeeded.
	started chan struct{}
	// restored is closed when the cluster has restored its backup. It is nil without AwaitRestore.
	restored chan struct{}

	mu sync.Mutex
	// names has the maps and jobs that have been started.
	names []string
	// stores must be closed after the node has ended.
	stores []io.Closer
	// stopSteps are in the order in which they were added.
	stopSteps []*stopStep
}

// New returns the Member of a node, which Of finds from then on.
func New(node hearsay.AnyNode, state *clusterstate.Store) *Member {
	m := &Member{node: node, state: state, started: make(chan struct{})}
	return nodeapi.Register(nodeapi.Of(node).Host, m)
}

// Of returns the Member of a node. It panics if there is none, which only a mistake in the program causes.
func Of(node hearsay.AnyNode) *Member {
	m := nodeapi.Library[*Member](nodeapi.Of(node).Host)
	if m == nil {
		panic("app: the App was made by hand: get it from app.Main, app.Run or apptest.Simulate")
	}
	return m
}

// Reserve fails if it has been called with the name before.
func (m *Member) Reserve(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if slices.Contains(m.names, name) {
		return errors.New("it has been started already: start it once, or use another name")
	}
	m.names = append(m.names, name)
	return nil
}

// AddStore adds a store for CloseStores.
func (m *Member) AddStore(store io.Closer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stores = append(m.stores, store)
}

// CloseStores closes the stores. The node must have ended.
func (m *Member) CloseStores() (err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, store := range m.stores {
		err = errors.Join(err, store.Close())
	}
	return err
}

// NoteStarted notes that the start function has succeeded. From now on, a stop includes the steps and the server, which is nil without
// a handler.
func (m *Member) NoteStarted(server stopping.Server) {
	stopping.SetService(m.node, stopping.Service{Server: server, Steps: m.stopStepsInOrder})
	close(m.started)
}

// WaitUsable waits until the service's code may run. Before, it would meet fields that the start function has yet to set, or take
// the empty cluster state, or a part of a backup, for the real data.
func (m *Member) WaitUsable(ctx context.Context) error {
	err := m.waitStarted(ctx)
	if err != nil || m.restored == nil {
		return err
	}
	return m.node.WaitSignal(ctx, m.restored)
}

func (m *Member) waitStarted(ctx context.Context) error {
	err := m.node.WaitSignal(ctx, m.started)
	if err != nil || m.state == nil {
		return err
	}
	return m.state.WaitLoaded(ctx)
}

// hasData reports whether the cluster state is loaded, and a restore is over.
func (m *Member) hasData() bool {
	return (m.state == nil || m.state.IsLoaded()) && (m.restored == nil || nodecore.Receives(m.restored))
}

// Routes hands the program's handler to its sharded services, for the requests of other members, and returns the one for the server.
func (m *Member) Routes(handler http.Handler) http.Handler {
	return httproutes.Of(nodeapi.Of(m.node).Host).SetWrapped(handler, m.holdRequests(handler))
}

// holdRequests returns a handler whose requests wait until the member has its data.
func (m *Member) holdRequests(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !m.hasData() {
			ctx, cancel := m.node.WithTimeout(r.Context(), loadTimeout)
			err := m.WaitUsable(ctx)
			cancel()
			if err != nil {
				http.Error(w, "this member is still waiting for its cluster's data", http.StatusServiceUnavailable)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

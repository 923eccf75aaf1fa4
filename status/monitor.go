package status

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// writeTimeout is how long a client of Handler may take to receive an answer.
const writeTimeout = 10 * time.Second

// Handler returns a handler for the monitoring of a node by other hosts. Serve runs
// it. It has three endpoints, and none changes the node:
//
//	/metrics  the metrics of Metrics
//	/healthz  200 while the node is running, else 503
//	/readyz   200 as soon as the node has joined and has the same data as another member,
//	          and has loaded the cluster state if it has opened a store; else 503
//
// A node without other members is ready when it has joined. A ready node stays ready
// until it ends. A change of the cluster, or the failure of all other members, would
// otherwise make all nodes unready at once.
func Handler(node *hearsay.Node) http.Handler {
	s := newSource(node)
	var isReady atomic.Bool
	mux := http.NewServeMux()
	mux.Handle("/metrics", Metrics(node))
	mux.Handle("/healthz", check(func(context.Context) error { return node.Err() }))
	mux.Handle("/readyz", check(func(ctx context.Context) error {
		if node.Err() != nil || isReady.Load() {
			return node.Err()
		}
		err := readiness(s.snapshot(ctx))
		isReady.Store(err == nil)
		return err
	}))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout)) // not all servers support it
		mux.ServeHTTP(w, r)
	})
}

// readiness returns the reason why a running node is not ready, or nil.
func readiness(s *snapshot) error {
	switch {
	case !s.joined && s.seedError != nil:
		return fmt.Errorf("the node has not joined its cluster: %w", s.seedError)
	case !s.joined:
		return errors.New("the node has not joined its cluster: no seed has answered yet")
	case s.agreement == nil:
		return errors.New("the node's loop does not answer")
	case s.agreement.Ratio == 0, s.agreement.Members == 0 && (s.view.Len() > 1 || s.observer):
		return errors.New("the node does not have the data of the other members yet")
	}
	if loaded, hasStore := s.stats.Libraries["clusterstate"].Gauges["loaded"]; hasStore && loaded == 0 {
		return errors.New("the node has not loaded the cluster state yet")
	}
	return nil
}

// check returns a handler that answers with 200, or with 503 and an error.
func check(problem func(context.Context) error) http.Handler {
	return readOnly(func(w http.ResponseWriter, r *http.Request) {
		code, text := http.StatusOK, "ok"
		if err := problem(r.Context()); err != nil {
			code, text = http.StatusServiceUnavailable, err.Error()
		}
		write(w, r, code, "text/plain; charset=utf-8", []byte(text+"\n"))
	})
}

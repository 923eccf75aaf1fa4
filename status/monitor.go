package status

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
)

// writeTimeout is how long a client of Handler may take to receive an answer.
const writeTimeout = 10 * time.Second

// Handler returns a handler for the monitoring of a node by other hosts. Serve runs
// it. It has three endpoints, and none changes the node:
//
//	/metrics  the metrics of Metrics
//	/healthz  200 while the node is running, else 503
//	/readyz   200 while hearsay.Ready returns nil, else 503 with the reason
//
// For a service of package app, it also has /servingz, for load balancers: 200 while the member is ready and its quorum works.
//
// Serve it after the program has started its quorum, maps and other parts, because a ready node stays ready until it shuts
// down. While its view is stale, a second line of the answer says so.
func Handler(node *hearsay.Node) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/metrics", Metrics(node))
	mux.Handle("/healthz", check(func(context.Context) (string, error) { return "ok", node.Err() }))
	mux.Handle("/readyz", check((&readiness{source: newSource(node)}).check))
	mux.Handle("/servingz", serving(node))
	return monitor{node, mux}
}

// monitor is the result of Handler.
type monitor struct {
	node *hearsay.Node
	mux  *http.ServeMux
}

// ServeHTTP implements http.Handler.
func (m monitor) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout)) // not all servers support it
	m.mux.ServeHTTP(w, r)
}

// serving answers /servingz. It looks for the check at each request, because a start function can call Handler before there is one.
func serving(node *hearsay.Node) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		whyNot := nodeapi.Library[nodecore.ServingCheck](nodeapi.Of(node).Host)
		if whyNot == nil {
			http.NotFound(w, r)
			return
		}
		check(func(context.Context) (string, error) { return "ok", whyNot() }).ServeHTTP(w, r)
	})
}

// readiness answers /readyz.
type readiness struct {
	*source
	// wasReady saves later requests the snapshot.
	wasReady atomic.Bool
}

func (r *readiness) check(ctx context.Context) (string, error) {
	if !r.wasReady.Load() && r.node.Err() == nil {
		err := whyNotReady(r.snapshot(ctx))
		if err != nil {
			return "", err
		}
	}
	err := hearsay.Ready(r.node)
	if err != nil {
		return "", err
	}
	r.wasReady.Store(true)
	if r.node.View().Freshness == hearsay.FreshnessStale {
		return "ok\nthe view is stale, so the node gives its last good answers: hearsay status shows the cause", nil
	}
	return "ok", nil
}

// whyNotReady returns the reasons that a snapshot explains better than hearsay.Ready, or nil.
func whyNotReady(s *snapshot) error {
	if s.view.Freshness == hearsay.FreshnessPending {
		return whyPending(s)
	}
	if s.agreement == nil {
		return errors.New("the node's loop does not answer")
	}
	return nil
}

func whyPending(s *snapshot) error {
	switch {
	case !s.joined && s.seedError != nil:
		return fmt.Errorf("the node has not joined its cluster: %w", s.seedError)
	case !s.joined:
		return errors.New("the node has not joined its cluster: no seed has answered yet")
	}
	for _, f := range s.findings {
		if f.Kind == diagnosis.ViewNotCurrent {
			return fmt.Errorf("the node does not know its cluster yet: %v", f)
		}
	}
	return errors.New("the node does not know its cluster yet: it waits a few seconds for other members, or for their data")
}

// check returns a handler that answers with 200 and a text, or with 503 and an error.
func check(result func(context.Context) (string, error)) http.Handler {
	return readOnly(func(w http.ResponseWriter, r *http.Request) {
		code := http.StatusOK
		text, err := result(r.Context())
		if err != nil {
			code, text = http.StatusServiceUnavailable, err.Error()
		}
		write(w, r, code, "text/plain; charset=utf-8", []byte(text+"\n"))
	})
}

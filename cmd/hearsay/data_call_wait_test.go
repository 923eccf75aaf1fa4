package main

import (
	"context"
	"net/http"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
)

func TestCallWithoutTimeoutWaitsForHandlersButNotForTheDead(t *testing.T) {
	testenv.Slow(t)
	for name, crashAfter := range map[string]time.Duration{"before": 0, "during": time.Minute} {
		runInBubble(t, name, func(t *testing.T, h host) {
			c := startCallees(t)
			for _, node := range c.nodes[1:] {
				if err := node.HandleCalls(gossip.Signature{Name: "deploy"}, func(ctx context.Context, _ []byte) ([]byte, error) {
					select {
					case <-ctx.Done():
					case <-time.After(10 * time.Minute):
					}
					return []byte("done"), ctx.Err()
				}); err != nil {
					t.Fatal(err)
				}
			}
			time.AfterFunc(crashAfter, func() { _ = c.nodes[2].Close() })
			out := h.requireFailure(t, exitFailure, "waiting for b", "call", "deploy", "-admin", c.address)
			requireAll(t, out, `b  "done"`, "c  error: the member has")
		})
	}
}

func TestCallWithoutTimeoutGivesUpOnAFrozenNode(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		api := admin.Handler(startCallees(t).nodes[0], admin.Config{})
		address := testnode.Serve(t, admin.Serve, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/methods" {
				select {
				case <-t.Context().Done():
					return
				case <-time.After(time.Minute):
				}
			}
			api.ServeHTTP(w, r)
		}))
		requireAll(t, h.requireFailure(t, exitFailure, "failed", "call", "plain", "-admin", "tcp://"+address), "the local node has stopped answering")
	})
}

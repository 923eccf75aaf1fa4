package admin

import (
	"context"
	"iter"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestReadOnlyHandlerHasNoChangingEndpoint(t *testing.T) {
	// Of the requests with a body, only these may be read-only. Each new one needs this decision.
	harmless := []string{"POST /v1/converge", "POST /v1/safe-to-discard"}
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a"})
		handler := ReadOnlyHandler(node, Config{})
		for _, route := range routes {
			method, path := route.method, route.path
			isReading, sent := method == http.MethodGet || slices.Contains(harmless, method+" "+path), method
			if method == http.MethodGet {
				sent = http.MethodHead // a stream then ends
			}
			code := codeOf(t, request(t, handler, sent, path, "application/json", "{}"))
			if (code == CodeReadOnly) == isReading || (route.effect == reading) != isReading {
				t.Errorf("%s %s: %q", method, path, code)
			}
		}
		if err := node.Err(); err != nil {
			t.Errorf("the node has ended: %v", err)
		}
	})
}

// occupy lets many clients read events at once until the test ends, and returns how many have a place.
func occupy(t *testing.T, client *Client, readers int) int {
	var accepted atomic.Int32
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for range readers {
		running.Go(func() {
			next, stop := iter.Pull2(client.Events(t.Context()))
			defer stop()
			if _, err, _ := next(); err == nil {
				accepted.Add(1)
				<-t.Context().Done()
			} else if !isCode(err, CodeBusy) {
				t.Error(err)
			}
		})
	}
	synctest.Wait()
	return int(accepted.Load())
}

func TestReadersKeepNoCommandOut(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		const places = 70 // more than the server has connections
		node, cfg := start(t, hearsay.Config{NodeID: "a"}), Config{MaxStreams: places, EventBuffer: 8}
		handle(t, node, "echo", echo)
		main, readOnly := served(t, Handler(node, cfg)), served(t, ReadOnlyHandler(node, cfg))
		for _, client := range []*Client{readOnly, main} {
			if got := occupy(t, client, 3*places); got != places {
				t.Fatalf("%d readers have a place, want %d", got, places)
			}
		}
		ctx := testenv.Context(t)
		_, err := main.Diagnose(ctx)
		must(t, err)
		_, err = main.WaitConverged(ctx)
		must(t, err)
		must(t, main.post(ctx, "/v1/call", map[string]string{"method": "echo"}, nil))
		must(t, main.SetHealth(ctx, hearsay.HealthDegraded))
		must(t, main.Leave(ctx, 0))
	})
}

func TestWaitingCommandsKeepNoLeaveOut(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		const places = 70
		node := start(t, hearsay.Config{NodeID: "a"})
		client := served(t, Handler(node, Config{MaxStreams: places}))
		joining, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		for range places {
			running.Go(func() { _ = client.Join(joining, "127.0.0.1:9") })
		}
		synctest.Wait()
		if _, err := client.WaitConverged(testenv.Context(t)); !isCode(err, CodeBusy) {
			t.Errorf("beyond the places: %v", err)
		}
		must(t, client.Leave(testenv.Context(t), 0))
	})
}

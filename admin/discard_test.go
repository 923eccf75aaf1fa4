package admin

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/discard"
	"github.com/hearsay-gossip/hearsay/internal/operate/httpserver"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestSafeToDiscardSucceedsOnlyAfterTheStop(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		nodes := cluster(t, "a", "b")
		handler := ReadOnlyHandler(nodes[0], Config{})
		client := served(t, handler)
		began := time.Now()
		answer := sendBody(t, handler, "/v1/safe-to-discard", `{"members":["b"]}`)
		if took := time.Since(began); answer.StatusCode != http.StatusGatewayTimeout || took != defaultDiscardTimeout {
			t.Errorf("while b runs: %s after %v", answer.Status, took)
		}
		err := client.WaitSafeToDiscard(t.Context(), []string{"b"}, time.Second)
		if !isCode(err, CodeTimeout) || !strings.HasSuffix(err.Error(), "wait until it is declared dead") {
			t.Errorf("while b runs: %v", err)
		}
		result := make(chan error, 1)
		go func() { result <- client.WaitSafeToDiscard(t.Context(), []string{"b"}, 0) }()
		must(t, nodes[1].Leave(testenv.Context(t)))
		must(t, <-result)
	})
}

func TestSafeToDiscardRefusesBadRequestsAtOnce(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		handler := Handler(start(t, hearsay.Config{NodeID: "a"}), Config{})
		tooMany := strings.Repeat(fmt.Sprintf(`"%064d",`, 0), discard.MaxMembers)
		for _, c := range []struct{ body, want string }{
			{`{}`, "0 members are named"},
			{`{"members":[` + tooMany + `"b"]}`, "1001 members are named"},
			{`{"members":["b",""]}`, "is no node ID"},
			{`{"members":"b"}`, "give an array"},
			{`{"members":["b"],"force":true}`, "unknown field"},
			{`{"members":["b"],"timeout":"-1s"}`, "positive duration"},
			{`{"members":["b"],"abandon":["notes"]}`, "give placement/NAME"},
			{`{"members":["b","a"]}`, "ask a member that stays"},
		} {
			began := time.Now()
			answer := sendBody(t, handler, "/v1/safe-to-discard", c.body)
			text := string(bodyOf(t, answer))
			if answer.StatusCode != http.StatusBadRequest || !strings.Contains(text, c.want) || time.Since(began) > 0 {
				t.Errorf("%.80s: %s after %v: %s", c.body, answer.Status, time.Since(began), text)
			}
		}
	})
}

func TestSafeToDiscardHasAPlaceUntilItsClientOrNodeEnds(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a"})
		client := served(t, Handler(node, Config{MaxStreams: 1}))
		ask := func(ctx context.Context) error { return client.WaitSafeToDiscard(ctx, []string{"b"}, time.Hour) }
		ctx, disconnect := context.WithCancel(t.Context())
		var first sync.WaitGroup
		first.Go(func() { _ = ask(ctx) })
		synctest.Wait()
		if err := ask(t.Context()); !isCode(err, CodeBusy) {
			t.Errorf("beyond the places: %v", err)
		}
		disconnect()
		first.Wait()
		synctest.Wait()
		time.AfterFunc(time.Second, func() { _ = node.Close() })
		if err := ask(t.Context()); !isCode(err, CodeEnded) {
			t.Errorf("at the end of the node: %v", err)
		}
	})
}

func TestSafeToDiscardTrustsNoOtherServer(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		client := served(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { httpserver.WriteJSON(w, http.StatusOK, empty{}) }))
		if client.WaitSafeToDiscard(t.Context(), []string{"b"}, 0) == nil {
			t.Error("any answer is a success")
		}
	})
}

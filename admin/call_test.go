package admin

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func echo(_ context.Context, request []byte) ([]byte, error) { return request, nil }

// handle adds the handler of a method with plain bytes.
func handle(t *testing.T, node *hearsay.Node, method string, handler hearsay.Handler) {
	t.Helper()
	if err := node.HandleCalls(hearsay.Signature{Name: method}, handler); err != nil {
		t.Fatal(err)
	}
}

func TestCallHasAnswerOfEachMember(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		nodes := cluster(t, "a", "b", "c")
		handle(t, nodes[1], "echo", echo)
		handle(t, nodes[2], "echo", func(context.Context, []byte) ([]byte, error) { return nil, errors.New("broken") })
		client := clientOf(t, nodes[0])
		answers, err := client.Call(testenv.Context(t), "echo", []byte("x"), Receivers{})
		if want := []Answer{
			{Member: "a", Failure: FailureNoHandler, Error: hearsay.ErrNoHandler.Error(), NotCalled: true},
			{Member: "b", Response: []byte("x")},
			{Member: "c", Failure: FailureHandler, Error: "broken"},
		}; err != nil || !reflect.DeepEqual(answers, want) {
			t.Errorf("%+v, %v", answers, err)
		}

		largest := bytes.Repeat([]byte{0xff}, hearsay.MaxCallBytes)
		answers, err = client.Call(testenv.Context(t), "echo", largest, Receivers{Members: []string{"b", "x"}})
		if err != nil || len(answers) != 2 || !bytes.Equal(answers[0].Response, largest) || answers[1].Failure != FailureGone {
			t.Errorf("the largest request: %d answers, %v", len(answers), err)
		}
		_, err = client.Call(testenv.Context(t), "echo", append(largest, 0), Receivers{})
		if refusal, ok := errors.AsType[*Error](err); !ok || refusal.Code != CodeTooLarge {
			t.Errorf("a larger request: %v", err)
		}
		if answers, err = client.Call(testenv.Context(t), "echo", nil, Receivers{Members: []string{}}); err == nil {
			t.Errorf("an empty list of members has the answers %+v", answers)
		}
	})
}

func TestCallOutlastsRequestTimeout(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a"})
		handle(t, node, "hang", func(context.Context, []byte) ([]byte, error) { <-t.Context().Done(); return nil, nil })
		const requestTimeout = 250 * time.Millisecond
		client, began := served(t, Handler(node, Config{RequestTimeout: requestTimeout})), time.Now()
		answers, err := client.Call(testenv.Context(t), "hang", nil, Receivers{Timeout: 2 * requestTimeout})
		if err != nil || len(answers) != 1 || answers[0].Failure != FailureNoAnswer || answers[0].NotCalled || time.Since(began) != 2*requestTimeout {
			t.Errorf("after %v: %+v, %v", time.Since(began), answers, err)
		}
	})
}

func TestCallIsOpenUntilClientDisconnects(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node, running := start(t, hearsay.Config{NodeID: "a"}), make(chan struct{})
		handle(t, node, "hang", func(context.Context, []byte) ([]byte, error) { close(running); <-t.Context().Done(); return nil, nil })
		client := served(t, Handler(node, Config{MaxStreams: 1}))
		ctx, disconnect := context.WithCancel(testenv.Context(t))
		ended := make(chan error)
		go func() { _, err := client.Call(ctx, "hang", nil, Receivers{}); ended <- err }()
		<-running
		if open, err := client.OpenCalls(ctx); err != nil || len(open) != 1 || open[0].Method != "hang" || open[0].Waiting[0] != "a" {
			t.Errorf("open calls: %+v, %v", open, err)
		}
		_, err := client.Methods(ctx, "", Receivers{})
		if refusal, ok := errors.AsType[*Error](err); !ok || refusal.Code != CodeBusy {
			t.Errorf("beyond MaxStreams: %v", err)
		}
		disconnect()
		<-ended
		synctest.Wait()
		if open, err := client.OpenCalls(testenv.Context(t)); err != nil || len(open) > 0 {
			t.Errorf("after the client has disconnected: %+v, %v", open, err)
		}
	})
}

func TestLogHasCallWithoutRequest(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a"})
		handle(t, node, "echo", echo)
		var log strings.Builder
		sendBody(t, Handler(node, Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}), "/v1/call", `{"method":"echo","request":"c2VjcmV0"}`)
		if text := log.String(); !strings.Contains(text, "echo") || strings.Contains(text, "c2VjcmV0") || strings.Contains(text, "secret") {
			t.Errorf("the log: %s", text)
		}
	})
}

func TestOtherPagesCannotCall(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a"})
		for _, path := range []string{"/v1/call", "/v1/methods"} {
			r, answer := httptest.NewRequest(http.MethodPost, path, strings.NewReader(`{"method":"echo"}`)), httptest.NewRecorder()
			r.Header.Set("Content-Type", "application/json")
			r.Header.Set("Sec-Fetch-Site", "cross-site")
			Handler(node, Config{}).ServeHTTP(answer, r)
			if code := codeOf(t, answer.Result()); code != CodeForeignOrigin {
				t.Errorf("%s: %q", path, code)
			}
		}
	})
}

func TestMethodsCombinesEqualDescriptions(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		nodes := cluster(t, "a", "b", "c", "d")
		handle(t, nodes[1], "m", echo)
		typed := hearsay.Signature{Name: "m", Request: new(hearsayv1.Endpoint), Response: new(hearsayv1.Endpoint)}
		if err := errors.Join(nodes[2].HandleCalls(typed, echo), nodes[3].HandleCalls(typed, echo)); err != nil {
			t.Fatal(err)
		}
		client := clientOf(t, nodes[0])
		schema, name := typed.Request.ProtoDescriptor()
		want := Methods{Without: []string{"a"}, Failed: []Answer{}, Methods: []Method{
			{Name: "m", RequestType: name, ResponseType: name, Members: []string{"c", "d"}}, {Name: "m", Members: []string{"b"}},
		}}
		if all, err := client.Methods(testenv.Context(t), "", Receivers{}); err != nil || !reflect.DeepEqual(all, want) {
			t.Errorf("all methods: %+v, %v", all, err)
		}
		one, err := client.Methods(testenv.Context(t), "m", Receivers{Members: []string{"c", "x"}})
		if err != nil || len(one.Methods) != 1 || string(one.Methods[0].ResponseSchema) != schema || len(one.Failed) != 1 || one.Failed[0].Failure != FailureGone {
			t.Errorf("one method: %d descriptions, %+v, %v", len(one.Methods), one.Failed, err)
		}
	})
}

package handlers

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	chatv1 "github.com/hearsay-gossip/hearsay/examples/calls/gen/chat/v1"
	"github.com/hearsay-gossip/hearsay/internal/agent/messages"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

const handlerTimeout = 3 * time.Second

func chatSchema(t *testing.T) messages.Schema {
	t.Helper()
	schema, err := messages.Load("../../../examples/calls/schema")
	if err != nil {
		t.Fatal(err)
	}
	return schema
}

func startNode(t *testing.T, id string, seeds ...string) *hearsay.Node {
	t.Helper()
	node, err := hearsay.Start(t.Context(), hearsay.Config{
		NodeID: id, Cluster: "test", Seed: testnode.Seed(t), Seeds: seeds, Transport: udp.Config{Conn: testnode.Socket(t), Insecure: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Close() })
	return node
}

// withService starts the member "agent", which passes the calls of a name to a service, and a member that calls.
func withService(t *testing.T, name string, schema messages.Schema, service http.HandlerFunc) (agent, caller *hearsay.Node) {
	t.Helper()
	listener, server := testnode.Listener(t), http.Server{Handler: service}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	set, err := New([]settings.Handler{
		{Name: name, URL: "http://" + listener.Addr().String() + "/path", Timeout: handlerTimeout},
		{Name: "patient", URL: "http://" + listener.Addr().String(), Timeout: time.Hour, StopOn: settings.StopOnDeadline},
		{Name: "detached", URL: "http://" + listener.Addr().String(), Timeout: time.Hour, StopOn: settings.StopOnTimeout},
		{Name: "down", URL: "http://localhost:1", Timeout: handlerTimeout},
	}, func(int) settings.Origin { return settings.Origin{} }, schema)
	if err != nil {
		t.Fatal(err)
	}
	agent = startNode(t, "agent")
	if err := set.Start(Agent{Node: agent, Dial: testnode.Network(t).DialContext}); err != nil {
		t.Fatal(err)
	}
	caller = startNode(t, "caller é", agent.LocalAddr().String())
	if _, err := caller.WaitConverged(testenv.Context(t)); err != nil {
		t.Fatal(err)
	}
	return agent, caller
}

// outcome returns the response or the error of a call of the agent.
func outcome(ctx context.Context, caller *hearsay.Node, method, request string) string {
	answers, err := caller.Call(ctx, method, []byte(request), "agent")
	if err != nil {
		return err.Error()
	}
	return string(answers[0].Response)
}

func requirePart(t *testing.T, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("got %.300v, want %q", got, want)
	}
}

func TestCallerGetsResponseOrCauseOfService(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		_, caller := withService(t, "m", messages.Schema{}, func(w http.ResponseWriter, r *http.Request) {
			switch request, _ := io.ReadAll(r.Body); string(request) {
			case "fail":
				http.Error(w, "broken", http.StatusTeapot)
			case "move":
				http.Redirect(w, r, "/other", http.StatusSeeOther)
			case "flood":
				_, _ = w.Write(make([]byte, hearsay.MaxCallBytes+1))
			case "cut":
				w.Header().Set("Content-Length", "7")
			case "hang":
				<-r.Context().Done()
			default:
				h := r.Header.Get
				fmt.Fprintln(w, r.Method, r.URL, h("Content-Type"), h("Hearsay-Method"), h("Hearsay-Caller"), h("Hearsay-Timeout"), string(request))
			}
		})
		for request, want := range map[string]string{
			"\xff": "POST /path application/octet-stream m caller%20%C3%A9 3.000 \xff\n",
			"fail": "status 418: broken", "move": "does not follow redirects", "flood": "the response has more than 262144 bytes", "cut": "unexpected EOF",
			"hang": "no answer within 3s, the timeout of the handler",
		} {
			requirePart(t, outcome(t.Context(), caller, "m", request), want)
		}
		requirePart(t, outcome(t.Context(), caller, "down", ""), "start the service")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		requirePart(t, outcome(ctx, caller, "m", "hang"), "the time that the caller has given")
	})
}

func TestHandlerEndsWhenCallerCancels(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{})
		_, caller := withService(t, "m", messages.Schema{}, func(_ http.ResponseWriter, r *http.Request) {
			cancel()
			<-r.Context().Done()
			close(ended)
		})
		began := time.Now()
		outcome(ctx, caller, "m", "")
		if <-ended; time.Since(began) >= handlerTimeout {
			t.Error("the request has lasted until the timeout of the handler")
		}
	})
}

func TestGoMemberCallsServiceWithJSON(t *testing.T) {
	schema := chatSchema(t)
	testenv.Virtual(t, func(t *testing.T) {
		_, caller := withService(t, "chat.v1.Chat", schema, func(w http.ResponseWriter, r *http.Request) {
			request, _ := io.ReadAll(r.Body)
			fmt.Fprint(w, map[string]string{
				`application/json {"name":"ann"}` + "\n": `{"value": 7}`,
				`application/json {"name":""}` + "\n":    `{"count": 7}`,
			}[r.Header.Get("Content-Type")+" "+string(request)])
		})
		if count, err := chatv1.ChatCountVisit.Call(t.Context(), caller, "agent", &chatv1.User{Name: "ann"}); err != nil || count.Value != 7 {
			t.Errorf("%v, %v", count, err)
		}
		if _, err := chatv1.ChatReload.Call(t.Context(), caller, "agent", nil); err != nil {
			t.Errorf("an empty response: %v", err)
		}
		_, err := chatv1.ChatCountVisit.Call(t.Context(), caller, "agent", nil)
		requirePart(t, err, "its response is not the JSON of a chat.v1.Count")
		requirePart(t, outcome(t.Context(), caller, chatv1.ChatCountVisit.Name(), "\xff"), "cannot decode the request")
	})
}

func TestNewRefusesInvalidHandlers(t *testing.T) {
	schema := chatSchema(t)
	const local = "http://[::1]:8080"
	for h, want := range map[settings.Handler]string{
		{Name: "hearsay.private/x", URL: local}:            "reserved",
		{Name: hearsay.DescribeMethods.Name(), URL: local}: "reserved",
		{Name: "a b", URL: local}:                          "has a space",
		{Name: "chat.v1.Chat", URL: local}:                 "chat.v1.Chat/Reload has two handlers",
		{Name: "m", URL: "http://192.0.2.1"}:               "not a loopback address",
		{Name: "m", URL: "http://0.0.0.0"}:                 "not a loopback address",
		{Name: "m", URL: "http://localhost.example.com"}:   "not a loopback address",
		{Name: "m", URL: "http://127.0.0.1@example.com"}:   "has a user",
		{Name: "m", URL: "https://127.0.0.1"}:              "does not begin with http://",
		{Name: "m", URL: "http://127.0.0.1:65536"}:         "1 to 65535",
		{Name: "m", Program: "./missing"}:                  "does not exist",
		{Name: "m", Program: "a | b"}:                      "no shell",
	} {
		_, err := New([]settings.Handler{{Name: "chat.v1.Chat/Reload", URL: local}, h}, func(int) settings.Origin { return settings.Origin{} }, schema)
		requirePart(t, err, want)
	}
}

func TestPlaintextBeyondLoopbackIsRefused(t *testing.T) {
	local, all := netip.MustParseAddrPort("127.0.0.1:1"), netip.MustParseAddrPort("[::]:1")
	safe := udp.Config{Listen: all, KeyFile: "keys"}
	for _, c := range []struct {
		opener transport.Opener
		want   string
	}{
		{safe, "<nil>"},
		{tcp.Config{Listen: all, CertFile: "n1.pem"}, "<nil>"},
		{tcp.Config{Listen: local, Insecure: true}, "<nil>"},
		{tcp.Config{Listen: all, Insecure: true}, "instead of tcp.insecure"},
		{udp.Config{Listen: local, Insecure: true}, "<nil>"},
		{udp.Config{Listen: all, KeyFile: "keys", Plaintext: udp.PlaintextRefuse}, "<nil>"},
		{udp.Config{Listen: all, Insecure: true}, "give -key FILE"},
		{udp.Config{Listen: all, KeyFile: "keys", Plaintext: udp.PlaintextSend}, "udp.plaintext is send"},
		{udp.Config{Listen: all, KeyFile: "keys", Plaintext: udp.PlaintextAccept}, "udp.plaintext is accept"},
	} {
		requirePart(t, CheckNode(&hearsay.Config{Transport: c.opener}), c.want)
		requirePart(t, CheckNode(&hearsay.Config{Transport: safe, AdditionalTransports: []transport.Opener{c.opener}}), c.want)
	}
	requirePart(t, CheckNode(&hearsay.Config{Transport: safe, Observer: true}), "observer")
}

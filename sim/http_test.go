package sim_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// web is a cluster whose nodes serve HTTP.
type web struct {
	*sim.Cluster
	t *testing.T
	// handled counts the requests to /count that each node has handled.
	handled map[string]int
	// late counts the requests to /count that came after the sender had given up.
	late int
}

func startWeb(t *testing.T, options sim.Options) *web {
	w := &web{t: t, handled: map[string]int{}}
	options.Config = func(int) hearsay.Config { return hearsay.Config{Services: map[string]string{"http": ":8080"}} }
	options.Main = func(n *sim.Node) error {
		mux := http.NewServeMux()
		mux.HandleFunc("/echo/{word}", func(w http.ResponseWriter, r *http.Request) {
			body, err := io.ReadAll(r.Body)
			w.Header().Set("Node", n.ID())
			w.WriteHeader(http.StatusAccepted)
			fmt.Fprint(w, r.Method, " ", r.Host, " ", r.PathValue("word"), " ", r.FormValue("q"), " ", string(body), " ", err)
		})
		mux.HandleFunc("/count", func(_ http.ResponseWriter, r *http.Request) {
			if r.Context().Err() != nil {
				w.late++
				return
			}
			w.handled[n.ID()]++
		})
		mux.HandleFunc("/slow", func(http.ResponseWriter, *http.Request) {
			_ = sleep(n, 10*time.Second)
			w.handled[n.ID()]++
		})
		mux.HandleFunc("/wait", func(_ http.ResponseWriter, r *http.Request) {
			if err := n.Await(r.Context(), never); errors.Is(err, context.Canceled) {
				w.handled[n.ID()]++
			}
		})
		mux.HandleFunc("/abort", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
		mux.HandleFunc("/panic", func(http.ResponseWriter, *http.Request) { panic("ouch") })
		mux.HandleFunc("/forward/{node}", func(w http.ResponseWriter, r *http.Request) {
			response, err := n.Client().Get("http://" + r.PathValue("node") + "/count")
			if err != nil {
				http.Error(w, err.Error(), http.StatusBadGateway)
				return
			}
			w.WriteHeader(response.StatusCode)
		})
		n.Handle(mux)
		return nil
	}
	w.Cluster = start(t, options)
	t.Cleanup(w.Close)
	return w
}

// get sends a request from n0 in a function, and returns its result and duration.
func (w *web) get(ctx context.Context, url string) (status int, took time.Duration, err error) {
	w.t.Helper()
	n, from, isDone := w.Node("n0"), w.Now(), false
	n.Go(func() {
		request, failure := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if failure != nil {
			w.t.Fatal(failure)
		}
		response, failure := n.Client().Do(request)
		if err = failure; err == nil {
			status = response.StatusCode
		}
		took, isDone = w.Now()-from, true
	})
	until(w.t, w.Cluster, func() bool { return isDone }, time.Hour)
	return status, took, err
}

func TestRequestReachesHandler(t *testing.T) {
	w := startWeb(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Link: sim.Link{Latency: 5 * time.Millisecond}})
	n := w.Node("n0")
	m, _ := n.View().Get("n2")
	address, _ := m.Service("http")
	post := func(host string) {
		t.Helper()
		response, err := n.Client().Post("http://"+host+"/echo/a%2Fb?q=1", "text/plain", strings.NewReader("body"))
		if err != nil {
			t.Error(err)
			return
		}
		body, err := io.ReadAll(response.Body)
		if want := "POST " + host + " a/b 1 body <nil>"; string(body) != want || err != nil || response.StatusCode != http.StatusAccepted || response.Header.Get("Node") != "n2" {
			t.Errorf("got %s, want %s, %v, %+v", body, want, err, response)
		}
	}
	from, isDone := w.Now(), false
	for _, host := range []string{"n2", "n2:80", address.String()} {
		post(host) // takes no time in the test
		n.Go(func() { post(host); isDone = true })
	}
	until(t, w.Cluster, func() bool { return isDone }, time.Minute)
	if took := w.Now() - from; took != 10*time.Millisecond {
		t.Errorf("the requests took %v, want 10ms", took)
	}
	if status, _, err := w.get(t.Context(), "http://n0/count"); status != http.StatusOK || err != nil {
		t.Errorf("a request to the own node: %d, %v", status, err)
	}
	if status, took, err := w.get(t.Context(), "http://n1/forward/n2"); status != http.StatusOK || took != 20*time.Millisecond || err != nil {
		t.Errorf("a forwarded request: %d after %v, %v", status, took, err)
	}
	if response, err := n.Client().Get("http://n1/forward/n2"); err != nil || response.StatusCode != http.StatusOK {
		t.Errorf("a forwarded request of the test: %v, %v", response, err)
	}
}

func TestCancelledRequestSaysWhetherItWasSent(t *testing.T) {
	const latency = 10 * time.Millisecond
	for _, test := range []struct {
		name     string
		fault    func(w *web, target *sim.Node)
		isUnsent bool
	}{
		{"running", func(*web, *sim.Node) {}, false},
		{"crashed", func(_ *web, target *sim.Node) { target.Crash() }, true},
		{"split", func(w *web, target *sim.Node) { w.Split([]*sim.Node{target}) }, true},
	} {
		for _, after := range []time.Duration{latency / 2, 3 * latency / 2} {
			w := startWeb(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1), Link: sim.Link{Latency: latency}})
			test.fault(w, w.Node("n1"))
			ctx, cancel := context.WithCancel(t.Context())
			w.At(w.Now()+after, cancel)
			_, _, err := w.get(ctx, "http://n1/count")
			dialing, ok := errors.AsType[*net.OpError](err)
			if isUnsent := ok && dialing.Op == "dial"; isUnsent != test.isUnsent || !errors.Is(err, context.Canceled) {
				t.Errorf("%s, cancelled after %v: %v", test.name, after, err)
			}
		}
	}
}

// Each fault makes a request fail, in a function and in the test.
func TestRequestFailsWithoutAnswer(t *testing.T) {
	for _, test := range []struct {
		name, url, want string
		fault           func(w *web, target *sim.Node)
		isUnsent        bool // the error shows that the target has not received the request
		late            int  // requests that the target handles when the sender has given up
	}{
		{"no such node", "http://n9/count", "no node or service has the address n9", nil, false, 0},
		{"no such service", "http://10.0.0.2:8081/count", "no node or service has the address 10.0.0.2:8081", nil, false, 0},
		{"not running", "http://n1/count", "connection refused", func(_ *web, n *sim.Node) { n.Crash() }, true, 0},
		{"paused", "http://n1/count", "no answer", func(_ *web, n *sim.Node) { n.Pause(20 * time.Second) }, false, 1},
		{"suspended", "http://n1/count", "no answer", func(_ *web, n *sim.Node) { n.Sleep(20 * time.Second) }, true, 0},
		{"blocked", "http://n1/count", "no answer", func(_ *web, n *sim.Node) { n.Block() }, true, 0},
		{"cut off", "http://n1/count", "no answer", func(w *web, n *sim.Node) { w.Cut(nil, n) }, true, 0},
		{"cut off in the other direction", "http://n1/count", "no answer", func(w *web, n *sim.Node) { w.Cut(n, nil) }, true, 0},
		{"split", "http://n1/count", "no answer", func(w *web, n *sim.Node) { w.Split([]*sim.Node{n}) }, true, 0},
		{"aborted", "http://n1/abort", "aborted", nil, false, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := startWeb(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)})
			if test.fault != nil {
				test.fault(w, w.Node("n1"))
			}
			_, inTest := w.Node("n0").Client().Get(test.url)
			_, took, err := w.get(t.Context(), test.url)
			for _, err := range []error{inTest, err} {
				if err == nil || !strings.Contains(err.Error(), test.want) {
					t.Errorf("got %v, want %q", err, test.want)
				}
				dialing, ok := errors.AsType[*net.OpError](err)
				if isUnsent := ok && dialing.Op == "dial"; isUnsent != test.isUnsent {
					t.Errorf("%v shows that the target has no request: %v, want %v", err, isUnsent, test.isUnsent)
				}
			}
			if took > time.Second+10*time.Millisecond {
				t.Errorf("the request took %v", took)
			}
			run(t, w.Cluster, time.Minute)
			if len(w.handled) > 0 || w.late != test.late {
				t.Errorf("handled %v in time, and %d late, want %d", w.handled, w.late, test.late)
			}
		})
	}
}

func TestSlowHandlerEndsWithItsNodeOrRequest(t *testing.T) {
	w := startWeb(t, sim.Options{Nodes: 4, Seed: testenv.Seed(1)})
	if status, took, err := w.get(t.Context(), "http://n1/slow"); status != http.StatusOK || took < 10*time.Second || w.handled["n1"] != 1 {
		t.Errorf("got %d after %v: %v", status, took, err)
	}
	n := w.Node("n0")
	if _, took, err := w.get(n.Context(time.Second), "http://n1/wait"); !errors.Is(err, context.DeadlineExceeded) || took != time.Second {
		t.Errorf("got %v after %v", err, took)
	}
	run(t, w.Cluster, time.Second)
	if w.handled["n1"] != 2 {
		t.Error("the context of the handler has not ended")
	}
	w.At(w.Now()+time.Second, w.Node("n2").Crash)
	if _, took, err := w.get(t.Context(), "http://n2/slow"); err == nil || !strings.Contains(err.Error(), "crashed") || took != time.Second {
		t.Errorf("got %v after %v", err, took)
	}
	w.At(w.Now()+time.Second, func() { w.Cut(w.Node("n3"), n) })
	if _, took, err := w.get(t.Context(), "http://n3/slow"); err == nil || took < 11*time.Second || w.handled["n3"] != 1 {
		t.Errorf("the answer is lost: got %v after %v, handled %d times", err, took, w.handled["n3"])
	}
	if _, err := n.Client().Get("http://n1/slow"); err != nil || w.handled["n1"] != 3 {
		t.Errorf("the handler cannot wait in the test, and goes on: %v", err)
	}
	_, _, _ = w.get(t.Context(), "http://n1/count")
	n.Go(func() { _, _ = n.Client().Get("http://n1/panic") })
	if failure, ok := errors.AsType[*sim.Failure](w.Run(time.Second)); !ok || failure.Node != "n1" || failure.Rule != "panic" || !strings.Contains(failure.Error(), "http_test.go") {
		t.Errorf("after a panic, Run returns %v", failure)
	}
}

// On a link with loss, requests fail before or after the handler. Equal seeds give equal results.
func TestLossyLinkLosesRequestsAndAnswers(t *testing.T) {
	send := func(seed uint64) (log string, answered, handled int) {
		w := startWeb(t, sim.Options{Nodes: 2, Seed: seed})
		w.SetLink(nil, nil, sim.Link{Latency: time.Millisecond, Spread: time.Millisecond, Loss: 0.2})
		for range 100 {
			before := w.handled["n1"]
			_, took, err := w.get(t.Context(), "http://n1/count")
			if err == nil {
				answered++
			}
			log += fmt.Sprintln(took, err, w.handled["n1"]-before)
		}
		return log + w.Hash(), answered, w.handled["n1"]
	}
	seed := testenv.Seed(1)
	log, answered, handled := send(seed)
	if answered < 30 || answered >= handled || handled > 90 {
		t.Errorf("%d requests were handled, and %d answered", handled, answered)
	}
	if again, _, _ := send(seed); again != log {
		t.Error("two runs with one seed differ")
	}
	if other, _, _ := send(seed + 1); other == log {
		t.Error("two seeds give the same run")
	}
}

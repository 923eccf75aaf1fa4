package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/apptest"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// fakeServer is an HTTP service outside the cluster, as one member reaches it.
type fakeServer struct {
	node    hearsay.AnyNode
	handler http.Handler
	latency time.Duration
}

func (f fakeServer) RoundTrip(r *http.Request) (*http.Response, error) {
	response := httptest.NewRecorder()
	f.handler.ServeHTTP(response, r)
	wait, cancel := f.node.WithTimeout(r.Context(), f.latency)
	defer cancel()
	_ = f.node.WaitSignal(wait, nil) // in place of time.Sleep
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return response.Result(), nil
}

// arrival is a request at the receiver.
type arrival struct {
	member, body string
	at           time.Duration
}

// world is the service and its receiver.
type world struct {
	*apptest.Cluster
	t *testing.T
	// status is what the receiver answers, after latency.
	status  int
	latency time.Duration
	// arrivals are by idempotency key.
	arrivals map[string][]arrival
	log      strings.Builder
}

func simulate(t *testing.T, members int, latency time.Duration) *world {
	w := &world{t: t, status: http.StatusOK, latency: latency, arrivals: map[string][]arrival{}}
	w.Cluster = apptest.Simulate(t, sim.Options{Nodes: members, Seed: testenv.Seed(1), Log: &w.log}, w.start)
	return w
}

func (w *world) start(a *app.App) (http.Handler, error) {
	receiver := http.HandlerFunc(func(response http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		key := r.Header.Get("Idempotency-Key")
		w.arrivals[key] = append(w.arrivals[key], arrival{member: a.ID(), body: string(body), at: w.Now()})
		response.Header().Set("Location", "/moved")
		response.WriteHeader(w.status)
	})
	return start(a, fakeServer{node: a, handler: receiver, latency: w.latency})
}

func (w *world) enqueue(member, key, delay string, status int) {
	w.t.Helper()
	request := httptest.NewRequest("PUT", "/deliveries/"+key+"?url=http://receiver.test&delay="+delay, strings.NewReader("for "+key))
	if response := w.Do(member, request); response.Code != status {
		w.t.Fatalf("%s answers %d %s, want %d", member, response.Code, response.Body, status)
	}
}

func (w *world) awaitArrival(key string) arrival {
	w.t.Helper()
	must(w.t, w.Until(func() bool { return len(w.arrivals[key]) > 0 }, time.Minute))
	return w.arrivals[key][0]
}

func (w *world) wantArrivals(key string, count int) {
	w.t.Helper()
	if got := w.arrivals[key]; len(got) != count || count > 0 && got[count-1].body != "for "+key {
		w.t.Fatalf("%s has arrived as %v, want %d times", key, got, count)
	}
}

// skip lets a long time pass cheaply, with all members down, and then gives them half a minute.
func (w *world) skip(d time.Duration) {
	w.t.Helper()
	for _, n := range w.Nodes() {
		n.CrashFor(d)
	}
	must(w.t, w.Run(d+30*time.Second))
}

func TestSimulatedKeyIsDeliveredOnceAndNotEarly(t *testing.T) {
	w := simulate(t, 1, time.Second)
	w.enqueue("n0", "a", "soon", http.StatusBadRequest)
	w.enqueue("n0", "a", "30s", http.StatusCreated)
	due := w.Now() + 30*time.Second
	w.enqueue("n0", "a", "", http.StatusOK)
	if at := w.awaitArrival("a").at; at < due-time.Second || at > due+6*time.Second {
		t.Errorf("it arrives at %v, and is due at %v", at, due)
	}
	must(t, w.Run(2*time.Second))
	w.enqueue("n0", "a", "", http.StatusOK)
	w.skip(time.Hour)
	w.wantArrivals("a", 1)
	w.skip(keepFinished)
	w.enqueue("n0", "a", "", http.StatusCreated)
}

func TestSimulatedFailuresAreRetriedAndThenGivenUp(t *testing.T) {
	testenv.Slow(t)
	w := simulate(t, 1, time.Second)
	w.enqueue("n0", "sound", "", http.StatusCreated)
	w.enqueue("n0", "later", "100h", http.StatusCreated)
	w.awaitArrival("sound")
	must(t, w.Run(2*time.Second))
	w.status = http.StatusFound
	w.enqueue("n0", "broken", "", http.StatusCreated)
	w.awaitArrival("broken")
	for attempts := 1; attempts < maxAttempts; attempts++ {
		due := w.arrivals["broken"][attempts-1].at + firstBackoff<<(attempts-1)
		w.skip(due - w.Now() - 35*time.Second)
		w.wantArrivals("broken", attempts)
		must(t, w.Run(12*time.Second))
		w.wantArrivals("broken", attempts+1)
	}
	w.skip(3 * time.Hour)
	w.wantArrivals("broken", maxAttempts)
	w.log.Reset()
	w.skip(22 * time.Hour) // past the next night, and past the TTL of "sound"
	if report := `msg="nightly report" due=2000-01-02T02:30:00.000Z delivered=0 given_up=1 pending=1`; strings.Count(w.log.String(), report) != 1 {
		t.Errorf("want one %s in:\n%s", report, &w.log)
	}
}

func TestSimulatedReceiverThatHangsIsRetried(t *testing.T) {
	w := simulate(t, 1, time.Hour)
	w.enqueue("n0", "a", "", http.StatusCreated)
	w.awaitArrival("a")
	must(t, w.Run(firstBackoff+10*time.Second))
	w.wantArrivals("a", 2)
	if !strings.Contains(w.log.String(), "deadline exceeded") {
		t.Errorf("no attempt has timed out:\n%s", &w.log)
	}
}

func TestSimulatedAttemptIsRepeatedAfterAFault(t *testing.T) {
	testenv.Slow(t)
	for name, fault := range map[string]func(*sim.Node){
		"restart":   (*sim.Node).Restart,
		"partition": func(n *sim.Node) { n.CutOff(time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			w := simulate(t, 3, 8*time.Second)
			w.enqueue("n0", "a", "", http.StatusCreated)
			w.enqueue("n1", "waiting", "40s", http.StatusCreated)
			fault(w.Node(w.awaitArrival("a").member))
			must(t, w.Run(2*firstBackoff))
			w.skip(time.Hour)
			w.wantArrivals("a", 2)
			w.wantArrivals("waiting", 1)
		})
	}
}

func TestSimulatedRolloutRepeatsNoDelivery(t *testing.T) {
	testenv.Slow(t)
	w := simulate(t, 3, 8*time.Second)
	var keys []string
	var nextRequest time.Duration
	traffic := func(id string) {
		if w.Now() >= nextRequest {
			nextRequest = w.Now() + time.Second
			keys = append(keys, fmt.Sprint("key", len(keys)))
			w.enqueue(id, keys[len(keys)-1], "", http.StatusCreated)
		}
	}
	traffic("n0")
	w.awaitArrival("key0")
	w.Rollout(w.start, traffic)
	must(t, w.Run(firstBackoff+10*time.Second))
	for _, key := range keys {
		w.wantArrivals(key, 1)
	}
}

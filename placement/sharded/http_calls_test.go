package sharded

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/httproutes"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyhttp"
	"github.com/hearsay-gossip/hearsay/sim"
)

// routerFunc is a keyhttp.Router for single keys.
type routerFunc func(context.Context, *keyhttp.Request)

func (f routerFunc) RouteByKey(ctx context.Context, _ string, q *keyhttp.Request) *keyhttp.Failure {
	f(ctx, q)
	return &keyhttp.Failure{}
}

func (routerFunc) RouteToAll(context.Context, *keyhttp.Request) *keyhttp.Failure {
	return &keyhttp.Failure{}
}

// sendEmptyHTTPCall forwards a request to a member, whoever holds its key.
func sendEmptyHTTPCall(ctx context.Context, from *Service, to *member) (err error) {
	adapter := keyhttp.New(from.node, keyhttp.Config{ProcessRoutes: &httproutes.Routes{}, Router: routerFunc(func(ctx context.Context, q *keyhttp.Request) {
		_, err = from.httpCalls.send(ctx, to, &shardedv1.HTTPCall{Operation: &shardedv1.Operation{}}, q)
	})})
	adapter.Routes(adapter.Handler(keyInPath, nil)).ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil))
	return err
}

func randomText(size int) string {
	text := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(testenv.Seed(1))}).Read(text)
	return string(text)
}

func TestBodiesOfAnySizeAreForwarded(t *testing.T) {
	t.Parallel()
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 1, shards: 1})
	other := c.member("a", false)
	sizes := []int{1, fragmentBytes - 200, fragmentBytes, 2 * fragmentBytes, testenv.Size(3*fragmentBytes+1, MaxBytes)}
	for _, size := range sizes {
		text := randomText(size)
		c.must(http.MethodPut, other, "a", text)
		if got := c.must(http.MethodGet, other, "a", ""); got != text {
			t.Errorf("%d bytes have come back as %d others", size, len(got))
		}
	}
}

// A link breaks at some moment of a large request and its large response. The status must fit what the leaseholder has done.
func TestStatusOfABrokenTransferIsTrue(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	body, seen := randomText(2*fragmentBytes), map[int]bool{}
	for after := time.Millisecond; !seen[http.StatusOK]; after += after/2 + 10*time.Millisecond {
		c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 1, shards: 1, link: sim.Link{Latency: 5 * time.Millisecond}})
		holder, other, runs := c.member("a", true), c.member("a", false), 0
		for id, s := range c.services {
			c.Node(id).Handle(s.Routes(s.Handler(func(*http.Request) string { return "a" }, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				runs++
				c.stores[id]["a"] = fmt.Append(nil, runs)
				echoBody(w, r)
			}))))
		}
		other.Go(func() {
			sleep(other, after)
			c.Cut(holder, other)
			c.Cut(other, holder)
		})
		status, response := c.do(http.MethodPost, other, "a", body)
		seen[status] = true
		isTrue := map[int]bool{
			http.StatusOK:                 runs == 1 && response == body,
			http.StatusServiceUnavailable: runs == 0,
			http.StatusGatewayTimeout:     runs <= 1,
		}
		if !isTrue[status] || after > time.Minute {
			t.Fatalf("with a cut after %v: %d with %d bytes, after %d runs", after, status, len(response), runs)
		}
		if c.run(defaultTimeout); c.services[holder.ID()].httpCalls.room.Used() > 0 {
			t.Errorf("with a cut after %v, the room of the request is not free", after)
		}
	}
	if !seen[http.StatusGatewayTimeout] {
		t.Error("no cut has hit a transfer")
	}
}

func TestPostWhoseResponseIsLostTakesEffectOnce(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 2, shards: 1, link: sim.Link{Latency: 5 * time.Millisecond}})
	roles := c.roles("a")
	roles[0].Go(func() {
		_ = roles[0].Await(context.Background(), func() bool { return c.stores[roles[1].ID()]["a"] != nil })
		roles[0].Crash()
	})
	c.expect(http.MethodPost, roles[2], "a", "x", http.StatusGatewayTimeout, "an earlier attempt has run")
	c.expectValue(roles[2], "a", "x")
}

// A member of release 0.6 sends such a header to the HTTP server of a leaseholder.
func TestClientCannotActAsAMember(t *testing.T) {
	var ticket string
	servers{
		Routes: withAll(func(m *server) http.HandlerFunc { return func(http.ResponseWriter, *http.Request) { m.handled.Add(1) } }),
		Around: func(_ *server, next http.Handler) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if ticket == "" {
					ticket = r.Header.Get("Hearsay-Sharded")
				}
				next.ServeHTTP(w, r)
			})
		},
	}.run(t, 2, func(t *testing.T, c *servers) {
		c.expect(http.StatusOK, c.send(http.MethodPost, c.roles("a")[1], "/keys/a", "x"))
		for _, m := range c.all {
			for _, uri := range []string{"/keys/a", "/all"} {
				for _, value := range []string{"request", "", ticket} {
					c.expect(http.StatusMisdirectedRequest, c.send(http.MethodPost, m, uri, "y", "Hearsay-Sharded: "+value))
				}
			}
		}
		if ticket == "" || c.handled() != 1 {
			t.Errorf("the ticket is %q, and the handlers have run %d times", ticket, c.handled())
		}
	})
}

// The leaseholder has other routes than the member that forwards. A write may then have had any effect.
func TestResponseFromOutsideTheServiceIsNoResponse(t *testing.T) {
	servers{Routes: func(m *server, mux *http.ServeMux) {
		for path, atHolder := range map[string]http.Handler{
			"/plain/{key}": answering(http.StatusOK, "unreplicated"),
			"/all/{key}":   m.service.All(answering(http.StatusOK, "unreplicated")),
			"/late/{key}": http.TimeoutHandler(m.service.Handler(keyInPath, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				time.Sleep(time.Second / 2)
			})), time.Millisecond, "nothing was done"),
		} {
			if m.ID() == gatewayID {
				atHolder = m.service.Handler(keyInPath, m.store)
			}
			mux.Handle(path, atHolder)
		}
	}}.run(t, 1, func(t *testing.T, c *servers) {
		gateway := c.add(gatewayID)
		c.settle()
		for _, uri := range []string{"/plain/a", "/all/a", "/late/a"} {
			for method, status := range map[string]int{http.MethodGet: http.StatusServiceUnavailable, http.MethodPost: http.StatusGatewayTimeout} {
				if body := c.expect(status, c.send(method, gateway, uri, "")); !strings.Contains(body, "all members need this route") {
					t.Errorf("%s %s: %q", method, uri, body)
				}
			}
		}
	})
}

func TestMissingCallOfRoutesIsNamed(t *testing.T) {
	servers{}.run(t, 2, func(t *testing.T, c *servers) {
		var handlers []http.Handler
		var services []*Service
		for _, m := range c.all {
			isFirst := placement.Filter{Name: "first", Accept: func(m placement.Candidate) bool { return m.ID == "n0" }}
			s, err := Start(m.Node, Config{Placement: placement.Config{Name: "other", Shards: 1, Copies: 1, Filter: isFirst}}, m.store)
			c.check(err)
			services, handlers = append(services, s), append(handlers, s.Handler(keyInPath, m.store))
		}
		time.Sleep(defaultTimeout)
		post := func(to http.Handler, status int, text string) {
			t.Helper()
			w := httptest.NewRecorder()
			if to.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/", nil)); w.Code != status || !strings.Contains(w.Body.String(), text) {
				t.Errorf("got %d %q, want %d %q", w.Code, w.Body, status, text)
			}
		}
		post(handlers[0], http.StatusInternalServerError, "Service.Routes")
		forwarder := services[1].Routes(handlers[1])
		post(forwarder, http.StatusServiceUnavailable, "Service.Routes")
		time.AfterFunc(time.Second, func() { services[0].Routes(handlers[0]) })
		post(forwarder, http.StatusOK, "")
	})
}

func TestKeyThatFitsNoCallIsRefusedAtOnce(t *testing.T) {
	servers{}.run(t, 2, func(t *testing.T, c *servers) {
		key, began := strings.Repeat("k", fragmentBytes+1), time.Now()
		body := c.expect(http.StatusServiceUnavailable, c.send(http.MethodPut, c.roles(key)[1], "/keys/"+key, "x"))
		if !strings.Contains(body, "too large") || time.Since(began) > 0 {
			t.Errorf("after %v: %q", time.Since(began), body)
		}
	})
}

// make test-race runs the tests whose names begin like this one.
func TestConcurrentLargeBodiesStayApart(t *testing.T) {
	testenv.Slow(t)
	servers{Routes: func(m *server, mux *http.ServeMux) {
		mux.Handle("/echo/{key}", m.service.Handler(keyInPath, http.HandlerFunc(echoBody)))
	}}.run(t, 2, func(t *testing.T, c *servers) {
		var clients sync.WaitGroup
		for i := range 6 {
			clients.Go(func() {
				key := fmt.Sprint(i)
				body := key + randomText(2*fragmentBytes)
				if got := c.expect(http.StatusOK, c.send(http.MethodPost, c.roles(key)[1], "/echo/"+key, body)); got != body {
					t.Errorf("client %d has got %d other bytes", i, len(got))
				}
			})
		}
		clients.Wait()
	})
}

package sharded

import (
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

// withAll returns a value for servers.Routes with a handler for /all on each member for which it is not nil.
func withAll(handlerOf func(*server) http.HandlerFunc) func(*server, *http.ServeMux) {
	return func(m *server, mux *http.ServeMux) {
		if handler := handlerOf(m); handler != nil {
			mux.Handle("/all", m.service.All(handler))
		}
	}
}

func TestAllJoinsTheAnswersOfAllMembers(t *testing.T) {
	servers{Routes: withAll(func(m *server) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			if m.ID() == "n1" {
				w.WriteHeader(http.StatusNoContent)
			}
			fmt.Fprintf(w, "%s:%s%s ", m.ID(), r.URL.RawQuery, body)
		}
	})}.run(t, 3, func(t *testing.T, c *servers) {
		c.add(gatewayID)
		c.settle()
		for _, m := range c.all {
			for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPost} {
				if body := c.expect(http.StatusOK, c.send(method, m, "/all?q", "b")); body != "n0:qb n2:qb " {
					t.Errorf("%s at %s: %q", method, m.ID(), body)
				}
			}
			c.expect(http.StatusOK, c.send(http.MethodHead, m, "/all", ""))
		}
	})
}

func TestAllPassesOnAFailure(t *testing.T) {
	for status, handler := range map[int]http.HandlerFunc{
		http.StatusInternalServerError: answering(http.StatusInternalServerError, "the disk is broken"),
		http.StatusFound:               answering(http.StatusFound, "elsewhere"),
		http.StatusServiceUnavailable:  nil, // an upgrade has not added the route there yet
	} {
		servers{Routes: withAll(func(m *server) http.HandlerFunc {
			if m.ID() == "n1" {
				return handler
			}
			return answering(http.StatusOK, "some keys")
		})}.run(t, 3, func(t *testing.T, c *servers) {
			if body := c.expect(status, c.send(http.MethodGet, c.all[0], "/all", "")); strings.Contains(body, "some keys") {
				t.Errorf("the failure is %q", body)
			}
		})
	}
}

// Ranges, validators and encodings of one part say nothing about the whole.
func TestAllJoinsOnlyWholeParts(t *testing.T) {
	servers{Routes: withAll(func(m *server) http.HandlerFunc {
		handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Etag", `"`+m.ID()+`"`)
			http.ServeContent(w, r, "", time.Unix(1, 0), strings.NewReader(m.ID()+" "))
		})
		if m.ID() == "n1" { // as a middleware that compresses only long answers
			return withGzip(handler).ServeHTTP
		}
		return handler
	})}.run(t, 2, func(t *testing.T, c *servers) {
		since := "If-Modified-Since: " + time.Unix(1, 0).UTC().Format(http.TimeFormat)
		for _, header := range []string{"Range: bytes=0-0", `If-None-Match: "n1"`, since, "Accept-Encoding: gzip"} {
			r := c.send(http.MethodGet, c.all[0], "/all", "", header)
			if c.expect(http.StatusOK, r) != "n0 n1 " || r.header["Etag"] != nil || r.header["Last-Modified"] != nil {
				t.Errorf("with %s: %v", header, r)
			}
		}
	})
}

func TestAllWorksInsideMiddlewareThatCompresses(t *testing.T) {
	servers{
		Routes: withAll(func(m *server) http.HandlerFunc { return answering(http.StatusOK, m.ID()) }),
		Around: func(_ *server, next http.Handler) http.Handler { return withGzip(next) },
	}.run(t, 2, func(t *testing.T, c *servers) {
		unpacker, err := gzip.NewReader(strings.NewReader(c.expect(http.StatusOK, c.send(http.MethodGet, c.all[0], "/all", "", "Accept-Encoding: gzip"))))
		c.check(err)
		if body, err := io.ReadAll(unpacker); string(body) != "n0n1" || err != nil {
			t.Errorf("%q, %v", body, err)
		}
	})
}

// The new holder lists its keys before the move, and the old one after it.
func TestAllRepeatsARequestDuringWhichAShardMoves(t *testing.T) {
	var from *server
	var moved chan struct{}
	routes := withAll(func(m *server) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			if m == from {
				<-moved
			}
			if m.service.shards.Holds([]byte("a")) {
				fmt.Fprint(w, "a")
			}
			<-moved
		}
	})
	servers{Routes: routes}.run(t, 2, func(t *testing.T, c *servers) {
		from, moved = c.roles("a")[0], make(chan struct{})
		time.AfterFunc(time.Second, func() {
			defer close(moved)
			if err := from.Drain(t.Context()); err != nil {
				t.Error(err)
			}
		})
		if body := c.expect(http.StatusOK, c.send(http.MethodGet, from, "/all", "")); body != "a" {
			t.Errorf("the list is %q", body)
		}
	})
}

func TestAllNeverListsAPartOfTheKeys(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, fault := range map[string]func(c *sim.Cluster, n *sim.Node){
		"crash": func(_ *sim.Cluster, n *sim.Node) { n.CrashFor(10 * time.Second) },
		"pause": func(_ *sim.Cluster, n *sim.Node) { n.Pause(10 * time.Second) },
		"split": func(_ *sim.Cluster, n *sim.Node) { n.SplitOff(15 * time.Second) },
		"drain": func(_ *sim.Cluster, n *sim.Node) { n.Go(func() { _ = n.Drain(n.Context(time.Minute)) }) },
		"join":  func(c *sim.Cluster, _ *sim.Node) { c.Add("new") },
	} {
		t.Run(name, func(t *testing.T) {
			sim.Seeds(t, 1, func(t *testing.T, seed uint64) { listDuring(t, seed, fault, name == "drain" || name == "join") })
		})
	}
}

// listDuring lets each member list the keys again and again, during a fault of one member. Only a planned one fails no request.
func listDuring(t *testing.T, seed uint64, fault func(*sim.Cluster, *sim.Node), isPlanned bool) {
	const keys = 32
	var (
		isFilled bool
		listed   = map[string]time.Duration{}
		c        *sim.Cluster
	)
	list := func(n *sim.Node, handler http.Handler) {
		r, _ := http.NewRequestWithContext(n.Context(time.Minute), http.MethodGet, "/all", nil)
		a := httptest.NewRecorder()
		handler.ServeHTTP(a, r)
		names := strings.Fields(a.Body.String())
		slices.Sort(names)
		switch {
		case !n.Running():
		case a.Code == http.StatusOK && len(names) == keys && len(slices.Compact(names)) == keys:
			listed[n.ID()] = c.Now()
		case a.Code != http.StatusServiceUnavailable || isPlanned:
			t.Errorf("at %v, %s answers %d: %s", c.Now(), n, a.Code, a.Body)
		}
	}
	c, err := sim.New(sim.Options{
		Nodes: 3, Seed: seed, Link: sim.Link{Latency: 5 * time.Millisecond},
		Config: func(int) hearsay.Config {
			return hearsay.Config{Services: map[string]string{"http": ":80"}, DataDir: "data"}
		},
		Main: func(n *sim.Node) error {
			data := store{}
			group, err := quorum.Start(n, quorum.Config{Expect: 3})
			if err != nil {
				return err
			}
			s, err := Start(n, Config{Placement: placement.Config{Shards: 16, Copies: 2, Quorum: group}}, data)
			if err != nil {
				return err
			}
			mux := http.NewServeMux()
			mux.Handle("/keys/{key}", s.Handler(keyInPath, data))
			mux.Handle("/all", s.All(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				for i, key := range slices.Sorted(maps.Keys(data)) {
					if i == len(data)/2 { // shards can move while the handler runs
						sleep(n, 20*time.Millisecond)
					}
					if s.Shards().Holds([]byte(key)) {
						fmt.Fprintln(w, key)
					}
				}
			})))
			n.Handle(s.Routes(mux))
			n.Go(func() {
				for n.Await(context.Background(), func() bool { return isFilled }) == nil && n.Running() {
					list(n, mux)
					sleep(n, time.Duration(n.Rand().IntN(200))*time.Millisecond)
				}
			})
			return nil
		},
	})
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(err)
	defer c.Close()
	check(c.Run(20 * time.Second))
	n := c.Node("n0")
	n.Go(func() {
		for key := range keys {
			if response, err := n.Client().Post(fmt.Sprint("http://n0/keys/", key), "", strings.NewReader("x")); err != nil || response.StatusCode != http.StatusOK {
				t.Error(response, err)
			}
		}
		isFilled = true
	})
	check(c.Until(func() bool { return len(listed) == 3 }, time.Minute))
	fault(c, c.Node("n1"))
	end := c.Now() + 16*time.Second
	if isPlanned {
		end = c.Now() + 6*time.Second
	}
	check(c.Until(func() bool {
		return !slices.ContainsFunc(c.Nodes(), func(n *sim.Node) bool { return listed[n.ID()] < end })
	}, time.Minute))
}

func TestAllDropsWhatAHandlerHasListedUntilItsTimeout(t *testing.T) {
	servers{Routes: withAll(func(m *server) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if fmt.Fprint(w, "some keys"); m.ID() == "n1" {
				<-r.Context().Done()
			}
		}
	})}.run(t, 2, func(t *testing.T, c *servers) {
		for _, m := range c.all {
			if body := c.expect(http.StatusServiceUnavailable, c.send(http.MethodGet, m, "/all", "")); !strings.Contains(body, "running on n1") {
				t.Errorf("at %s: %q", m.ID(), body)
			}
		}
	})
}

func TestAllJoinsLargeParts(t *testing.T) {
	partOf := func(m *server) string { return strings.Repeat(m.ID(), fragmentBytes) }
	servers{Routes: withAll(func(m *server) http.HandlerFunc { return answering(http.StatusOK, partOf(m)) })}.run(t, 2, func(t *testing.T, c *servers) {
		if body := c.expect(http.StatusOK, c.send(http.MethodGet, c.all[0], "/all", "")); body != partOf(c.all[0])+partOf(c.all[1]) {
			t.Errorf("the response has %d bytes", len(body))
		}
	})
}

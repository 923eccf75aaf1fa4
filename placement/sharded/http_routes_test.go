package sharded

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

const routesSample = "service.Routes(auth(mux))"

func TestServerThatBypassesTheRoutesIsRefused(t *testing.T) {
	servers{}.run(t, 1, func(t *testing.T, c *servers) {
		m := c.all[0]
		second, err := Start(m.Node, Config{Placement: placement.Config{Name: "second", Shards: 1, Copies: 1}}, m.store)
		c.check(err)
		routes, mux, auth := m.service.Routes, m.mux, withSessionCookie
		for _, test := range []struct {
			name    string
			handler func() http.Handler
			isRight bool
		}{
			{"middleware inside", func() http.Handler { return routes(auth(mux)) }, true},
			{"another service inside", func() http.Handler { return routes(second.Routes(auth(mux))) }, true},
			{"another service outside", func() http.Handler { return second.Routes(routes(auth(mux))) }, true},
			{"middleware outside", func() http.Handler { return auth(routes(mux)) }, false},
			{"a prefix outside", func() http.Handler { return http.StripPrefix("/keys", routes(m.service.Handler(keyInPath, m.store))) }, false},
			{"middleware between two services", func() http.Handler { return second.Routes(auth(routes(mux))) }, false},
			{"the result dropped", func() http.Handler { routes(mux); return auth(mux) }, false},
			{"other routes for a second server", func() http.Handler { defer routes(mux); return routes(auth(mux)) }, false},
		} {
			handler := test.handler()
			for range 2 { // servers may share the result
				listener := testnode.Listener(t)
				c.serve(listener, handler)
				got := c.send(http.MethodPut, &server{address: netip.MustParseAddrPort(listener.Addr().String())}, "/keys/a", "x")
				isRefused := got.status == http.StatusInternalServerError && strings.Contains(got.body, routesSample)
				if test.isRight && got.status != http.StatusOK || !test.isRight && !isRefused {
					t.Errorf("with %s: %v", test.name, got)
				}
			}
		}
	})
}

func TestSimulationShowsMiddlewareOutsideTheRoutes(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 1, copies: 1})
	n, s := c.Node("n0"), c.services["n0"]
	n.Handle(withSessionCookie(s.Routes(s.Handler(keyInPath, store{}))))
	c.expect(http.MethodPut, n, "a", "x", http.StatusInternalServerError, routesSample)
}

func TestMemberWithoutItsRoutesIsNotReady(t *testing.T) {
	var service *Service
	c, err := sim.New(sim.Options{Nodes: 1, Seed: testenv.Seed(1), Main: func(n *sim.Node) (err error) {
		if _, err = quorum.Start(n, quorum.Config{Expect: 1, Ephemeral: true}); err == nil {
			service, err = Start(n, Config{Placement: placement.Config{Shards: 1, Copies: 1}}, store{})
		}
		return err
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	run := func(d time.Duration) (hasFinding bool) {
		if err := c.Run(d); err != nil {
			t.Fatal(err)
		}
		findings, err := c.Node("n0").Findings()
		if err != nil {
			t.Fatal(err)
		}
		return slices.ContainsFunc(findings, func(f hearsay.Finding) bool { return f.Kind == kindNoRoutes })
	}
	run(time.Minute) // the service has had no need for long
	handler := service.All(answering(http.StatusOK, ""))
	if run(defaultTimeout / 2) {
		t.Error("a slow start has a finding")
	}
	hasFinding := run(time.Minute)
	if err := hearsay.Ready(c.Node("n0")); !hasFinding || !strings.Contains(fmt.Sprint(err), routesSample) {
		t.Errorf("without routes, the finding is %v, and Ready returns %v", hasFinding, err)
	}
	service.Routes(handler)
	hasFinding = run(defaultTimeout)
	if err := hearsay.Ready(c.Node("n0")); hasFinding || err != nil {
		t.Errorf("with routes, the finding is %v, and Ready returns %v", hasFinding, err)
	}
}

func TestAllNamesTheMemberThatLacksItsRoutes(t *testing.T) {
	servers{}.run(t, 2, func(t *testing.T, c *servers) {
		for _, m := range c.all {
			s, err := Start(m.Node, Config{Placement: placement.Config{Name: "other", Shards: 8, Copies: 1}}, &lockedStore{data: store{}})
			c.check(err)
			if m.mux.Handle("/all", s.All(answering(http.StatusOK, ""))); m.ID() == "n0" {
				c.check(m.web.Close())
				listener := testnode.Listener(t)
				m.address = netip.MustParseAddrPort(listener.Addr().String())
				c.serve(listener, s.Routes(m.mux))
			}
		}
		time.Sleep(3 * defaultTimeout)
		text := c.expect(http.StatusServiceUnavailable, c.send(http.MethodGet, c.all[0], "/all", ""))
		if !strings.Contains(text, "n1: ") || !strings.Contains(text, routesSample) {
			t.Errorf("the response is %q", text)
		}
	})
}

func TestRefusalByTheMiddlewareOfTheHolder(t *testing.T) {
	var status int
	servers{
		Routes: withAll(func(*server) http.HandlerFunc { return answering(http.StatusOK, "") }),
		Around: func(_ *server, next http.Handler) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Authorization") == "" {
					w.WriteHeader(status)
					return
				}
				r.Header.Del("Authorization")
				next.ServeHTTP(w, r)
			})
		},
	}.run(t, 2, func(t *testing.T, c *servers) {
		for refusal, isFinal := range map[int]bool{
			http.StatusUnauthorized: true, http.StatusFound: true, http.StatusTooManyRequests: false, http.StatusServiceUnavailable: false,
		} {
			status = refusal
			for _, uri := range []string{"/keys/a", "/all"} {
				for method, want := range map[string]int{http.MethodGet: http.StatusServiceUnavailable, http.MethodPost: http.StatusGatewayTimeout} {
					began := time.Now()
					text := c.expect(want, c.send(method, c.roles("a")[1], uri, "", "Authorization: x"))
					namesCause := strings.Contains(text, "Authorization") && !strings.Contains(text, "try again")
					if isFast := time.Since(began) < time.Second; isFast != isFinal || namesCause != isFinal {
						t.Errorf("%s %s with %d, after %v: %q", method, uri, status, time.Since(began), text)
					}
				}
			}
		}
	})
}

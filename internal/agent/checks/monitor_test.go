package checks

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

const (
	healthy   = hearsay.HealthHealthy
	unhealthy = hearsay.HealthUnhealthy
)

// rig is a monitor with its node.
type rig struct {
	*Monitor
	t    *testing.T
	node *hearsay.Node
}

func start(t *testing.T, all ...Check) rig { return startWith(t, Config{Checks: all}) }

func startWith(t *testing.T, cfg Config) rig {
	cfg.First = FirstHealth(cfg.Checks, cfg.Saved)
	member, services := cfg.First.Split()
	node, err := hearsay.Start(t.Context(), hearsay.Config{
		NodeID: "a", Cluster: "test", Seed: testnode.Seed(t), Health: member, ServiceHealth: services, Services: map[string]string{"web": "80"},
		Transport: udp.Config{Conn: testnode.Socket(t), Insecure: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	cfg.Node, cfg.Dial = node, testnode.Network(t).DialContext
	m := Start(cfg)
	t.Cleanup(func() { m.Close(); _ = node.Close() })
	return rig{m, t, node}
}

// after lets time pass, and checks the published health.
func (r rig) after(d time.Duration, want hearsay.Health) {
	r.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	if m, _ := r.node.Metadata().Of("a"); hearsay.Health(m.Health) != want {
		r.t.Fatalf("the health is %v, want %v: %+v", m.Health, want, r.Checks())
	}
}

// operate sets the health as the admin API does.
func (r rig) operate(health hearsay.Health) error {
	return nodecore.Of(r.node).SetOperatorHealth(nodecore.WholeMember, health)
}

func (r rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func serve(t *testing.T, handler http.HandlerFunc) (server *http.Server, address string) {
	server, listener := &http.Server{Handler: handler}, testnode.Listener(t)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return server, listener.Addr().String()
}

func repeated(s settings.Check) Check {
	s.Name, s.Interval, s.Timeout, s.Failures = "web", time.Second, time.Second, 2
	return Check{Check: s}
}

func ttl(name string) Check { return Check{Check: settings.Check{Name: name, TTL: time.Minute}} }

func TestCheckFailsAfterSeveralAttemptsInARow(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		var status atomic.Int32
		status.Store(503)
		server, address := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if status.Load() == 0 {
				<-r.Context().Done()
				return
			}
			w.WriteHeader(int(status.Load()))
		})
		r := start(t, repeated(settings.Check{HTTP: "http://" + address}))
		r.after(0, unhealthy)
		for _, step := range []struct {
			status int32
			wait   time.Duration
			want   hearsay.Health
		}{
			{200, time.Second, healthy}, {500, time.Second, healthy}, {204, time.Second, healthy}, {500, time.Second, healthy},
			{500, time.Second, unhealthy}, {200, time.Second, healthy}, {0, 2999 * time.Millisecond, healthy}, {0, time.Millisecond, unhealthy},
		} {
			status.Store(step.status)
			r.after(step.wait, step.want)
		}
		findings, _ := r.node.Findings()
		if !slices.ContainsFunc(findings, func(f hearsay.Finding) bool { return strings.HasSuffix(f.Problem, "no answer within 1s") }) {
			t.Errorf("the findings are %v", findings)
		}
		if report := r.node.Stats().Libraries[Library]; report.Gauges["passing.web"] != 0 || report.Counters["failures.web"] != 6 {
			t.Errorf("the metrics are %v", report)
		}
		r.Replace([]Check{repeated(settings.Check{TCP: address})})
		r.after(0, healthy)
		_ = server.Close()
		r.after(2*time.Second, unhealthy)
	})
}

func TestOutputOfAServiceStaysShortText(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		_, address := serve(t, func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/moved":
				http.Redirect(w, r, "/", http.StatusFound)
			case "/slow":
				_ = http.NewResponseController(w).Flush()
				<-r.Context().Done()
			default:
				for text := "a\r\n\x1b[2J\x00\xff\u202e "; ; text = "é" {
					if _, err := io.WriteString(w, text); err != nil {
						return
					}
				}
			}
		})
		r := start(t)
		for path, want := range map[string]string{
			"/": "passing HTTP 200 OK: a ?[2J?\ufffd? éé", "/moved": "failing HTTP 302 Found: checks do not follow redirects", "/slow": "failing no answer within 1s",
		} {
			r.Replace([]Check{repeated(settings.Check{HTTP: "http://" + address + path})})
			time.Sleep(1500 * time.Millisecond)
			if c := r.Checks()[0]; !strings.HasPrefix(c.State+" "+c.Output, want) || len(c.Output) > maxOutputBytes {
				t.Errorf("%s: %+v, want %s", path, c, want)
			}
		}
	})
}

func TestAllChecksMustPassAndBeRenewed(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		r := start(t, ttl("a"), ttl("b"))
		r.must(r.Renew("a", false, ""))
		r.after(time.Second, unhealthy)
		for range 2 {
			r.must(r.Renew("a", false, ""))
			r.must(r.Renew("b", false, ""))
			r.after(time.Minute-1, healthy)
			r.after(1, unhealthy)
		}
		r.must(r.Renew("a", false, ""))
		r.must(r.Renew("b", false, ""))
		r.must(r.Renew("b", true, "full"))
		r.after(0, unhealthy)
		if err := r.Renew("c", false, ""); err == nil || !strings.Contains(err.Error(), `only ["a" "b"]`) {
			t.Error(err)
		}
	})
}

func TestChecksOperatorsAndDrainsDoNotUndoEachOther(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		r := start(t, ttl("a"))
		r.must(r.operate(healthy))
		r.after(0, unhealthy)
		for _, reported := range []hearsay.Health{unhealthy, hearsay.HealthDegraded, hearsay.HealthUnreported} {
			r.must(r.Renew("a", true, ""))
			r.must(r.operate(reported))
			r.after(0, unhealthy)
			r.must(r.Renew("a", false, ""))
			r.after(0, max(reported, healthy))
		}
		r.must(r.node.Drain(t.Context()))
		r.must(r.Renew("a", true, ""))
		r.must(r.Renew("a", false, ""))
		r.after(0, unhealthy)
	})
}

func TestNewCheckKeepsTheVerdictUntilItsFirstResult(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		r := start(t, ttl("a"))
		r.Replace([]Check{ttl("b")})
		r.after(time.Second, unhealthy)
		r.must(r.Renew("b", false, ""))
		r.after(30*time.Second, healthy)
		r.Replace([]Check{ttl("b"), ttl("c")})
		r.after(29*time.Second, healthy)
		r.after(time.Second, unhealthy) // b has continued
		r.Replace(nil)
		r.after(time.Hour, hearsay.HealthUnreported)
	})
}

func TestEditedCheckKeepsItsResult(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		ofMember, ofService := ttl("a"), ttl("a")
		ofService.Services = []string{"web"}
		r := start(t, ofMember)
		r.Replace([]Check{ofService})
		r.after(time.Second, hearsay.HealthUnreported)
		if self, _ := r.node.View().Get("a"); len(self.Services) > 0 {
			t.Error("the service is offered although its check has never passed")
		}
		r.must(r.Renew("a", false, ""))
		r.after(time.Second, hearsay.HealthUnreported)
		r.Replace([]Check{ofMember})
		r.after(time.Minute-time.Second-1, healthy)
		r.after(1, unhealthy)
	})
}

func TestProgramDecidesByItsExitCode(t *testing.T) {
	testenv.Long(t)
	if _, err := Prepare([]settings.Check{{Name: "a", Program: "./missing"}}, func(int) settings.Origin { return settings.Origin{Directory: t.TempDir()} }); err == nil || !strings.Contains(err.Error(), "the check a: ") {
		t.Error(err)
	}
	m := Start(Config{Node: idleNode{}})
	defer m.Close()
	for _, test := range []struct {
		program, output     string
		plain, withWarnings hearsay.Health
	}{
		{"go env GOFLAGS", "", healthy, healthy},
		{"go version ./missing", "exit code 1", unhealthy, hearsay.HealthDegraded},
		{"go nonsense", "exit code 2", unhealthy, unhealthy},
	} {
		for warnings, want := range map[bool]hearsay.Health{false: test.plain, true: test.withWarnings} {
			got, output := m.attempt(t.Context(), Check{Check: settings.Check{Program: test.program, Warnings: warnings, Timeout: testenv.Hung}})
			if got != want || !strings.Contains(output, test.output) {
				t.Errorf("%s, warnings %v: %v, %s", test.program, warnings, got, output)
			}
		}
	}
}

// idleNode is enough for a monitor without checks.
type idleNode struct{ Node }

func (idleNode) ID() string                                 { return "a" }
func (idleNode) Logger() *slog.Logger                       { return slog.New(slog.DiscardHandler) }
func (idleNode) OnDrain(func(context.Context) error) func() { return nil }
func (idleNode) Report(string, hearsay.Report)              {}

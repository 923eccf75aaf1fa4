package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
)

// pasteRemedy runs the command that doctor gives for a problem.
func (h host) pasteRemedy(t *testing.T, problem, command string) {
	t.Helper()
	_, out, _ := h.invoke(t, "doctor")
	_, remedy, isFound := strings.Cut(out, problem)
	if !isFound {
		t.Fatalf("doctor does not say %q:\n%s", problem, out)
	}
	h.mustRun(t, (&ward{T: t}).commandIn(remedy, command)...)
	time.Sleep(time.Second)
}

// rcodeOfService asks an agent for a service until its view is no longer pending.
func rcodeOfService(t *testing.T, server, service string) int {
	t.Helper()
	for range 1000 {
		connection, err := testnode.Network(t).DialContext(t.Context(), "tcp", server)
		if err != nil {
			t.Fatal(err)
		}
		answer, _, err := new(dns.Client).ExchangeWithConn(new(dns.Msg).SetQuestion(service+".service.hearsay.internal.", dns.TypeSRV), &dns.Conn{Conn: connection})
		if _ = connection.Close(); err != nil {
			t.Fatal(err)
		}
		if answer.Rcode != dns.RcodeServerFailure {
			return answer.Rcode
		}
		time.Sleep(10 * time.Millisecond)
	}
	return dns.RcodeServerFailure
}

func TestOneOfAHundredServicesFails(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		slow := slowService(t)
		db := testnode.Listener(t)
		flags, services := []string{"-dns", "127.0.0.1:0", "-health-check", "postgres@db+replica=tcp://" + db.Addr().String()}, "services=db=1,replica=2"
		for i := range 100 {
			services += fmt.Sprintf(",billing-backend-%d=%d", i, 8000+i)
			flags = append(flags, "-health-check", fmt.Sprintf("{name: c%d, services: [billing-backend-%[1]d], http: '%s', interval: 1m}", i, slow))
		}
		require := func(server, service string, want int) {
			t.Helper()
			if got := rcodeOfService(t, server, service); got != want {
				t.Errorf("%s: %s", service, dns.RcodeToString[got])
			}
		}
		a := h.startAgent(t, "a", append(flags, "-set", services)...)
		require(a.addressOfServer(t, "DNS server"), "billing-backend-99", dns.RcodeSuccess)
		b := h.startAgent(t, "b", "-join", a.bound, "-dns", "127.0.0.1:0")
		joined := b.addressOfServer(t, "DNS server")
		require(joined, "billing-backend-99", dns.RcodeSuccess)
		require(joined, "db", dns.RcodeSuccess)

		_ = db.Close()
		time.Sleep(3 * time.Second)
		require(joined, "db", dns.RcodeNameError)
		require(joined, "replica", dns.RcodeNameError)
		require(joined, "billing-backend-99", dns.RcodeSuccess)
		t.Setenv(adminVariable, b.address)
		requireAll(t, h.mustRun(t, "members", "-wide", "-service", "db", "-health", "unhealthy"), "(2 services unhealthy)", "db(unhealthy)")
		requireAll(t, h.mustRun(t, "checks", "-admin", a.address), "SERVICES", "replica")
		requireAll(t, h.mustRun(t, "status", "-metrics"), `service="db"} 1`, `kind="service_unavailable"} 1`)
		_, out, _ := h.invoke(t, "doctor")
		requireAll(t, out, "no available member offers the services db, replica", "the check postgres fails, so the services db, replica are unhealthy")
		if strings.Contains(out, "drain") {
			t.Errorf("nothing is drained:\n%s", out)
		}
	})
}

// slowService returns the URL of a service that answers only after an agent has started.
func slowService(t *testing.T) string {
	listener := testnode.Listener(t)
	server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) { time.Sleep(500 * time.Millisecond) })}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return "http://" + listener.Addr().String()
}

func TestRestartKeepsRenewalsAndReportsDrains(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		var a agentUnderTest
		file := filepath.Join(t.TempDir(), "changes")
		start := func() {
			a = h.startAgent(t, "a", "-changes-file", file, "-set", "services=web=80,db=81", "-health-check", "job@web=ttl:2h")
			t.Setenv(adminVariable, a.address)
		}
		start()
		time.Sleep(6 * time.Second)
		h.pasteRemedy(t, "the check job is still pending, so the service web is unhealthy", "renew")
		h.mustRun(t, "doctor")
		for _, drain := range [][]string{{"health", "unhealthy"}, {"health", "unhealthy", "-service", "web"}, {"health", "unhealthy", "-service", "db"}} {
			h.mustRun(t, drain...)
			h.pasteRemedy(t, "no other member offers", "health")
			h.mustRun(t, "doctor")
			h.mustRun(t, drain...)
			a.kill(t)
			start()
			h.pasteRemedy(t, "still drained from before its restart", "health")
			h.mustRun(t, "doctor")
		}
		h.mustRun(t, "health", "unhealthy", "-service", "web", "-service", "db")
		h.pasteRemedy(t, "no other member offers", "health")
		h.mustRun(t, "doctor")
		h.mustRun(t, "health", "unhealthy", "-service", "db")
		h.mustRun(t, "service", "unset", "db")
		h.mustRun(t, "service", "set", "db=82")
		h.mustRun(t, "doctor")
		h.mustRun(t, "renew", "job", "-warn", "-output", "slow")
		a.kill(t)
		start()
		requireAll(t, h.mustRun(t, "status"), "(web degraded)", "the check job warns, so the service web is degraded: slow")
		h.requireFailure(t, exitFailure, "give one of [db, web]", "health", "unhealthy", "-service", "wbe")
		if code, _, _ := h.invoke(t, "health", "unhealthy", "-service", ""); code == exitDone {
			t.Error("an empty name drains the member")
		}
	})
}

func TestReloadWithholdsOnlyNewServices(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		file := filepath.Join(t.TempDir(), "node.yaml")
		write := func(text string) {
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write("services: {db: 81}")
		a := h.startAgent(t, "a", "-config", file)
		t.Setenv(adminVariable, a.address)
		write("services: {db: 81, web: 80}\nagent.checks: [job@web+db+wbe=ttl:1h]")
		h.mustRun(t, "reload")
		time.Sleep(time.Second)
		if m := h.memberAt(t, a, "a"); !m.Available() || len(m.Services) != 1 || m.ServiceHealth["web"] != gossip.HealthUnhealthy {
			t.Errorf("%+v", m)
		}
		a.await(t, "names services that the agent does not have.*wbe")
	})
}

func TestHeadersOfChecksAreNotPrinted(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		for headers, want := range map[string]int{
			"{Key: s3cr3t}": exitDone, "[Key=s3cr3t]": exitDone, "{Key:s3cr3t}": daemon.ExitConfig, "['Key: s3cr3t']": daemon.ExitConfig,
			"['Key: s3cr3t==']": daemon.ExitConfig, "s3cr3t": daemon.ExitConfig, `{Key: "s3cr3t\n"}`: daemon.ExitConfig, "{Key: s3cr3t": daemon.ExitConfig, `{"Key":"s3cr3t`: daemon.ExitConfig,
		} {
			check := `{"headers":` + headers + ", name: a, http: 'http://127.0.0.1:1'}"
			code, out, errs := h.invoke(t, agentArgs(t, "a", anyPort, []string{"-check", "-health-check", check})...)
			if code != want || strings.Contains(out+errs, "s3cr3t") {
				t.Errorf("%s: exit code %d: %s%s", headers, code, out, errs)
			}
		}
	})
}

func TestLikelyMistakesInChecksAreWarnings(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		for checks, want := range map[string]string{
			"web=tcp://80": "write web@web= instead of web=", "web@web=tcp://80": "",
			"a=http://127.0.0.1/h,b=tcp://80": "looks like several", `["a=http://127.0.0.1/h?x=1,y=2", "b=tcp://80"]`: "",
		} {
			flags := []string{"-check", "-strict", "-set", "services=web=80,db=81", "-set", "agent.checks=" + checks}
			wantCode := exitDone
			if want != "" {
				wantCode = daemon.ExitConfig
			}
			if code, _, errs := h.invoke(t, agentArgs(t, "a", anyPort, flags)...); code != wantCode || !strings.Contains(errs, want) {
				t.Errorf("%s: exit code %d: %s", checks, code, errs)
			}
		}
		a := h.startAgent(t, "a", "-set", "services=web=80,db=81", "-health-check", "web=ttl:1s")
		time.Sleep(2 * time.Second)
		_, out, _ := h.invoke(t, "doctor", "-admin", a.address)
		requireAll(t, out, "write web@web= instead of web=")
	})
}

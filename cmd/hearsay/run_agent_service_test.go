package main

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
)

// memberAt returns a member as an agent shows it.
func (h host) memberAt(t *testing.T, a agentUnderTest, id string) gossip.Member {
	t.Helper()
	client, err := h.newClient(a.address)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	status, err := client.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	m, _ := status.View.Get(id)
	return m
}

func TestAgentIsAvailableWhileItsChecksPass(t *testing.T) {
	testenv.Slow(t)
	inBubble(t, func(t *testing.T, h host) {
		listener, service := testnode.Listener(t), &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
		go func() { _ = service.Serve(listener) }()
		defer service.Close()
		a := h.startAgent(t, "a")
		b := h.startAgent(t, "b", "-join", a.bound, "-health-check", "web=http://"+listener.Addr().String(), "-health-check", "job=ttl:1h")
		t.Setenv(adminVariable, b.address)
		requireAvailable := func(want bool) {
			t.Helper()
			if m := h.memberAt(t, a, "b"); m.Status != gossip.StatusUp || m.Available() != want {
				t.Errorf("a shows %+v", m)
			}
		}
		requireAll(t, h.mustRun(t, "health", "healthy"), "health is set to healthy, but the check job is still pending")
		requireAvailable(false)
		h.mustRun(t, "renew", "job", "-output", "3 jobs")
		time.Sleep(time.Second)
		requireAvailable(true)
		requireAll(t, h.mustRun(t, "checks"), "web   http  passing", "HTTP 200 OK", "3 jobs")
		h.requireFailure(t, exitFailure, `no check "web" with a time to live`, "renew", "web")

		_ = service.Close()
		time.Sleep(2100 * time.Millisecond) // two attempts, and the news
		requireAvailable(false)
		requireAll(t, h.mustRun(t, "status"), "the check web fails", "web is failing: ", "job is passing: 3 jobs")
		requireAll(t, h.mustRun(t, "status", "-metrics"), `library="checks",name="passing.web"} 0`)
		time.Sleep(time.Minute)
		if log := b.printed.String(); strings.Count(log, "check failing") != 1 || strings.Count(log, "check passing") != 2 ||
			strings.Count(log, `"finding":"check_failing"`) != 1 {
			t.Error("the log has not one line for each change")
		}
	})
}

func TestAgentReloadsAndKeepsChanges(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		file, folder := filepath.Join(t.TempDir(), "node.yaml"), t.TempDir()
		paste := func(text, command string) string { return h.mustRun(t, (&ward{T: t}).commandIn(text, command)...) }
		write := func(text string) {
			if strings.TrimSpace(text) != "" {
				text = "node_id: a\nudp: {listen: '127.0.0.1:0'}\n" + text + "\nagent.changes_file: " + filepath.Join(folder, "{node_id}.json")
			}
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		start := func() agentUnderTest {
			a := awaitAgent(t, h.begin(t, "agent", "-config", file, "-log", "json", "-admin", anyPort))
			t.Setenv(adminVariable, a.address)
			return a
		}
		write("labels: {x: 1, y: 1}\nservices: {http: 80, old: 81}")
		a := start()
		h.mustRun(t, "state", "set", "labels.x=2", "labels.y=2")
		requireAll(t, h.mustRun(t, "service", "set", "grpc=90"), "published grpc=90")
		h.mustRun(t, "service", "unset", "old")
		h.requireFailure(t, exitFailure, "give a port such as 8080", "service", "set", "a=b")

		for text, cause := range map[string]string{
			"labels: {x: 5}\nzoen: b": "zoen: is not a setting", "": "is empty", " \r\n": "is empty, or", "labels: {x: 5}\nagent.checks: [a=./missing]": "does not exist",
		} {
			write(text)
			a.signal(syscall.SIGHUP)
			a.await(t, "not reloaded.*"+cause)
			h.requireFailure(t, exitFailure, cause, "reload")
			requireAll(t, h.mustRun(t, "status"), "rejected its new configuration")
			requireAll(t, h.mustRun(t, "state", "get"), "x=2", "y=2")
		}

		write("labels: {x: 3, y: 1}\nservices: {http: 80, old: 81}\nroles: [web]\nzone: b\nagent.checks: [job=ttl:1h]")
		if got := paste(h.mustRun(t, "status"), "reload"); got != "reloaded; changed: roles labels agent.checks\nno effect until the agent restarts: zone\n" {
			t.Errorf("reload prints %q", got)
		}
		if got := h.mustRun(t, "status"); !strings.Contains(got, "earlier values of zone") || !strings.Contains(got, "job is pending") || strings.Contains(got, "refused") {
			t.Errorf("status prints %s", got)
		}
		if err := os.RemoveAll(folder); err != nil {
			t.Fatal(err)
		}
		h.requireFailure(t, exitFailure, "a restart would lose it", "health", "degraded")
		if err := os.Mkdir(folder, 0o700); err != nil {
			t.Fatal(err)
		}
		paste(h.mustRun(t, "status"), "reload")
		a.kill(t)

		a = start()
		h.mustRun(t, "renew", "job")
		time.Sleep(time.Second)
		requireAll(t, h.mustRun(t, "state", "get"), "degraded", "web", "x=3", "y=2")
		paste(strings.ReplaceAll(a.printed.String(), `\"`, `"`), "health")
		if m := h.memberAt(t, a, "a"); m.Health != gossip.HealthHealthy || len(m.Services) != 2 || m.Services[0].Name != "grpc" || m.Zone != "b" {
			t.Errorf("after a restart: %+v", m)
		}
		h.requireFailure(t, daemon.ExitConfig, `belongs to node "a"`, "agent", "-check", "-id", "b", "-changes-file", filepath.Join(folder, "a.json"))
	})
}

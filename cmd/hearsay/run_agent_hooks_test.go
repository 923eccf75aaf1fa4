//go:build unix

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// balancerFilter and balancerScript are the load balancer of the manual.
const (
	balancerFilter = "role=web,service=http,available,input=lines"
	balancerScript = "testdata/update-haproxy"
)

func putScript(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
}

func textOf(path string) string {
	text, _ := os.ReadFile(path) // a missing file is empty
	return string(text)
}

func TestLoadBalancerOfTheManualFollowsWebServers(t *testing.T) {
	testenv.Long(t)
	if _, err := exec.LookPath("haproxy"); err != nil {
		testenv.Unavailable(t, "haproxy is not installed")
	}
	dir, h := t.TempDir(), thisHost()
	putScript(t, filepath.Join(dir, "base.cfg"), "defaults\n    timeout connect 1s\n    timeout client 1s\n    timeout server 1s\nlisten web\n    bind 127.0.0.1:8080\n")
	putScript(t, filepath.Join(dir, "systemctl"), "#!/bin/sh\ncp haproxy.cfg loaded.cfg\n")
	awaitServers := func(want string) {
		t.Helper()
		testenv.Eventually(t, "the servers "+want, func() bool {
			loaded := textOf(filepath.Join(dir, "loaded.cfg"))
			return loaded != "" && strings.Join(regexp.MustCompile(`800\d`).FindAllString(loaded, -1), " ") == want
		})
	}
	handler := fmt.Sprintf("%s: env 'PATH=%s:%s' %s '%[2]s'", balancerFilter, dir, os.Getenv("PATH"), balancerScript)
	balancer := spawn(t, "lb", anyPort, "-on-event", handler, "-set", "services=http=8000")
	awaitServers("")
	first := spawn(t, "w1", anyPort, "-join", balancer.bound, "-set", "roles=web", "-set", "services=http=8001")
	second := spawn(t, "w2", anyPort, "-join", balancer.bound, "-set", "roles=web", "-set", "services=http=8002")
	awaitServers("8001 8002")
	h.mustRun(t, "health", "unhealthy", "-admin", first.address, "-timeout", hung)
	awaitServers("8002")
	second.kill(t)
	awaitServers("")
	h.mustRun(t, "health", "healthy", "-admin", first.address, "-timeout", hung)
	awaitServers("8001")
}

func TestEventHandlerIsReloadedAndItsFailureIsReported(t *testing.T) {
	testenv.Long(t)
	dir, h := t.TempDir(), thisHost()
	file := filepath.Join(dir, "node.yaml")
	putScript(t, filepath.Join(dir, "record"), "#!/bin/sh\necho \"$HEARSAY_RUN_EVENT $(cat)\" >> runs\n")
	const node = "udp: {listen: '127.0.0.1:0', insecure: true}\n"
	putScript(t, file, node+"agent: {on_event: [{program: sleep 1000, timeout: 100ms}]}\n")
	r, _ := spawnCommand(t, "agent", "-config", file, "-log", "json", "-admin", anyPort, "-id", "a")
	a := awaitAgent(t, r)
	testenv.Eventually(t, "the finding", func() bool {
		return strings.Contains(h.mustRun(t, "status", "-json", "-admin", a.address, "-timeout", hung), `"event_handler"`)
	})
	failure := regexp.MustCompile(`event handler failed.*did not exit within 100ms.*"finding":"event_handler"`)
	testenv.Eventually(t, "the line in the log, which travels through a pipe", func() bool { return failure.MatchString(a.printed.String()) })

	putScript(t, file, node+"agent: {on_event: ['labels: ./record']}\n")
	a.signal(syscall.SIGHUP)
	awaitRun := func(want string) {
		t.Helper()
		testenv.Eventually(t, want, func() bool { return strings.Contains(textOf(filepath.Join(dir, "runs")), want) })
	}
	awaitRun(`start {"start":true,"changes":[],"members":[{"id":"a",`)
	h.mustRun(t, "state", "set", "labels.shard=7", "-admin", a.address, "-timeout", hung)
	awaitRun(`labels {"start":false,"changes":[{"changes":["labels"],"member":{"id":"a",`)
	a.signal(syscall.SIGTERM)
	a.requireEnd(t, exitDone)
}

func TestAgentRefusesEventHandlerThatCannotRun(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		for entry, want := range map[string]string{"./missing": "missing", "colour=red: sh": "colour", "member-join=x": "a colon"} {
			r := h.begin(t, agentArgs(t, "a", anyPort, []string{"-on-event", entry})...)
			if r.requireEnd(t, daemon.ExitConfig); !strings.Contains(r.errs.String(), want) {
				t.Errorf("%s: %s", entry, &r.errs)
			}
		}
	})
}

func TestManualShowsTheLoadBalancerOfTheTest(t *testing.T) {
	for _, want := range []string{"```sh\n" + textOf(balancerScript) + "```", "'" + balancerFilter + ": "} {
		if !strings.Contains(textOf("../../docs/agent/services.md"), want) {
			t.Errorf("services.md does not show\n%s", want)
		}
	}
}

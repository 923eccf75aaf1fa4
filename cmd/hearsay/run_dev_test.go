package main

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
)

// devAdmin is where the commands of a test look for an agent.
const devAdmin = "tcp://127.0.0.1:7001"

// pressButton does what a button of the page of "hearsay dev" does.
func pressButton(t *testing.T, url, action string) {
	t.Helper()
	answer, err := testnode.Client(t).Post(url+"act", "text/plain", strings.NewReader(action))
	if err != nil {
		t.Fatal(err)
	}
	_ = answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		t.Errorf("%s: %s", action, answer.Status)
	}
}

// awaitOutput repeats a command until it succeeds with an output that matches a pattern.
func (h host) awaitOutput(t *testing.T, pattern string, args ...string) {
	t.Helper()
	testenv.Eventually(t, pattern, func() bool {
		time.Sleep(time.Second) // each command costs real time
		code, out, _ := h.invoke(t, args...)
		return code == exitDone && regexp.MustCompile(pattern).MatchString(out)
	})
}

func TestDevRestartsANodeOverEachTransport(t *testing.T) {
	testenv.Slow(t)
	t.Setenv(adminVariable, devAdmin)
	for _, network := range []string{"udp", "quic", "tcp", "memory"} {
		runInBubble(t, network, func(t *testing.T, h host) {
			url := h.servedPage(t, "dev", "-nodes", "3", "-shards", "0", "-transport", network, "-web", "127.0.0.1:0")
			isComplete := func(f *frame.Frame) bool {
				return statusOf(f, "n1") == hearsay.StatusUp && statusOf(f, "n2") == hearsay.StatusUp && statusOf(f, "n3") == hearsay.StatusUp
			}
			awaitFrame(t, url, isComplete)
			pressButton(t, url, "kill n1")
			awaitFrame(t, url, func(f *frame.Frame) bool { return f.Self == "n2" && statusOf(f, "n1") == hearsay.StatusDead })
			pressButton(t, url, "start n1")
			awaitFrame(t, url, isComplete)
		})
	}
}

func TestCommandsFindTheClusterOfDev(t *testing.T) {
	testenv.Slow(t)
	t.Setenv(adminVariable, devAdmin)
	inBubble(t, func(t *testing.T, h host) {
		url := h.servedPage(t, "dev", "-nodes", "3", "-shards", "4", "-web", pageAddress)
		h.awaitOutput(t, `job +greet on n\d: ok, last run`, "status")
		h.awaitOutput(t, "hello from n", "map", "get", "greetings", "n1")
		h.awaitOutput(t, "nothing is wrong: examined all 3 members", "doctor")
		requireAll(t, h.mustRun(t, "ui"), url)
		requireAll(t, h.mustRun(t, "call", "dev/wait", `"3s"`), `"1s"`, `"3s"`)
		h.mustRun(t, "kv", "set", "colour", "green", "-wait", "3")

		for _, id := range []string{"n1", "n2", "n3"} {
			pressButton(t, url, "kill "+id)
		}
		h.requireFailure(t, exitFailure, "no node is running", "doctor")
		for _, id := range []string{"n3", "n1", "n2"} {
			pressButton(t, url, "start "+id)
		}
		h.awaitOutput(t, "green", "kv", "get", "colour")
		h.awaitOutput(t, "hello from n", "map", "get", "greetings", "n1")
		h.awaitOutput(t, "nothing is wrong: examined all 3 members", "doctor")
	})
}

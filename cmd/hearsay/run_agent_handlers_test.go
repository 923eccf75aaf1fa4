//go:build unix

package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const chatSchema = "../../examples/calls/schema"

func TestCheckRefusesInvalidHandlers(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		const valid = "m=http://127.0.0.1:1"
		h.mustRun(t, "agent", "-check", "-id", "a", "-log-level", "warn", "-handle", valid, "-schema", chatSchema)
		for want, args := range map[string][]string{
			"lacks a name or a program":      {"-handle", "uptime"},
			"give either program or url":     {"-handle", "{name: m}"},
			"does not exist":                 {"-handle", "m=./missing a,b"},
			"does not begin with http://":    {"-handle", "m=https://127.0.0.1"},
			"could run the handlers":         {"-handle", valid, "-insecure"},
			"an observer is not a member":    {"-handle", valid, "-set", "observer=true", "-join", "127.0.0.1:1"},
			"-schema: open":                  {"-schema", "missing"},
			"write chat.v1.Chat/CountOnline": {"-schema", chatSchema, "-handle", "chat.v1.Chat/Count=true"},
		} {
			h.requireFailure(t, daemon.ExitConfig, want, append([]string{"agent", "-check", "-id", "a"}, args...)...)
		}
	})
}

func TestAgentsHandleCalls(t *testing.T) {
	testenv.Long(t)
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, `{"value": %d}`, len(request))
	}))
	defer service.Close()
	h := thisHost()
	a := spawn(t, "a", anyPort, rarelyProbing()...)
	b := spawn(t, "b", socketIn(t, "b"), rarelyProbing("-join", a.bound, "-set", "roles=web", "-schema", chatSchema,
		"-handle", `who=sh -c 'echo "$HEARSAY_RUN_CALLER,$HEARSAY_RUN_METHOD,$HEARSAY_RUN_NODE,$(cat)"'`,
		"-handle", "members=hearsay members -timeout "+hung,
		"-handle", "fail=sh -c 'echo broken >&2; exit 3'",
		"-handle", `chat.v1.Chat/CountOnline=echo '{"value":2}'`,
		"-handle", "chat.v1.Chat/CountVisit="+service.URL)...)
	h.mustRun(t, "wait", "-members", "2", "-admin", a.address, "-timeout", hung)
	call := func(args ...string) []string {
		return append([]string{"call", "-admin", a.address, "-timeout", hung, "-role", "web", "-raw"}, args...)
	}
	requireAll(t, h.mustRun(t, call("who", "$(exit 1)")...), "a,who,b,$(exit 1)\n")
	requireAll(t, h.mustRun(t, call("members")...), a.bound)
	requireAll(t, h.mustRun(t, call("chat.v1.Chat/CountOnline")...), `{"value":2}`)
	h.requireFailure(t, exitFailure, "the program sh failed with exit code 3: broken", call("fail")...)

	answer, err := http.Post(strings.Replace(a.address, "tcp", "http", 1)+"/v1/call", "application/json",
		strings.NewReader(`{"method":"chat.v1.Chat/CountVisit","json":{"name":"x"},"role":["web"]}`))
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body)
	requireAll(t, string(text), `"value": 13`)
	b.await(t, "handler failed")
}

func TestProgramFinishesWhileAgentLeaves(t *testing.T) {
	testenv.Long(t)
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	a := spawn(t, "a", anyPort, rarelyProbing()...)
	b := spawn(t, "b", anyPort, rarelyProbing("-join", a.bound, "-handle", fmt.Sprintf("{name: m, program: cat '%s', timeout: %s}", pipe, hung))...)
	thisHost().mustRun(t, "wait", "-members", "2", "-admin", a.address, "-timeout", hung)
	caller, _ := spawnCommand(t, "call", "m", "-admin", a.address, "-timeout", hung)
	opened := make(chan *os.File, 1)
	go func() {
		file, _ := os.OpenFile(pipe, os.O_WRONLY, 0) // it waits for the program
		opened <- file
	}()
	input := testenv.Receive(t, "the start of the program", opened)
	b.signal(syscall.SIGTERM)
	b.await(t, "agent leaving")
	thisHost().mustRun(t, "wait", "-members", "2", "-admin", b.address, "-timeout", hung) // the announcement waits for the program
	fmt.Fprint(input, "finished")
	_ = input.Close()
	caller.await(t, `b  "finished"`)
	b.await(t, `"member":"b".*"to":"leaving"`) // after a call, its end takes a probe interval
}

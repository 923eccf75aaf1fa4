//go:build unix

package main

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// stops are the ways to stop an agent. Each waits for the end of the agent, and checks the exit codes.
var stops = map[string]func(t *testing.T, h host, a agentUnderTest, code int){
	"signal": func(t *testing.T, _ host, a agentUnderTest, code int) {
		a.signal(syscall.SIGTERM)
		a.requireEnd(t, code)
	},
	"leave": func(t *testing.T, h host, a agentUnderTest, code int) {
		if got, _, errs := h.invoke(t, "leave", "-admin", a.address, "-timeout", hung); got != code {
			t.Errorf("hearsay leave ends with %d, want %d: %s", got, code, errs)
		}
		a.requireEnd(t, code)
	},
}

func TestEachStopDrainsAndNoRestartKeepsThat(t *testing.T) {
	for name, stop := range stops {
		runInBubble(t, name, func(t *testing.T, h host) {
			a := h.startAgent(t, "a")
			args := []string{"-join", a.bound, "-changes-file", filepath.Join(t.TempDir(), "changes")}
			b := h.startAgent(t, "b", args...)
			h.mustRun(t, "wait", "-admin", a.address, "-members", "2")
			watch := h.begin(t, "watch", "-admin", a.address)
			stop(t, h, b, exitDone)
			watch.await(t, gossip.HealthUnhealthy.String())

			h.startAgent(t, "b", args...)
			h.mustRun(t, "wait", "-admin", a.address, "-members", "2")
			if members := h.mustRun(t, "members", "-admin", a.address); strings.Contains(members, "unhealthy") {
				t.Errorf("after the restart:\n%s", members)
			}
		})
	}
}

// The only other agent with cluster state has crashed. A third one confirms the leave.
func TestEachStopReportsLostWrites(t *testing.T) {
	for name, stop := range stops {
		runInBubble(t, name, func(t *testing.T, h host) {
			witness := h.startAgent(t, "witness")
			a, b := h.startKV(t, "a", "-join", witness.bound), h.startKV(t, "b", "-join", witness.bound)
			a.kill(t)
			h.kv(t, b, "set", "k", "v", "-wait", "1")
			stop(t, h, b, exitFailure)
			requireAll(t, b.errs.String(), "no other member has received the last changes")
			h.awaitStatus(t, witness.address, "b", gossip.StatusRemoved)
		})
	}
}

// The handler runs until another member has seen the drain.
func TestEachStopFinishesEventHandlersAndStartsNone(t *testing.T) {
	testenv.Long(t)
	const script = `#!/bin/sh
cd "$(dirname "$0")"
echo begun >>runs
until [ -e stopping ]; do sleep 0.05; done
echo finished >>runs
`
	for name, stop := range stops {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			handler, runs := filepath.Join(dir, "handler"), filepath.Join(dir, "runs")
			putScript(t, handler, script)
			a := spawn(t, "a", anyPort)
			b := spawn(t, "b", anyPort, "-join", a.bound, "-on-event", handler)
			spawn(t, "c", anyPort, "-join", a.bound, "-on-event", "health: sh -c 'if grep -q unhealthy; then touch "+dir+"/stopping; fi'")
			thisHost().mustRun(t, "wait", "-admin", b.address, "-members", "3", "-timeout", hung)
			testenv.Eventually(t, "the first run", func() bool { return textOf(runs) != "" })
			stop(t, thisHost(), b.agentUnderTest, exitDone)
			if got := textOf(runs); got != "begun\nfinished\n" {
				t.Errorf("the handler has noted %q", got)
			}
		})
	}
}

package main

import (
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
)

func TestWaitSafeToDiscardHoldsAfterTheStop(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		agents := h.startQuorum(t, t.TempDir())
		ask := []string{"wait", "-admin", agents["a"].address, "-timeout", "5s", "-safe-to-discard", "c"}
		h.requireFailure(t, exitNotConverged, "not within 5s: keep the volumes: the cluster shows c as running", ask...)
		h.mustRun(t, "leave", "-admin", agents["c"].address)
		if out := h.mustRun(t, ask...); out != "the cluster does not need the volume of c\n" {
			t.Errorf("wait prints %q", out)
		}
		h.requireFailure(t, exitNotConverged, "2 members are up, 3 are required", append(ask, "-members", "3")...)
		if out := h.mustRun(t, append(ask, "-ready")...); out != "a is ready, with 2 members up\nthe cluster does not need the volume of c\n" {
			t.Errorf("with -ready, wait prints %q", out)
		}
		h.requireFailure(t, exitNotConverged, "no running member knows of b,c", append(ask, "-safe-to-discard", "b,c")...)
		h.requireFailure(t, exitUsage, "ask a member that stays", append(ask, "-safe-to-discard", "a")...)
		h.mustRun(t, "leave", "-admin", agents["b"].address)
		h.requireFailure(t, exitNotConverged, "quorum", append(ask, "-safe-to-discard", "b")...)
	})
}

func TestWaitSafeToDiscardAbandonsWhatItsReasonNames(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		a := h.startAgent(t, "a", "-kv", "-data-dir", t.TempDir())
		b := h.startAgent(t, "b", "-kv", "-data-dir", t.TempDir(), "-join", a.bound)
		h.startAgent(t, "c", "-kv", "-data-dir", t.TempDir(), "-join", a.bound)
		h.mustRun(t, "wait", "-members", "3", "-admin", b.address)
		h.mustRun(t, "kv", "set", "motto", "moin", "-wait", "all", "-admin", b.address)
		b.kill(t)
		ask := []string{"wait", "-admin", a.address, "-safe-to-discard", "b"}
		h.requireFailure(t, exitNotConverged, "add -abandon cluster-state\n", ask...)
		h.requireFailure(t, exitUsage, "give placement/NAME", append(ask, "-abandon", "state")...)
		h.mustRun(t, append(ask, "-abandon", "placement/notes", "-abandon", "cluster-state")...)
	})
}

func TestWaitSafeToDiscardOutlastsARestart(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		const address = "tcp://127.0.0.1:8001"
		a, _, c, _ := h.startAgents(t)
		args := agentArgs(t, "d", address, []string{"-join", a.bound})
		h.requireFailure(t, exitNotConverged, "no agent is running here", "wait", "-admin", address, "-safe-to-discard", "c", "-timeout", "1s")
		waiting := h.begin(t, "wait", "-admin", address, "-safe-to-discard", "c", "-timeout", "5m")
		d := h.begin(t, args...)
		time.Sleep(5 * time.Second)
		d.signal(syscall.SIGTERM)
		d.requireEnd(t, exitDone)
		time.Sleep(5 * time.Second)
		h.begin(t, args...).await(t, "agent joined")
		if waiting.hasEnded() {
			t.Fatal("the command has ended while c runs")
		}
		c.signal(syscall.SIGTERM)
		waiting.requireEnd(t, exitDone)
	})
}

func TestWaitSafeToDiscardReportsRefusals(t *testing.T) {
	for _, c := range []struct {
		status       int
		answer, want string
		code         int
	}{
		{http.StatusNotFound, `{"code":"not_found","error":"unknown endpoint"}`, "an earlier version of hearsay", exitFailure},
		{http.StatusConflict, `{"code":"observer","error":"observer"}`, "ask a member that stays", exitFailure},
		{http.StatusGatewayTimeout, `{"code":"timeout","error":"no answer from x\ny\u001b"}`, `no answer from x\ny\u001b`, exitNotConverged},
		{http.StatusOK, `{}`, "not a hearsay node", exitNotConverged},
	} {
		inBubble(t, func(t *testing.T, h host) {
			address := testnode.Serve(t, admin.Serve, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(c.status)
				_, _ = io.WriteString(w, c.answer)
			}))
			h.requireFailure(t, c.code, c.want, "wait", "-admin", "tcp://"+address, "-safe-to-discard", "b", "-timeout", "1s")
		})
	}
}

func TestWaitSafeToDiscardChecksItsCommandLine(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		for args, problem := range map[string]string{
			"-abandon cluster-state":               "-abandon needs -safe-to-discard",
			"-safe-to-discard b -config node.yaml": "without -config",
			"-safe-to-discard=":                    "is no node ID",
		} {
			h.requireFailure(t, exitUsage, problem, strings.Fields("wait "+args)...)
		}
	})
}

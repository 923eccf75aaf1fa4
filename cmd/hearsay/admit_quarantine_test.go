package main

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"time"
)

func TestQuarantineHaltsNeitherChecksNorRestarts(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		a, b, c, file := h.startAgents(t)
		h.requireFailure(t, exitDone, "a restart ends the quarantine", "quarantine", "-admin", b.address, "-for", "1h", "-id", "c")
		time.Sleep(time.Minute)

		// A program's wait shares the node with the commands, and must take none of their results.
		ctx, cancel := context.WithCancel(t.Context())
		strict := make(chan error, 1)
		client := h.clientOf(t, a.address)
		go func() {
			_, err := client.WaitConverged(ctx)
			strict <- err
		}()
		time.Sleep(time.Second)
		for _, target := range [][]string{{"-admin", a.address}, {"-admin", b.address}, {"-admin", c.address}, {"-config", file}} {
			for _, command := range [][]string{{"wait"}, {"members"}} {
				requireAll(t, h.mustRun(t, append(command, target...)...), "apart from quarantines")
			}
		}
		requireAll(t, h.mustRun(t, "members", "-json", "-admin", a.address), `"apart_from_quarantines": true`)
		requireAll(t, h.mustRun(t, "wait", "-ready", "-admin", c.address), "3 members")
		requireAll(t, h.mustRun(t, "state", "set", "version=2", "-admin", a.address), "apart from quarantines")
		if code, _, warning := h.invoke(t, "publish", "deploy", "v2", "-admin", a.address); code != exitDone || warning != "" {
			t.Errorf("a first publish ends with %d and %q", code, warning)
		}
		h.requireFailure(t, exitNotConverged, "b: has c in quarantine", "wait", "-up", "c", "-admin", b.address, "-timeout", "5s")
		cancel()
		if err := <-strict; !errors.Is(err, context.Canceled) {
			t.Errorf("the wait for equal views has ended with %v", err)
		}

		began := time.Now()
		a.signal(syscall.SIGTERM)
		a.requireEnd(t, exitDone)
		if took := time.Since(began); took > time.Second {
			t.Errorf("the stop has taken %v", took)
		}
		h.mustRun(t, "release", "-admin", b.address, "-id", "c")
		time.Sleep(time.Minute)
		if out := h.mustRun(t, "wait", "-admin", c.address); out != "2 members have the same view\n" {
			t.Errorf("after the quarantine: %s", out)
		}
	})
}

func TestMemberThatAllIgnoreCountsOnlyWhereItIsShown(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		a, b, c, file := h.startAgents(t)
		for _, agent := range []agentUnderTest{a, b} {
			h.requireFailure(t, exitDone, "a restart ends the quarantine", "quarantine", "-admin", agent.address, "-for", "1h", "-id", "c")
		}
		time.Sleep(time.Minute)
		for _, agent := range []agentUnderTest{a, b} {
			requireAll(t, h.mustRun(t, "wait", "-admin", agent.address), "2 members have the same view")
			requireAll(t, h.mustRun(t, "members", "-admin", agent.address), "2 live")
		}
		h.requireFailure(t, exitNotConverged, "not within", "wait", "-admin", c.address, "-timeout", "10s")
		h.requireFailure(t, exitNotConverged, "has c in quarantine", "wait", "-config", file, "-timeout", "10s")
	})
}

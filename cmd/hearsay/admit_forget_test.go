package main

import (
	"testing"
	"time"
)

func TestForgetContinuesAfterAMemberThatHasReturned(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		a := h.startAgent(t, "a")
		h.startAgent(t, "b", "-join", a.bound)
		c := h.startAgent(t, "c", "-join", a.bound)
		<-time.After(30 * time.Second)
		c.kill(t)
		<-time.After(30 * time.Second)
		out := h.requireFailure(t, exitFailure, "not a dead member", "forget", "-admin", a.address, "b", "c")
		if out != "removed c; confirmed by all 2 members\n" {
			t.Errorf("forget prints %q", out)
		}
	})
}

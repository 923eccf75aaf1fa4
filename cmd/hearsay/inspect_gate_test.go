package main

import (
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
)

// startAgents starts the agents a, b and c. It returns them and the configuration
// file for an observer.
func (h host) startAgents(t *testing.T) (a, b, c agentUnderTest, file string) {
	t.Helper()
	a = h.startAgent(t, "a")
	b = h.startAgent(t, "b", "-join", a.bound)
	c = h.startAgent(t, "c", "-join", a.bound)
	b.await(t, "agent joined")
	c.await(t, "agent joined")
	file = configure(t, "transport: udp\nseeds: ['%s']\nprobe_interval: 100ms\nudp: {listen: '127.0.0.1:0', insecure: true}\n", a.bound)
	return a, b, c, file
}

func TestMembersFailsRightAfterMemberIsKilled(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		_, b, c, file := h.startAgents(t)
		h.mustRun(t, "members", "-config", file, "-timeout", "1m")
		c.kill(t)
		h.requireFailure(t, exitNotConverged, "no answer from c (dead)", "members", "-config", file, "-timeout", "1m")
		// The cluster has detected the crash.
		h.requireFailure(t, exitNotConverged, "no answer from c (dead)", "members", "-admin", b.address, "-timeout", "1m")
		h.requireFailure(t, exitNotConverged, "2 members are up, 3 are required", "wait", "-members", "3", "-config", file, "-timeout", "300ms")
	})
}

// The observer gives up before any member can suspect the killed one.
func TestMembersNeedsAnswerOfEachMember(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		a := h.startAgent(t, "a", rarelyProbing()...)
		b := h.startAgent(t, "b", rarelyProbing("-join", a.bound)...)
		b.await(t, "agent joined")
		file := rarelyProbingObserver(t, a)
		h.mustRun(t, "members", "-config", file, "-timeout", "1m")
		b.kill(t)
		h.requireFailure(t, exitNotConverged, "not all members have confirmed the view within 1s", "members", "-config", file, "-timeout", "1s")
		h.requireFailure(t, exitNotConverged, "not all have confirmed", "wait", "-members", "2", "-config", file, "-timeout", "1s")
	})
}

func TestWaitSucceedsWhenRestartedMemberIsBack(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		a, b, c, file := h.startAgents(t)
		c.signal(syscall.SIGTERM)
		c.requireEnd(t, exitDone)
		h.mustRun(t, "members", "-config", file, "-timeout", "1m") // c has left
		sources := [][]string{{"-config", file}, {"-admin", b.address}}
		var waiting []*running
		for _, source := range sources {
			h.requireFailure(t, exitNotConverged, "2 members are up, 3 are required; c is ",
				append([]string{"wait", "-members", "3", "-up", "c", "-timeout", "500ms"}, source...)...)
			waiting = append(waiting, h.begin(t, append([]string{"wait", "-members", "3", "-up", "c"}, source...)...))
		}
		h.startAgent(t, "c", "-join", a.bound)
		for _, w := range waiting {
			w.requireEnd(t, exitDone)
			if text := w.printed.String(); text != "3 members have the same view\n" {
				t.Errorf("wait prints %q", text)
			}
		}
	})
}

func TestMembersOfNodeWithoutClusterHasItsOwnExitCode(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		silent := testnode.Socket(t)
		p := h.startAgent(t, "x", "-set", "seeds="+silent.LocalAddr().String())
		h.requireFailure(t, exitNotJoined, "node x is not in a cluster", "members", "-admin", p.address, "-timeout", "100ms")
		h.requireFailure(t, exitNotConverged, "node x: joining", "wait", "-admin", p.address, "-timeout", "100ms")
	})
}

func TestWaitNamesTheNumberOfMembers(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		a := h.startAgent(t, "a")
		a.await(t, "agent joined")
		if out := h.mustRun(t, "wait", "-admin", a.address); out != "1 member is up\n" {
			t.Errorf("for one member, wait prints %q", out)
		}
		if out := h.requireFailure(t, exitNotConverged, "1 member is up, 2 are required", "wait", "-members", "2", "-admin", a.address, "-timeout", "100ms"); out != "" {
			t.Errorf("wait prints %q", out)
		}
	})
}

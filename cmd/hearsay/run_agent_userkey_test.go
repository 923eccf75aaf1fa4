package main

import (
	"testing"
	"time"
)

func TestAgentWithoutKeyAdmitsOnlyItsUser(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		start := func(id string, args ...string) agentUnderTest {
			return awaitAgent(t, h.begin(t, append([]string{"agent", "-id", id, "-log", "json", "-admin", anyPort}, args...)...))
		}
		t.Chdir(t.TempDir())
		t.Setenv("TMPDIR", t.TempDir())
		t.Setenv("XDG_STATE_HOME", t.TempDir())
		t.Setenv(adminVariable, start("first").address)
		joining := []string{"-listen", "127.0.0.1:0", "-join", "127.0.0.1"}
		start("second", joining...).await(t, "agent joined")
		writeConfiguration(t, "node.yaml", "node_id: first")
		requireAll(t, h.mustRun(t, "members", "-config", "node.yaml"), "2 live")

		t.Setenv("XDG_STATE_HOME", t.TempDir())
		start("other-user", joining...)
		start("plaintext", append(joining, "-insecure")...)
		time.Sleep(30 * time.Second)
		requireAll(t, h.mustRun(t, "members"), "2 live, 0 gone")
		requireAll(t, h.requireFailure(t, exitNotConverged, "problems found", "doctor"),
			"admits only those of the same user", "restart all nodes without a key together")
	})
}

package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/quorum"
)

// startCandidate starts one of three candidates, with the default probe interval.
func (h host) startCandidate(t *testing.T, id, dir string, args ...string) agentUnderTest {
	t.Helper()
	return h.startAgent(t, id, append(args, "-set", "probe_interval=1s", "-expect", "3", "-data-dir", dir)...)
}

// startQuorum starts the candidates a, b and c, and waits for their group.
func (h host) startQuorum(t *testing.T, dirOfA string, args ...string) map[string]agentUnderTest {
	t.Helper()
	agents := map[string]agentUnderTest{"a": h.startCandidate(t, "a", dirOfA, args...)}
	for _, id := range []string{"b", "c"} {
		agents[id] = h.startCandidate(t, id, t.TempDir(), append(args, "-join", agents["a"].bound)...)
	}
	for _, a := range agents {
		h.awaitQuorum(t, a.address)
	}
	return agents
}

// awaitQuorum waits until the status has the exit code 0.
func (h host) awaitQuorum(t *testing.T, address string) (status quorumStatus) {
	t.Helper()
	testenv.Eventually(t, "the quorum", func() bool {
		time.Sleep(time.Second)
		code, out, _ := h.invoke(t, "quorum", "status", "-json", "-admin", address)
		return code == exitDone && json.Unmarshal([]byte(out), &status) == nil
	})
	return status
}

// unaligned joins the words of a table with single spaces.
func unaligned(table string) string { return strings.Join(strings.Fields(table), " ") }

func TestQuorumIsRecoveredAsItsFindingSays(t *testing.T) {
	testenv.Slow(t)
	for _, freshness := range []string{"stale", "pending"} {
		runInBubble(t, freshness, func(t *testing.T, h host) {
			dir := t.TempDir()
			agents := h.startQuorum(t, dir)
			a := agents["a"]
			h.requireFailure(t, exitFailure, "needs no recovery", "quorum", "recover", "-admin", a.address)
			time.Sleep(time.Minute)
			agents["b"].kill(t)
			agents["c"].kill(t)
			if freshness == "pending" {
				a.kill(t)
				time.Sleep(time.Second)
				a = h.startCandidate(t, "a", dir, "-join", agents["b"].bound)
			}
			time.Sleep(40 * time.Second)
			t.Setenv(adminVariable, a.address)
			if view, err := h.clientOf(t, a.address).Members(t.Context()); err != nil || view.Freshness.String() != freshness {
				t.Fatalf("the view is %v: %v", view.Freshness, err)
			}
			out := h.requireFailure(t, exitNotConverged, ": hearsay quorum recover\n", "quorum", "status")
			requireAll(t, unaligned(out), "state no_leader", "a - persistent present", "b - persistent missing")
			if freshness == "stale" {
				requireAll(t, h.mustRun(t, "status"), "hearsay join", "as the last resort, after all other remedies, and only if their votes")
			}
			h.requireFailure(t, exitFailure, "only a leader can remove", "quorum", "remove", "b")
			h.mustRun(t, "quorum", "recover")
			if status := h.awaitQuorum(t, a.address); status.Recoveries != 1 {
				t.Errorf("got %+v", status)
			}
			acquire(t, h.clientOf(t, a.address))
		})
	}
}

func TestStoredGroupIsGivenUpAsItsFindingSays(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		start := func(id string, args ...string) agentUnderTest {
			return h.startAgent(t, id, append(args, "-set", "probe_interval=1s")...)
		}
		seed := start("seed")
		start("worker", "-join", seed.bound)
		dir := t.TempDir()
		old := start("old", "-join", seed.bound, "-expect", "1", "-data-dir", dir)
		h.awaitQuorum(t, old.address)
		old.kill(t)
		time.Sleep(30 * time.Second)
		old = start("old", "-join", seed.bound, "-data-dir", dir)
		next := start("next", "-join", seed.bound, "-expect", "1", "-data-dir", t.TempDir())
		time.Sleep(30 * time.Second)
		old.kill(t)
		time.Sleep(30 * time.Second)
		t.Setenv(adminVariable, next.address)
		h.requireFailure(t, exitNotConverged, ": hearsay quorum recover\n", "quorum", "status")
		h.mustRun(t, "quorum", "recover")
		h.awaitQuorum(t, next.address)
		acquire(t, h.clientOf(t, next.address))
	})
}

func TestQuorumCommandsServeAGoProgram(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		nodes := cluster(t, plain, "a", "b", "c")
		address := serveAdmin(t, nodes[0])
		t.Setenv(adminVariable, address)
		h.requireFailure(t, exitFailure, "call quorum.Start", "quorum", "status")
		for i, node := range nodes {
			if _, err := quorum.Start(node, quorum.Config{Expect: 3}); err != nil {
				t.Fatal(err)
			}
			if time.Sleep(time.Second); i == 0 {
				h.requireFailure(t, exitNotConverged, "waits for 3 candidates", "quorum", "status")
			}
		}
		h.awaitQuorum(t, address)
		h.requireFailure(t, exitFailure, "needs no recovery", "quorum", "recover")
		h.requireFailure(t, exitFailure, "stop it first", "quorum", "remove", "c")
		h.requireFailure(t, exitFailure, "has no vote", "quorum", "remove", "d")
		_ = nodes[2].Close()
		time.Sleep(30 * time.Second)
		h.requireFailure(t, exitNotConverged, "lacks the vote of c", "quorum", "status")
		h.mustRun(t, "quorum", "remove", "c")
		if status := h.awaitQuorum(t, address); len(status.Voters) != 1 {
			t.Errorf("got %+v", status)
		}
	})
}

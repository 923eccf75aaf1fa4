package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// A test cannot change its host name. So the first runs give -id, and the later ones have the host name as a new default.

const keepNodeID = "-set agent.keep_node_id=true"

// containerArgs returns the command line of an agent with a volume, and without a node ID.
func containerArgs(volume, flags string) []string {
	return append([]string{"agent", "-admin", anyPort, "-log", "json", "-listen", "127.0.0.1:0", "-data-dir", volume}, strings.Fields(flags)...)
}

// startContainers starts a candidate on each volume, with the flags at the same index.
func (h host) startContainers(t *testing.T, volumes []string, flags ...string) (agents []agentUnderTest) {
	t.Helper()
	common := " -expect 3"
	for i, volume := range volumes {
		agents = append(agents, awaitAgent(t, h.begin(t, containerArgs(volume, flags[i]+common)...)))
		common = " -expect 3 -join " + agents[0].bound
	}
	return agents
}

// requireRefusal is requireFailure for an agent that would otherwise run for ever. It returns the log.
func (h host) requireRefusal(t *testing.T, args []string, texts ...string) string {
	t.Helper()
	r := h.begin(t, args...)
	r.requireEnd(t, daemon.ExitConfig)
	requireAll(t, r.errs.String(), texts...)
	return r.errs.String()
}

func killContainers(t *testing.T, agents ...agentUnderTest) {
	t.Helper()
	time.Sleep(10 * time.Second)
	for _, a := range agents {
		a.kill(t)
	}
	time.Sleep(time.Second)
}

func TestAgentsKeepTheirQuorumUnderNewHostNames(t *testing.T) {
	testenv.Slow(t)
	inBubble(t, func(t *testing.T, h host) {
		volumes := []string{t.TempDir(), t.TempDir(), t.TempDir()}
		run := func(flags ...string) {
			t.Helper()
			agents := h.startContainers(t, volumes, flags...)
			for i, a := range agents {
				h.awaitQuorum(t, a.address)
				requireAll(t, a.printed.String(), `"node":"old`+string(rune('0'+i))+`"`)
			}
			killContainers(t, agents...)
		}
		run("-id old0", "-id old1", "-id old2")
		run(keepNodeID, keepNodeID, keepNodeID)

		// Without the setting the quorum would be lost. Each remedy of the refusal keeps it.
		for _, flags := range []string{"-expect 3", "-expect 3 -id new0", "-expect 1"} {
			h.requireRefusal(t, containerArgs(volumes[0], flags), "has the vote", "give -id old0", "delete the file")
		}
		h.requireFailure(t, daemon.ExitConfig, "has the vote", containerArgs(volumes[0], "-expect 3 -check")...)
		h.requireFailure(t, exitDone, "has the vote", containerArgs(volumes[0], "-expect 3 -check -id elsewhere")...)
		refusal := h.requireRefusal(t, containerArgs(volumes[1], "-expect 3"))
		remedy := regexp.MustCompile(`-set agent\.\w+=\w+`).FindString(refusal)
		run(remedy, regexp.MustCompile(`-id \w+ -set cluster=\w+`).FindString(refusal), "-id old2 "+remedy)

		for _, volume := range volumes {
			if err := os.WriteFile(filepath.Join(volume, daemon.StateFileName), []byte("{damaged"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		run(keepNodeID, keepNodeID, keepNodeID)
	})
}

func TestNewHostNameDropsNoDrainAndNoService(t *testing.T) {
	for _, change := range []string{"health unhealthy", "service set web=8080"} {
		inBubble(t, func(t *testing.T, h host) {
			volume := t.TempDir()
			start := func(flags string) agentUnderTest { return awaitAgent(t, h.begin(t, containerArgs(volume, flags)...)) }
			a := start("-id old")
			h.mustRun(t, append(strings.Fields(change), "-admin", a.address)...)
			killContainers(t, a)

			h.requireRefusal(t, containerArgs(volume, ""), "-id old -set cluster=hearsay", keepNodeID, "cloned disk, delete the file")
			requireFiles(t, volume, "changes.json node.state")
			a = start(keepNodeID)
			shown := h.mustRun(t, "members", "-json", "-admin", a.address)
			if !strings.Contains(shown, "unhealthy") && !strings.Contains(shown, "8080") {
				t.Errorf("after %q, the member is %s", change, shown)
			}
			killContainers(t, a)

			if err := os.Remove(filepath.Join(volume, "changes.json")); err != nil {
				t.Fatal(err)
			}
			start("-id clone")
		})
	}
}

func TestClusterOfOneKeepsItsVoteUnderANewHostName(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		volume := t.TempDir()
		for _, flags := range []string{"-expect 1 -id old", "-expect 1"} {
			a := awaitAgent(t, h.begin(t, containerArgs(volume, flags)...))
			h.awaitQuorum(t, a.address)
			killContainers(t, a)
		}
	})
}

func TestCheckAndReloadFindTheKeptNodeID(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		volume := t.TempDir()
		check := func(flags string) string {
			return h.mustRun(t, containerArgs(volume, flags+" -check -log-level error")...)
		}
		byHostName := check("")
		lastLine := byHostName[strings.LastIndex(byHostName, "the configuration of node"):]
		requireAll(t, check(keepNodeID), lastLine)

		flags := keepNodeID + " -kv -kv-file " + filepath.Join(volume, "{node_id}.db")
		killContainers(t, awaitAgent(t, h.begin(t, containerArgs(volume, flags+" -id old")...)))
		_, out, _ := h.invoke(t, containerArgs(volume, "-check")...) // it warns of the other node's file
		requireAll(t, out, lastLine)
		requireAll(t, check(flags), `node "old"`, filepath.Join(volume, "old.db"))
		requireAll(t, check(flags+" -id old"), `node "old"`)
		h.requireFailure(t, daemon.ExitConfig, "-id old -set cluster=hearsay", containerArgs(volume, flags+" -id other")...)
		h.requireFailure(t, daemon.ExitConfig, "-id old -set cluster=hearsay", containerArgs(volume, flags+" -set cluster=other")...)

		a := awaitAgent(t, h.begin(t, containerArgs(volume, flags)...))
		if out := h.mustRun(t, "reload", "-admin", a.address); strings.Contains(out, "restart") {
			t.Errorf("the reload prints %q", out)
		}
		killContainers(t, a)

		for _, damaged := range []string{"{", `{"counter":1}`, `{"counter":1,"node_id":"` + strings.Repeat("x", 65) + `"}`} {
			if err := os.WriteFile(filepath.Join(volume, daemon.StateFileName), []byte(damaged), 0o600); err != nil {
				t.Fatal(err)
			}
			_, out, _ := h.invoke(t, containerArgs(volume, keepNodeID+" -check")...)
			requireAll(t, out, lastLine)
		}
	})
}

func TestKeptNodeIDNeedsAFixedDirectory(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		h.requireFailure(t, daemon.ExitConfig, "add -data-dir", strings.Fields("agent -check "+keepNodeID)...)
		pattern := filepath.Join(t.TempDir(), "{node_id}")
		h.requireFailure(t, daemon.ExitConfig, "remove {node_id}", containerArgs(pattern, keepNodeID+" -check")...)
		h.requireFailure(t, exitDone, "", containerArgs(pattern, keepNodeID+" -check -id a")...)
	})
}

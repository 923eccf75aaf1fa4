package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/quorum"
)

func TestAgentRefusesInvalidQuorumSettings(t *testing.T) {
	for flags, want := range map[string]string{
		"-expect 3":  "-expect needs a directory for the agent's vote: add -data-dir",
		"-expect -1": "-expect: -1 is out of range",
		"-expect 3 -set agent.quorum.client=true":        "keep one",
		"-expect 3 -set observer=true -join 127.0.0.1:1": "an observer cannot take part",
		"-expect 3 -set agent.quorum.dir=node.yaml":      "is not a directory",
		"-set agent.quorum.shards=quorum":                "finish the switch to the quorum with release 0.6",
		"-set agent.quorum.ephemeral=true":               "has no effect without a quorum",
		"-set agent.quorum.dir=votes":                    "has no effect without a quorum",
	} {
		runInBubble(t, flags, func(t *testing.T, h host) {
			args := agentArgs(t, "a", anyPort, strings.Fields(strings.ReplaceAll(flags, "node.yaml", configure(t, ""))))
			h.requireFailure(t, daemon.ExitConfig, want, args...)
			h.requireFailure(t, daemon.ExitConfig, want, append(args, "-check")...)
		})
	}
	for section, want := range map[string]string{
		"quorum: {expct: 3}":     `did you mean "expect"`,
		"qourum: {expect: 3}":    `did you mean "quorum"`,
		"expect: 3":              "did you mean agent.quorum.expect",
		"quorum: {shards: both}": "finish the switch to the quorum with release 0.6",
		"quorum: 3":              "agent.quorum: is a number",
	} {
		runInBubble(t, section, func(t *testing.T, h host) {
			h.requireFailure(t, daemon.ExitConfig, want, "agent", "-check", "-config", configure(t, "agent: {%s}\n", section))
		})
	}
}

func TestAgentRefusesTheVariableOfARemovedSetting(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		t.Setenv("HEARSAY_AGENT_QUORUM_SHARDS", "gossip")
		h.requireFailure(t, daemon.ExitConfig, "finish the switch to the quorum with release 0.6", "agent", "-check")
	})
}

func TestQuorumSettingsAreCheckedButNotReloaded(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		t.Setenv("HEARSAY_TOKEN", "7") // a program under a lock may load a configuration
		t.Setenv("HEARSAY_LOCK", "job")
		file := filepath.Join(t.TempDir(), "node.yaml")
		write := func(section string) {
			if err := os.WriteFile(file, []byte("node_id: a\nagent:\n  quorum: "+section), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write("{expect: 1, dir: 'votes/{node_id}'}")
		args, dir := []string{"agent", "-config", file, "-admin", anyPort, "-log", "json"}, filepath.Join(filepath.Dir(file), "votes", "a")
		h.requireFailure(t, exitDone, "", append(args, "-check", "-strict")...)
		if _, err := os.Stat(dir); err == nil {
			t.Error("the check has made the directory")
		}
		a := awaitAgent(t, h.begin(t, args...))
		h.awaitQuorum(t, a.address)
		if files, err := os.ReadDir(dir); len(files) == 0 {
			t.Errorf("no file: %v", err)
		}
		h.requireFailure(t, exitDone, "", append(args, "-check")...)
		write("{expect: 1}")
		h.requireFailure(t, exitFailure, "needs a directory", "reload", "-admin", a.address)
		write("{expect: 3, dir: 'votes/{node_id}'}")
		requireAll(t, h.mustRun(t, "reload", "-admin", a.address), "no effect until the agent restarts: agent.quorum.expect")
		a.kill(t)
		time.Sleep(time.Second)
		h.requireFailure(t, daemon.ExitConfig, "another cluster", append(args, "-set", "cluster=other")...)
	})
}

func TestQuorumFileIsCheckedBeforeAnyFileChanges(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		dir := t.TempDir()
		args := []string{"agent", "-set", "node_id=a", "-admin", anyPort, "-log", "json", "-expect", "1", "-data-dir", dir}
		a := awaitAgent(t, h.begin(t, args...))
		h.awaitQuorum(t, a.address)
		a.kill(t)
		time.Sleep(time.Second)

		before, _ := filepath.Glob(filepath.Join(dir, "*"))
		h.requireFailure(t, daemon.ExitConfig, "another cluster", append(args, "-set", "cluster=typo", "-check")...)
		h.requireFailure(t, daemon.ExitConfig, "another cluster", append(args, "-set", "cluster=typo")...)
		if after, _ := filepath.Glob(filepath.Join(dir, "*")); !slices.Equal(before, after) {
			t.Errorf("the files were %q, and are %q", before, after)
		}

		file := filepath.Join(dir, "quorum.db")
		if err := os.WriteFile(file, []byte("no log"), 0o600); err != nil {
			t.Fatal(err)
		}
		h.requireFailure(t, exitDone, "", append(args, "-check")...)
		h.requireFailure(t, daemon.ExitConfig, "the quorum file is damaged", append(args, "-check", "-strict")...)
		if err := errors.Join(os.Remove(file), os.Mkdir(file, 0o700)); err != nil {
			t.Fatal(err)
		}
		h.requireFailure(t, daemon.ExitConfig, "it is a directory", append(args, "-check")...)
	})
}

func TestAgentIsReadyWhenTheNextMayStop(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		old := h.startQuorum(t, t.TempDir())
		h.mustRun(t, "leave", "-admin", old["c"].address)
		d := h.startCandidate(t, "d", t.TempDir(), "-join", old["a"].bound)
		h.mustRun(t, "wait", "-ready", "-admin", d.address)
		var status quorumStatus
		err := json.Unmarshal([]byte(h.mustRun(t, "quorum", "status", "-json", "-admin", d.address)), &status)
		if err != nil || !slices.ContainsFunc(status.Voters, func(v quorum.Voter) bool { return v.Member == "d" }) {
			t.Fatalf("d is ready, and the voters are %v (%v)", status.Voters, err)
		}
		h.mustRun(t, "leave", "-admin", old["b"].address)
		h.mustRun(t, "leave", "-admin", old["a"].address)
		old["a"].await(t, "the quorum stops with this member")
		h.requireFailure(t, exitUsage, "without -config", "wait", "-ready", "-config", "node.yaml")
	})
}

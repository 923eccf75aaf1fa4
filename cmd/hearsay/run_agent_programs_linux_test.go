package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// spawnWrapped runs a command line through a tool of util-linux that needs root.
func spawnWrapped(t *testing.T, wrapper string, args ...string) (_ *running, pid int) {
	t.Helper()
	words := strings.Fields(wrapper)
	if out, err := exec.Command(words[0], append(words[1:], "true")...).CombinedOutput(); err != nil {
		testenv.Unavailable(t, "%s needs root: %v: %s", wrapper, err, out)
	}
	return spawnPrepared(t, exec.Command(words[0], append(append(words[1:], "hearsay"), args...)...))
}

const asProcessOne = "unshare --pid --fork --kill-child --mount-proc"

// requireReaped makes orphans in the namespace of an unshare, as "docker exec" can, and waits until they have vanished.
func requireReaped(t *testing.T, unshare int) {
	t.Helper()
	inside := func(script string) *exec.Cmd {
		return exec.Command("nsenter", fmt.Sprintf("--pid=/proc/%d/ns/pid_for_children", unshare), "sh", "-c", script)
	}
	orphans, err := inside("for i in 1 2 3 4; do sleep 0.05 & echo $!; done").Output()
	if err != nil {
		t.Fatal(err)
	}
	for pid := range strings.FieldsSeq(string(orphans)) {
		testenv.Eventually(t, "the end of a zombie", func() bool { return inside("! kill -0 "+pid).Run() == nil })
	}
}

func TestAgentReapsAsProcessOne(t *testing.T) {
	testenv.Long(t)
	for _, wrapper := range []string{asProcessOne, strings.TrimSuffix(asProcessOne, " --mount-proc")} {
		s := stage(t.TempDir())
		// Each run looks for the child of the last one, and times out.
		check := s.script(t, "check", `[ -s child ] && if kill -0 $(cat child); then reach zombie; else reach reaped; fi
sleep 200 | cat & echo $! >child; wait`)
		a, pid := spawnWrapped(t, wrapper, loneArgs(t, "-handle", "m=sh -c 'exit 3'",
			"-health-check", "{name: c, interval: 100ms, timeout: 100ms, program: "+check+"}")...)
		a.await(t, "agent joined")
		s.await(t, "reaped", "")
		requireReaped(t, pid)
		requireAll(t, thisHost().requireFailure(t, exitFailure, "failed", "call", "m", "-timeout", hung), "exit code 3")
		if _, err := os.Stat(string(s) + "/zombie"); err == nil {
			t.Error("a run was over before its child had been waited for")
		}
	}
}

func TestLockReapsAsProcessOne(t *testing.T) {
	testenv.Long(t)
	startScriptedAgent(t)
	s := stage(t.TempDir())
	l, pid := spawnWrapped(t, asProcessOne, "lock", "job", "--", "sh", "-c", s.script(t, "job", "reach begun; await go; exit 3"))
	s.await(t, "begun", "")
	requireReaped(t, pid)
	s.write(t, "go", "")
	l.requireEnd(t, 3)
}

func TestProgramThatCannotBeKilledKeepsItsPlace(t *testing.T) {
	testenv.Long(t)
	h, s := thisHost(), stage(t.TempDir())
	backup := s.script(t, "backup", `[ -e begun ] || exec setpriv --reuid 65534 sh -c 'echo yes; exec sleep 200' >begun`)
	a, _ := spawnWrapped(t, "setpriv --bounding-set -kill --inh-caps -kill", loneArgs(t, "-set", "agent.program_grace=10ms",
		"-handle", "{name: m, limit: 1, stop_on: cancel, timeout: 10m, program: "+backup+"}")...)
	a.await(t, "agent joined")
	first, _ := spawnCommand(t, "call", "m", "-timeout", hung)
	s.await(t, "begun", "yes\n")
	first.kill(t)
	remedy := regexp.MustCompile(`kill -s KILL -- \d+`).FindString(a.await(t, "could not be stopped.*still runs as another user"))
	hasFinding := func() bool {
		return strings.Contains(h.mustRun(t, "status", "-json", "-timeout", hung), "call_handler")
	}
	testenv.Eventually(t, "the finding", hasFinding)

	second, _ := spawnCommand(t, "call", "m", "-timeout", hung)
	a.await(t, "handler queued")
	second.kill(t)
	requireAll(t, a.await(t, "handler f"), "has not started", "an earlier run could not be stopped")

	if err := exec.Command("sh", "-c", remedy).Run(); err != nil {
		t.Fatal(err)
	}
	h.mustRun(t, "call", "m", "-timeout", hung)
	testenv.Eventually(t, "the end of the finding", func() bool { return !hasFinding() })
}

func TestProgramInASessionOfItsOwnOutlivesTheAgent(t *testing.T) {
	testenv.Long(t)
	s := stage(t.TempDir())
	upgrade := s.script(t, "upgrade", "exec >upgrade.log 2>&1; reach begun; await go; echo installed")
	a := spawnAlone(t, "-leave-timeout", "100ms", "-handle", "upgrade=setsid --wait "+upgrade)
	spawnCommand(t, "call", "upgrade", "-timeout", hung)
	s.await(t, "begun", "")
	a.signal(syscall.SIGTERM)
	testenv.Receive(t, "the end of the agent", a.ended)
	s.write(t, "go", "")
	s.await(t, "upgrade.log", "installed\n")
}

func TestLimitOfAHandlerOutlastsARestart(t *testing.T) {
	testenv.Long(t)
	s := stage(t.TempDir())
	job := s.script(t, "job", "reach begun; await go")
	args := []string{"-data-dir", t.TempDir(), "-handle", "{name: m, limit: 1, stop_on: timeout, timeout: 10m, program: " + job + "}"}
	old := spawnAlone(t, append(args, "-leave-timeout", "100ms")...)
	spawnCommand(t, "call", "m", "-timeout", hung)
	s.await(t, "begun", "")
	old.signal(syscall.SIGTERM)
	old.await(t, "agent waiting for a handler")

	successor := spawnAlone(t, args...)
	second, _ := spawnCommand(t, "call", "m", "-timeout", hung)
	requireAll(t, successor.await(t, "handler (queued|running)"), "handler queued")
	s.write(t, "go", "")
	second.requireEnd(t, exitDone)
}

func TestLeakedProcessesAreReported(t *testing.T) {
	testenv.Long(t)
	h, s := thisHost(), stage(t.TempDir())
	leak := s.script(t, "leak", `for i in 1 2 3 4 5; do setsid sh -c 'sleep 200 >/dev/null 2>&1 &'; done`)
	a, _ := spawnWrapped(t, asProcessOne, loneArgs(t, "-handle", "m="+leak)...) // the namespace ends them
	a.await(t, "agent joined")
	h.mustRun(t, "call", "m", "-timeout", hung)
	testenv.Eventually(t, "the finding", func() bool {
		return strings.Contains(h.mustRun(t, "status", "-json", "-timeout", hung), "leaked_processes")
	})
}

func TestErrorsOfProgramsHaveFileAndLine(t *testing.T) {
	s := stage(t.TempDir())
	s.write(t, "n.yaml", `agent:
  kv: true
  checks:
    - a=ttl:1s
    - b=./gone
  handlers: [m=./gone]
  on_event: [./gone]
  on_key: [k=./gone]
  on_message: [t=./gone]`)
	var output strings.Builder
	run(t.Context(), thisHost(), []string{"agent", "-check", "-config", string(s) + "/n.yaml"}, &output, &output)
	requireAll(t, output.String(), "n.yaml:5: agent.checks", "n.yaml:6: agent.handlers", "n.yaml:7: agent.on_event", "n.yaml:8: agent.on_key", "n.yaml:9: agent.on_message")
}

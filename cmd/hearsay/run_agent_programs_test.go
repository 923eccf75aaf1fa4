//go:build unix

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// secretArgument is passed to programs, and must appear nowhere.
const secretArgument = "hunter2"

// stage is a folder in which scripts and a test tell each other how far they are.
type stage string

// script returns the command line of a script. It can call "reach NAME" and "await NAME".
func (s stage) script(t *testing.T, name, lines string) string {
	t.Helper()
	s.write(t, name, fmt.Sprintf("cd '%s'; reach() { : >$1; }; await() { until [ -e $1 ]; do sleep 0.01; done; }\n%s\n", s, lines))
	return fmt.Sprintf("sh '%s' %s", filepath.Join(string(s), name), secretArgument)
}

func (s stage) write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(string(s), name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// await waits until a file exists, and has a text.
func (s stage) await(t *testing.T, name, want string) {
	t.Helper()
	testenv.Eventually(t, name+" with "+want, func() bool {
		text, err := os.ReadFile(filepath.Join(string(s), name))
		return err == nil && string(text) == want
	})
}

func requireNoSecret(t *testing.T, text string) {
	t.Helper()
	if strings.Contains(text, secretArgument) {
		t.Errorf("an argument is in\n%s", text)
	}
}

// spawnAlone starts an agent that soon knows that it is alone, and waits until it does.
func spawnAlone(t *testing.T, args ...string) *running {
	t.Helper()
	r, _ := spawnCommand(t, loneArgs(t, args...)...)
	r.await(t, "agent joined")
	return r
}

// loneArgs returns the command line of an agent, and makes it that of all further commands.
func loneArgs(t *testing.T, args ...string) []string {
	t.Setenv(adminVariable, socketIn(t, "a"))
	return agentArgs(t, "a", os.Getenv(adminVariable), args)
}

func TestDeploymentOutlivesItsCallersTerminal(t *testing.T) {
	testenv.Long(t)
	for _, signal := range []os.Signal{syscall.SIGHUP, syscall.SIGTERM} {
		s := stage(t.TempDir())
		deploy := s.script(t, "deploy", "reach begun; await go; seq 100000; echo done >>runs")
		a := spawnAlone(t, "-handle", "{name: deploy, limit: 1, timeout: 10m, program: "+deploy+"}")
		call := []string{"call", "deploy", "-raw", "-timeout", hung}
		running, _ := spawnCommand(t, call...)
		s.await(t, "begun", "")
		a.await(t, `handler running.*"method":"deploy","program":"sh","caller":"a"`)
		queued, _ := spawnCommand(t, call...)
		a.await(t, "handler queued")
		running.signal(signal)
		testenv.Receive(t, "the end of the caller", running.ended)
		queued.signal(signal)
		a.await(t, "handler failed.*has not started")
		s.write(t, "go", "")
		a.await(t, "handler failed.*has run to its end")
		code, out, errs := thisHost().invoke(t, call...)
		if code != exitFailure || out != "" {
			t.Errorf("a response that is too long gives exit code %d and %d bytes", code, len(out))
		}
		requireAll(t, errs, "has run to its end")
		s.await(t, "runs", "done\ndone\n")
	}
}

func TestAllProgramsCleanUpWhenTheAgentStops(t *testing.T) {
	testenv.Long(t)
	s := stage(t.TempDir())
	kinds := map[string]string{"handle": "name: m,", "on-event": "", "on-key": "", "on-message": "topic: t,", "health-check": "name: c, interval: 1h,"}
	args := []string{"-kv", ephemeralKV, "-leave-timeout", "100ms", "-set", "agent.program_grace=" + hung}
	for kind, fields := range kinds {
		program := s.script(t, kind, fmt.Sprintf("trap 'sleep 0.05; reach %s.clean; exit' TERM; reach %[1]s.begun; await never", kind))
		args = append(args, "-"+kind, fmt.Sprintf("{%s timeout: %s, program: %s}", fields, hung, program))
	}
	a := spawnAlone(t, args...)
	spawnCommand(t, "call", "m", "-timeout", hung)
	for kind := range kinds {
		s.await(t, kind+".begun", "")
	}
	a.signal(syscall.SIGTERM)
	testenv.Receive(t, "the end of the agent", a.ended)
	for kind := range kinds {
		if _, err := os.Stat(filepath.Join(string(s), kind+".clean")); err != nil {
			t.Error(err)
		}
	}
}

func TestCheckFailsDuringItsGraceTimeAndStartsNoCopy(t *testing.T) {
	testenv.Long(t)
	s := stage(t.TempDir())
	check := s.script(t, "check", "trap '' TERM; await go")
	a := spawnAlone(t, "-log-level", "debug", "-set", "agent.program_grace=1h", "-health-check", "{name: c, interval: 100ms, timeout: 100ms, program: "+check+"}")
	a.await(t, "has not started, because an earlier run was told to stop, and has 1h")
	s.write(t, "go", "")
}

func TestHandlerFinishesAfterStoppingItsAgent(t *testing.T) {
	testenv.Long(t)
	s := stage(t.TempDir())
	upgrade := s.script(t, "upgrade", "kill $PPID; await go; sleep 0.2; echo installed")
	a := spawnAlone(t, "-leave-timeout", "100ms", "-handle", "{name: upgrade, stop_on: timeout, timeout: 10m, program: "+upgrade+"}")
	spawnCommand(t, "call", "upgrade", "-timeout", hung)
	a.await(t, "agent waiting for a handler")
	successor := spawn(t, "a", os.Getenv(adminVariable))
	s.write(t, "go", "")
	a.await(t, "handler finished")
	testenv.Receive(t, "the end of the agent", a.ended)
	thisHost().mustRun(t, "wait", "-admin", successor.address, "-timeout", hung)
}

func TestFailedRunsShowOutputButNoArguments(t *testing.T) {
	testenv.Long(t)
	h, fail := thisHost(), stage(t.TempDir()).script(t, "fail", "echo step 7; echo broken >&2; exit 3")
	a := spawnAlone(t, "-kv", ephemeralKV, "-log-level", "debug",
		"-handle", "m="+fail, "-on-event", fail, "-on-key", "k="+fail, "-on-message", "t="+fail, "-health-check", "c="+fail)
	requireAll(t, h.requireFailure(t, exitFailure, "failed", "call", "m", "-timeout", hung), "exit code 3: broken; output: step 7")
	for _, kind := range []string{"handler", "event handler", "key handler", "message handler"} {
		a.seen = 0
		a.await(t, `"`+kind+` failed".*"output":"step 7"`)
	}
	for _, finding := range []string{"event_handler", "key_handler", "message_handler", "check_failing"} {
		testenv.Eventually(t, finding, func() bool {
			_, status, _ := h.invoke(t, "status", "-json", "-timeout", hung)
			requireNoSecret(t, status)
			return strings.Contains(status, finding)
		})
	}
	requireNoSecret(t, a.printed.String())
}

func TestConfigurationErrorsHaveNoArguments(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		for _, flag := range []string{"-handle", "-on-event", "-on-key", "-on-message", "-health-check"} {
			for _, form := range []string{
				"./x %s", "./x --token=%s", "./x -p %s --a=b", "name=./x %s", "name=TOKEN=%s ./x", "name=./x '%s", "name=./x %s | y", "{program: ./x %s",
			} {
				code, _, errs := h.invoke(t, "agent", "-check", "-id", "a", "-kv", ephemeralKV, flag, fmt.Sprintf(form, secretArgument))
				if requireNoSecret(t, errs); code != daemon.ExitConfig {
					t.Errorf("%s %s: exit code %d", flag, form, code)
				}
			}
		}
	})
}

func TestKeyHandlersNeedAStoreAndEncryption(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		h.requireFailure(t, daemon.ExitConfig, "start it with -kv", "agent", "-check", "-id", "a", "-on-key", "k=true")
		h.requireFailure(t, daemon.ExitConfig, "could run the handlers", "agent", "-check", "-id", "a", "-on-key", "k=true", "-kv", ephemeralKV, "-insecure")
	})
}

func TestReloadAddsAKeyHandler(t *testing.T) {
	testenv.Long(t)
	h, s := thisHost(), stage(t.TempDir())
	s.write(t, "node.yaml", "cluster: test")
	t.Setenv(adminVariable, socketIn(t, "a"))
	a, _ := spawnCommand(t, "agent", "-kv", ephemeralKV, "-listen", "127.0.0.1:0", "-config", filepath.Join(string(s), "node.yaml"))
	a.await(t, "agent joined")
	s.write(t, "node.yaml", "cluster: test\nagent: {on_key: [{key: motd, input: value, program: tee motd.txt}]}")
	requireAll(t, h.mustRun(t, "reload", "-timeout", hung), "changed: agent.on_key")
	a.await(t, "key handler finished")
	h.mustRun(t, "kv", "set", "motd", "hello", "-timeout", hung)
	s.await(t, "motd.txt", "hello")
	h.mustRun(t, "kv", "set", "motd", "brief", "-for", "1s", "-timeout", hung)
	s.await(t, "motd.txt", "")
}

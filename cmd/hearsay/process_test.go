//go:build unix

package main

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// socketIn returns the address of a socket in a directory with a short name.
func socketIn(t *testing.T, name string) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "hearsay")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return "unix://" + filepath.Join(dir, name)
}

// process is an agent in its own process.
type process struct {
	agentUnderTest
	id int
}

// spawn starts an agent and waits until it serves its admin API.
func spawn(t *testing.T, id, address string, args ...string) process {
	t.Helper()
	r, pid := spawnCommand(t, agentArgs(t, id, address, append(args, "-leave-timeout", admin.MaxLeaveTimeout.String()))...)
	return process{awaitAgent(t, r), pid}
}

// spawnCommand runs a command line in its own process.
func spawnCommand(t *testing.T, args ...string) (_ *running, pid int) {
	t.Helper()
	return spawnPrepared(t, exec.Command("hearsay", args...))
}

// spawnPrepared is spawnCommand for a command with a wrapper or attributes.
func spawnPrepared(t *testing.T, command *exec.Cmd) (_ *running, pid int) {
	t.Helper()
	r := &running{signal: func(s os.Signal) { _ = command.Process.Signal(s) }} // fails only after the end
	out, errs := &wholeLines{to: &r.printed}, &wholeLines{to: stderr{r}}
	command.Stdout, command.Stderr = out, errs
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	r.follow(t, command.Args[1:], func() int {
		_ = command.Wait() // the exit code contains the result
		out.flush()
		errs.flush()
		return command.ProcessState.ExitCode()
	})
	return r, command.Process.Pid
}

// wholeLines holds back the start of a line until its end arrives. The two outputs of a process are read side by
// side, so a line of one would otherwise land within a line of the other.
type wholeLines struct {
	to   io.Writer
	rest []byte
}

func (w *wholeLines) Write(text []byte) (int, error) {
	w.rest = append(w.rest, text...)
	end := bytes.LastIndexByte(w.rest, '\n') + 1
	_, err := w.to.Write(w.rest[:end])
	w.rest = w.rest[end:]
	return len(text), err
}

// flush passes on a last line without an end.
func (w *wholeLines) flush() { _, _ = w.to.Write(w.rest) }

func TestOutputsOfProcessMixOnlyBetweenLines(t *testing.T) {
	var printed strings.Builder
	out, errs := &wholeLines{to: &printed}, &wholeLines{to: &printed}
	fmt.Fprint(out, "first\nb")
	fmt.Fprint(errs, "a warning\n")
	fmt.Fprint(out, "  finished\nlast")
	out.flush()
	if want := "first\na warning\nb  finished\nlast"; printed.String() != want {
		t.Errorf("printed %q, want %q", &printed, want)
	}
}

// TestAgentsUseSocketsAndSignalsOfHost uses each kind of socket and signal once.
func TestAgentsUseSocketsAndSignalsOfHost(t *testing.T) {
	testenv.Long(t)
	h := thisHost()
	a := spawn(t, "a", socketIn(t, "a"), rarelyProbing("-metrics", "127.0.0.1:0", "-web", "127.0.0.1:0")...)
	page := pageForm.FindString(a.await(t, "web UI"))
	b := spawn(t, "b", anyPort, rarelyProbing("-join", a.bound)...)
	b.await(t, "agent joined")
	for _, source := range [][]string{{"-admin", a.address}, {"-admin", b.address}, {"-config", rarelyProbingObserver(t, a.agentUnderTest)}} {
		h.mustRun(t, append([]string{"wait", "-members", "2", "-timeout", hung}, source...)...)
	}
	for _, url := range []string{"http://" + a.metrics + "/metrics", page} {
		requireStatus(t, http.DefaultClient, url, http.StatusOK)
	}

	h.mustRun(t, "leave", "-admin", b.address, "-timeout", hung)
	b.requireEnd(t, exitDone)
	a.signal(syscall.SIGHUP)
	a.await(t, "configuration reloaded")
	a.signal(os.Interrupt)
	a.requireEnd(t, exitDone)
	if _, err := os.Lstat(strings.TrimPrefix(a.address, "unix://")); err == nil {
		t.Error("the agent has not removed its socket")
	}
}

func TestKilledAgentRestartsAtAnotherAddress(t *testing.T) {
	testenv.Long(t)
	seed := spawn(t, "s", socketIn(t, "s"))
	killed := spawn(t, "x", socketIn(t, "x"), "-set", "seeds="+seed.bound)
	killed.await(t, "agent joined")
	killed.kill(t)
	restarted := spawn(t, "x", socketIn(t, "again"), "-set", "seeds="+seed.bound)
	restarted.await(t, "agent joined")
}

// The leave cannot end by itself, because the only other member is paused. The second signal ends
// the agent and leaves the socket file behind. The next agent with the same file replaces it.
func TestSecondSignalEndsLeavingAgent(t *testing.T) {
	testenv.Long(t)
	seed := spawn(t, "s", socketIn(t, "s"), rarelyProbing()...)
	address := socketIn(t, "x")
	p := spawn(t, "x", address, rarelyProbing("-join", seed.bound)...)
	p.await(t, "agent joined")
	seed.signal(syscall.SIGSTOP)
	if _, err := syscall.Wait4(seed.id, nil, syscall.WUNTRACED, nil); err != nil {
		t.Fatal(err)
	}
	p.signal(syscall.SIGTERM)
	p.await(t, "agent leaving")
	testenv.Eventually(t, "a signal that counts", func() bool {
		p.signal(syscall.SIGTERM)
		return p.hasEnded()
	})
	p.requireEnd(t, exitSignaled)
	if _, err := os.Lstat(strings.TrimPrefix(address, "unix://")); err != nil {
		t.Errorf("the agent has removed its socket: %v", err)
	}
	spawn(t, "y", address)
}

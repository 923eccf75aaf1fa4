//go:build unix

package main

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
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

// agentProcess is an agent in its own process.
type agentProcess struct {
	agentUnderTest
	id int
}

// spawn starts an agent and waits until it serves its admin API.
func spawn(t *testing.T, id, address string, args ...string) agentProcess {
	t.Helper()
	r, pid := spawnCommand(t, agentArgs(t, id, address, append(args, "-leave-timeout", bounds.MaxLeaveTimeout.String()))...)
	return agentProcess{awaitAgent(t, r), pid}
}

// spawnCommand runs a command line in its own process.
func spawnCommand(t *testing.T, args ...string) (_ *running, pid int) {
	t.Helper()
	return spawnPrepared(t, exec.Command("hearsay", args...))
}

// spawnPrepared is spawnCommand for a command with a wrapper or attributes.
func spawnPrepared(t *testing.T, command *exec.Cmd) (_ *running, pid int) {
	t.Helper()
	r := new(running)
	// The two outputs are read side by side, so a line of one could otherwise land within a line of the other.
	command.Stdout = process.Lines(func(line string) { fmt.Fprint(&r.printed, line) })
	command.Stderr = process.Lines(func(line string) { fmt.Fprint(stderr{r}, line) })
	return r, r.startProcess(t, command)
}

// startProcess starts a command whose outputs go to r.
func (r *running) startProcess(t *testing.T, command *exec.Cmd) (pid int) {
	t.Helper()
	p := process.StartIn(t, "hearsay", command)
	r.signal = func(s os.Signal) { _ = p.Signal(s) } // fails only after the end
	r.follow(t, command.Args[1:], p.ExitCode)
	return p.PID()
}

// TestAgentsUseSocketsAndSignalsOfHost uses each kind of socket and signal once.
func TestAgentsUseSocketsAndSignalsOfHost(t *testing.T) {
	testenv.Long(t)
	h := thisHost()
	a := spawn(t, "a", socketIn(t, "a"), rarelyProbing("-metrics", "127.0.0.1:0", "-web", "127.0.0.1:0")...)
	page := h.pageOf(t, a.agentUnderTest)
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

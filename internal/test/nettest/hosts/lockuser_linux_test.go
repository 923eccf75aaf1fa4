package hosts

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// lockUser is a way to use locks.
type lockUser interface {
	// start starts the member of a host with flags, and lets it contend.
	start(c *contest, h *host, flags string) *agent
	// status returns a recent quorum.Status as JSON, or something else if it has none yet.
	status(a *agent) []byte
}

// libraryUser is a program that calls Group.Lead.
type libraryUser struct{}

func (libraryUser) start(c *contest, h *host, flags string) *agent {
	h.program = "contender"
	return c.cluster.start(h, flags, c.contenderFlags(h), "-lock "+strings.Join(c.locksOf(h), " -lock "))
}

func (libraryUser) status(a *agent) []byte {
	file := filepath.Join(a.host.dir, "status.json")
	text, err := os.ReadFile(file)
	if err == nil {
		_ = os.Remove(file) // asks for the next one
	}
	return text
}

// agentUser is an agent, with a client for each lock. The function is one turn of a client.
type agentUser func(c *contest, a *agent, lock string)

func (turn agentUser) start(c *contest, h *host, flags string) *agent {
	a := c.cluster.start(h, flags)
	var clients sync.WaitGroup
	c.t.Cleanup(clients.Wait)
	for _, lock := range c.locksOf(h) {
		clients.Go(func() { turn.repeat(c, a, lock) })
	}
	return a
}

// repeat is the service manager of a client.
func (turn agentUser) repeat(c *contest, a *agent, lock string) {
	for pace := time.Tick(c.probeInterval); c.t.Context().Err() == nil; {
		select {
		case <-a.ended:
			return
		case <-pace:
		}
		if a.logged("agent started") > 0 {
			turn(c, a, lock)
		}
	}
}

func (agentUser) status(a *agent) []byte {
	ctx, cancel := context.WithTimeout(a.t.Context(), time.Minute)
	defer cancel()
	text, _ := a.admin.QuorumStatus(ctx) // the caller asks again
	return text
}

// runLockCommand runs a job under "hearsay lock". The job has a low priority, so load stalls it before its supervisor.
func (c *contest) runLockCommand(a *agent, lock string) {
	cmd := exec.CommandContext(c.t.Context(), filepath.Join(programs, "hearsay"), slices.Concat(
		[]string{"lock", lock, "-admin", "unix://" + filepath.Join(a.host.dir, "run/hearsay/admin.sock")},
		[]string{"--", "nice", filepath.Join(programs, "contender"), "job"}, strings.Fields(c.contenderFlags(a.host)))...)
	cmd.Stderr, cmd.WaitDelay = io.Discard, time.Minute // with a pipe, Wait also waits for the job of a killed command
	if c.commands.start(a.host, cmd) {
		_ = cmd.Wait() // most faults make it fail
	}
}

// lockCommands has the processes of "hearsay lock".
type lockCommands struct {
	mu       sync.Mutex
	byHost   map[*host][]*os.Process
	disabled *host
}

// start reports whether it has started a command.
func (l *lockCommands) start(h *host, cmd *exec.Cmd) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h == l.disabled || cmd.Start() != nil {
		return false
	}
	if l.byHost == nil {
		l.byHost = map[*host][]*os.Process{}
	}
	l.byHost[h] = append(l.byHost[h], cmd.Process)
	return true
}

// disable sends a signal to the commands of a host, but not to their jobs. The host starts no others until enable.
func (l *lockCommands) disable(s syscall.Signal, h *host) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.disabled = h
	l.signal(s)
}

func (l *lockCommands) enable() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.signal(syscall.SIGCONT)
	l.disabled = nil
}

func (l *lockCommands) signal(s syscall.Signal) {
	for _, process := range l.byHost[l.disabled] {
		_ = process.Signal(s) // most have ended
	}
}

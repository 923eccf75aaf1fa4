package process

import (
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// StartIn is Start for a process that ends with a test. If the test fails, it shows the log under the name.
func StartIn(t testing.TB, name string, cmd *exec.Cmd) *Process {
	t.Helper()
	return startIn(t, name, cmd, Start)
}

// StartPipedIn is StartIn with the pipes of StartPiped.
func StartPipedIn(t testing.TB, name string, cmd *exec.Cmd) *Process {
	t.Helper()
	return startIn(t, name, cmd, StartPiped)
}

func startIn(t testing.TB, name string, cmd *exec.Cmd, start func(*exec.Cmd) (*Process, error)) *Process {
	t.Helper()
	p, err := start(cmd)
	if err != nil {
		t.Fatalf("start %s: %v", name, err)
	}
	t.Cleanup(func() {
		if t.Failed() && p.Log() != "" {
			t.Logf("%s has printed:\n%s", name, p.Log())
		}
	})
	t.Cleanup(func() {
		killed := make(chan struct{})
		go func() {
			defer close(killed)
			p.Kill()
		}()
		testenv.Receive(t, "the descendants of "+name+" to close its output", killed)
	})
	return p
}

// Await waits for a line of the log that matches a regular expression, and returns the match. The next call begins after
// that line. The test fails if the process ends without one, or hangs.
func (p *Process) Await(t testing.TB, pattern string) (match string) {
	t.Helper()
	compiled, isFound := regexp.MustCompile(pattern), false
	testenv.Eventually(t, "the line "+pattern, func() bool {
		hasEnded := p.HasEnded() // first, so that the search sees the last lines
		match, isFound = p.log.find(compiled)
		return isFound || hasEnded
	})
	if !isFound {
		t.Fatalf("%v has ended (%v) without the line %s", p.cmd, p.cmd.ProcessState, pattern)
	}
	return match
}

// AwaitEnd is Wait, but the test fails if the process hangs.
func (p *Process) AwaitEnd(t testing.TB) error {
	t.Helper()
	testenv.Receive(t, "the end of "+p.cmd.String(), p.ended)
	return p.err
}

// Send is Signal, but the test fails if the process has ended.
func (p *Process) Send(t testing.TB, s os.Signal) {
	t.Helper()
	if err := p.Signal(s); err != nil {
		t.Fatalf("send the signal %q to %v: %v", s, p.cmd, err)
	}
}

// Stop sends a signal, and requires that the process exits with the code 0.
func (p *Process) Stop(t testing.TB, s os.Signal) {
	t.Helper()
	p.Send(t, s)
	if err := p.AwaitEnd(t); err != nil {
		t.Errorf("%v after the signal %q: %v", p.cmd, s, err)
	}
}

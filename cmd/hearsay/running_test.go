package main

import (
	"context"
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// exitSignaled is the exit code of a process that a signal has ended.
const exitSignaled = -1

// output collects what a command prints. It is safe for concurrent use.
type output struct {
	mu   sync.Mutex
	text strings.Builder
}

func (o *output) Write(text []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(text)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// running is a command beside the test, in a bubble or in its own process.
type running struct {
	// printed has both outputs, and errs only standard error.
	printed, errs output
	// seen is the number of bytes of printed that await has read.
	seen   int
	signal func(os.Signal)
	// ended is closed when code is set.
	ended chan struct{}
	code  int
}

// follow calls wait, which returns the exit code. It kills the command when the test ends.
func (r *running) follow(t *testing.T, args []string, wait func() int) {
	r.ended = make(chan struct{})
	go func() {
		defer close(r.ended)
		r.code = wait()
	}()
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("hearsay %s has printed:\n%s", strings.Join(args, " "), &r.printed)
		}
		r.kill(t)
	})
}

// stderr is the standard error of a running command.
type stderr struct{ *running }

func (s stderr) Write(text []byte) (int, error) {
	_, _ = s.errs.Write(text)
	return s.printed.Write(text)
}

// begin runs a command line in a bubble. As in a process, a signal that the command does not catch
// ends its nodes without a word.
func (h host) begin(t *testing.T, args ...string) *running {
	interrupted, interrupt := context.WithCancel(context.Background())
	killed, kill := context.WithCancel(context.Background())
	hangUps := make(chan os.Signal, 1)
	var catchesInterrupts, catchesHangUps atomic.Bool
	h.catchInterrupts = func(context.Context) (context.Context, context.CancelFunc) {
		catchesInterrupts.Store(true)
		return interrupted, func() { catchesInterrupts.Store(false) }
	}
	h.CatchHangUps = func() (<-chan os.Signal, func()) {
		catchesHangUps.Store(true)
		return hangUps, func() { catchesHangUps.Store(false) }
	}
	start := h.Start
	var nodes sync.WaitGroup
	h.Start = func(ctx context.Context, cfg gossip.Config) (*gossip.Node, error) {
		node, err := start(ctx, cfg)
		if err == nil {
			nodes.Add(1)
			context.AfterFunc(killed, func() { _ = node.Close(); nodes.Done() })
		}
		return node, err
	}
	r := &running{signal: func(s os.Signal) {
		switch {
		case s == syscall.SIGTERM && catchesInterrupts.Load():
			interrupt()
		case s == syscall.SIGHUP && catchesHangUps.Load():
			hangUps <- s
		default:
			kill()
			nodes.Wait()
			interrupt()
		}
	}}
	r.follow(t, args, func() int {
		if code := run(context.Background(), h, args, &r.printed, stderr{r}); killed.Err() == nil {
			return code
		}
		return exitSignaled
	})
	synctest.Wait()
	return r
}

func (r *running) hasEnded() bool {
	select {
	case <-r.ended:
		return true
	default:
		return false
	}
}

// await reads the lines that the command prints until one matches, and returns it.
func (r *running) await(t *testing.T, want string) (line string) {
	t.Helper()
	form := regexp.MustCompile(want)
	testenv.Eventually(t, want, func() bool {
		for hasEnded := r.hasEnded(); ; {
			var isComplete bool
			if line, _, isComplete = strings.Cut(r.printed.String()[r.seen:], "\n"); !isComplete {
				if hasEnded {
					t.Fatalf("the command has ended with code %d, and without %s", r.code, want)
				}
				return false
			}
			if r.seen += len(line) + 1; form.MatchString(line) {
				return true
			}
		}
	})
	return line
}

// requireEnd waits until the command has ended, and checks its exit code.
func (r *running) requireEnd(t *testing.T, want int) {
	t.Helper()
	if testenv.Receive(t, "the end of the command", r.ended); r.code != want {
		t.Errorf("exit code %d, want %d", r.code, want)
	}
}

// kill ends the command at once. An agent does not leave.
func (r *running) kill(t *testing.T) {
	t.Helper()
	r.signal(os.Kill)
	testenv.Receive(t, "the end of the killed command", r.ended)
}

// agentUnderTest is a running "hearsay agent".
type agentUnderTest struct {
	*running
	// address is the address of the admin API, and bound is the address of the node.
	address, bound string
	// metrics is the address of -metrics, or "none".
	metrics string
}

// anyPort is an address for -admin. The host chooses the port.
const anyPort = "tcp://127.0.0.1:0"

// agentArgs returns the command line of an agent.
func agentArgs(t *testing.T, id, address string, args []string) []string {
	t.Helper()
	command := []string{"agent"}
	if !slices.Contains(args, "-config") {
		file := configure(t, "transport: udp\nprobe_interval: 100ms\nudp: {listen: '127.0.0.1:0', insecure: true}\n")
		command = append(command, "-config", file)
	}
	return slices.Concat(command, []string{"-log", "json", "-admin", address, "-set", "node_id=" + id}, args)
}

// awaitAgent waits until an agent serves its admin API.
func awaitAgent(t *testing.T, r *running) agentUnderTest {
	t.Helper()
	var started struct{ Admin, Address, Metrics string }
	if err := json.Unmarshal([]byte(r.await(t, "agent started")), &started); err != nil {
		t.Fatal(err)
	}
	return agentUnderTest{r, started.Admin, started.Address, started.Metrics}
}

// startAgent starts an agent in a bubble.
func (h host) startAgent(t *testing.T, id string, args ...string) agentUnderTest {
	t.Helper()
	return awaitAgent(t, h.begin(t, agentArgs(t, id, anyPort, args)...))
}

// rarelyProbing adds to the flags of an agent the longest probe interval, so that it suspects no
// member during a test.
func rarelyProbing(args ...string) []string {
	return append(args, "-set", "probe_interval=1m", "-set", "gossip_interval=10ms")
}

// rarelyProbingObserver returns the configuration file for an observer of such an agent.
func rarelyProbingObserver(t *testing.T, seed agentUnderTest) string {
	t.Helper()
	return configure(t, "transport: udp\nseeds: ['%s']\nprobe_interval: 1m\ngossip_interval: 10ms\nudp: {listen: '127.0.0.1:0', insecure: true}\n", seed.bound)
}

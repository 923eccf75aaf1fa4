package nodetest_test

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
)

// journal stores a log in memory.
type journal struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (j *journal) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

// lines returns the lines that contain all texts.
func (j *journal) lines(containing ...string) (found []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for line := range strings.Lines(j.text.String()) {
		isMatch := true
		for _, part := range containing {
			isMatch = isMatch && strings.Contains(line, part)
		}
		if isMatch {
			found = append(found, line)
		}
	}
	return found
}

// await waits for a line that contains all texts.
func (j *journal) await(t *testing.T, containing ...string) {
	t.Helper()
	hasLine := func() bool { return len(j.lines(containing...)) > 0 }
	defer func() {
		if !hasLine() {
			t.Logf("the log is %q", j.lines())
		}
	}()
	testenv.Eventually(t, fmt.Sprintf("a line with %q", containing), hasLine)
}

func TestLastSurvivorLogsWhyItSuspects(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		open := openMemory(t, 10*time.Millisecond)
		var j journal
		nodes := []*hearsay.Node{start(t, hearsay.Config{NodeID: "a", Cluster: cluster, Transport: open("a"), Logger: slog.New(slog.NewTextHandler(&j, nil))})}
		for _, id := range []string{"b", "c", "d", "e"} {
			nodes = append(nodes, start(t, hearsay.Config{NodeID: id, Cluster: cluster, Transport: open(id), Seeds: []string{nodes[0].LocalAddr().String()}}))
		}
		awaitAll(t, nodes...)
		after(10 * time.Second)
		for _, n := range nodes[1:] {
			_ = n.Close()
		}
		after(time.Minute)
		if lines := j.lines("to=suspect", "accusers=[a]", "evidence=closed_port"); len(lines) != len(nodes)-1 {
			t.Errorf("the suspects are logged as %q", j.lines("to=suspect"))
		}
	})
}

func TestLogHasOneLineForEachChange(t *testing.T) {
	testenv.Slow(t)
	testenv.Virtual(t, func(t *testing.T) {
		open := openMemory(t, 10*time.Millisecond)
		var j journal
		var nodes []*hearsay.Node
		for _, id := range []string{"a", "b", "c"} {
			cfg := hearsay.Config{
				NodeID: id, Cluster: cluster, Transport: open(id),
				Logger: slog.New(slog.NewTextHandler(&j, nil)),
			}
			if len(nodes) > 0 {
				cfg.Seeds = []string{nodes[0].LocalAddr().String()}
			}
			nodes = append(nodes, start(t, cfg))
		}
		awaitAll(t, nodes...)
		after(10 * time.Second)
		before := len(j.lines())
		after(time.Hour)
		if quiet := j.lines()[before:]; len(quiet) > 0 {
			t.Errorf("logged without a change: %q", quiet)
		}
		_ = nodes[2].Close()
		after(time.Minute)
		for _, id := range []string{"a", "b"} {
			for _, to := range []string{"suspect", "dead"} {
				if lines := j.lines("level=WARN", "node="+id, "member=c", "to="+to, "finding="+to); len(lines) != 1 {
					t.Errorf("%s has logged %d lines with %s: %q", id, len(lines), to, lines)
				}
			}
		}
		if with, empty := j.lines("to=suspect", "accusers="), j.lines("accusers=[]"); len(with) != 2 || len(empty) > 0 {
			t.Errorf("accusers of the suspect: %q, empty ones: %q", with, empty)
		}
		// The log formats a generation like the command hearsay status.
		if c, _ := nodes[0].View().Get("c"); len(j.lines("node=a", "member=c", "to=dead", "generation="+c.Generation.String())) != 1 {
			t.Errorf("generation %v of the dead member is not in %q", c.Generation, j.lines("member=c"))
		}
		if err := nodes[1].Leave(t.Context()); err != nil {
			t.Error(err)
		}
		after(time.Minute)
		if lines := j.lines("level=INFO", "node=a", "member=b", "to=removed"); len(lines) != 1 {
			t.Errorf("the leave is logged as %q", lines)
		}
	})
}

func TestUnresponsiveSeedIsLoggedOnce(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		open := openMemory(t, 10*time.Millisecond)
		var j journal
		n := start(t, hearsay.Config{
			NodeID: "a", Cluster: cluster, Transport: open("a"), Seeds: []string{"10.9.9.9:7"},
			Logger: slog.New(slog.NewTextHandler(&j, nil)),
		})
		after(10 * time.Minute)
		if lines := j.lines("seed not responding", "10.9.9.9:7"); len(lines) != 1 {
			t.Errorf("logged %q", lines)
		}
		_ = n.Close()
	})
}

// The test replaces the default logger, so it must not run in parallel with others.
func TestNodeWithoutLoggerWarnsThroughTheDefault(t *testing.T) {
	var j journal
	defer log.SetFlags(log.Flags()) // slog.SetDefault also redirects package log
	defer log.SetOutput(log.Writer())
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&j, &slog.HandlerOptions{Level: slog.LevelDebug})))
	testenv.Virtual(t, func(t *testing.T) {
		open := openMemory(t, 10*time.Millisecond)
		members := startAll(t, open, "a", "b")
		start(t, hearsay.Config{NodeID: "lost", Cluster: cluster, Transport: open("lost"), Seeds: []string{"10.9.9.9:7"}})
		after(time.Minute)
		library := members[0].Logger().WithGroup("library")
		library.Info("all is well")
		library.Error("it has failed")
		if len(j.lines("level=WARN", "node=lost", "seed not responding")) != 1 || len(j.lines("level=ERROR", "it has failed")) != 1 {
			t.Errorf("the warning or the error is missing in %q", j.lines())
		}
		if lines := slices.Concat(j.lines("level=INFO"), j.lines("level=DEBUG")); len(lines) > 0 {
			t.Errorf("logged %q", lines)
		}
	})
}

func TestResolverErrorIsLoggedOnceUntilItEnds(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		open := openMemory(t, 10*time.Millisecond)
		var j journal
		resolver := &mutableResolver{err: context.DeadlineExceeded}
		n := start(t, hearsay.Config{
			NodeID: "a", Cluster: cluster, Transport: open("a"), Resolver: resolver,
			Logger: slog.New(slog.NewTextHandler(&j, nil)),
		})
		after(10 * time.Minute)
		if lines := j.lines("some seeds not resolved", context.DeadlineExceeded.Error()); len(lines) != 1 {
			t.Errorf("logged %q", lines)
		}
		resolver.set(nil, n.LocalAddr())
		after(10 * time.Minute)
		if lines := j.lines("all seeds resolved again"); len(lines) != 1 {
			t.Errorf("logged %q", lines)
		}
	})
}

func TestBlockedLoggerDoesNotDelayTheNode(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		open := openMemory(t, time.Millisecond)
		release := make(chan struct{})
		n := start(t, hearsay.Config{
			NodeID: "a", Cluster: cluster, Transport: open("a"),
			Logger: slog.New(slog.NewTextHandler(blocked(release), nil)),
		})
		b := start(t, hearsay.Config{
			NodeID: "b", Cluster: cluster, Transport: open("b"), Seeds: []string{n.LocalAddr().String()},
		})
		awaitAll(t, n, b)
		after(time.Minute)
		if !sees(b.View(), n, b) {
			t.Errorf("with a blocked logger the node looks dead:\n%s", dump(b.View()))
		}
		close(release)
	})
}

// With the level DEBUG, the node also logs each envelope that it cannot send.
func TestBlockedDebugLoggerDoesNotDelayTheNode(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		release := make(chan struct{})
		n := start(t, hearsay.Config{
			NodeID: "a", Cluster: cluster, Transport: failingSender{openMemory(t, time.Millisecond)("a")}, Seeds: []string{"10.9.9.9:7"},
			Logger: slog.New(slog.NewTextHandler(blocked(release), &slog.HandlerOptions{Level: slog.LevelDebug})),
		})
		after(time.Minute)
		if n.Stats().Gossiper.SendsFailed < 2 {
			t.Errorf("after a minute: %+v", n.Stats().Gossiper)
		}
		close(release)
	})
}

// failingSender opens transports that cannot send.
type failingSender struct{ transport.Opener }

func (f failingSender) Open(local transport.LocalNode) (transport.Transport, error) {
	t, err := f.Opener.Open(local)
	return fullTransport{t}, err
}

type fullTransport struct{ transport.Transport }

func (fullTransport) Send(transport.Outbound) error { return transport.ErrQueueFull }

// blocked is a writer that blocks until the channel is closed.
type blocked chan struct{}

func (b blocked) Write(p []byte) (int, error) {
	<-b
	return len(p), nil
}

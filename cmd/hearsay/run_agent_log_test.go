package main

import (
	"context"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// fullPipe is a standard error that accepts nothing from isFull on, until the test ends.
type fullPipe struct {
	stderr
	isFull  atomic.Bool
	release <-chan struct{}
}

func (p *fullPipe) Write(text []byte) (int, error) {
	if p.isFull.Load() {
		<-p.release
	}
	return p.stderr.Write(text)
}

func TestAgentWithABlockedLogAnswersAndEnds(t *testing.T) {
	for name, want := range map[string]int{"confirmed leave": exitDone, "unconfirmed leave": exitFailure} {
		runInBubble(t, name, func(t *testing.T, h host) {
			seed := h.startAgent(t, "a")
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			r := &running{}
			pipe, code := &fullPipe{stderr: stderr{r}, release: t.Context().Done()}, make(chan int, 1)
			const address = "tcp://127.0.0.1:9000"
			args := agentArgs(t, "b", address, []string{"-log", "text", "-set", "seeds=" + seed.bound})
			go func() { code <- run(ctx, h, args, &r.printed, pipe) }()
			r.await(t, "agent joined")
			pipe.isFull.Store(true)
			h.mustRun(t, "health", "unhealthy", "-admin", address)
			if want == exitFailure {
				seed.kill(t)
			}
			interrupt()
			select {
			case got := <-code:
				if got != want {
					t.Errorf("exit code %d, want %d", got, want)
				}
			case <-time.After(10 * time.Second): // then Docker kills it
				t.Error("the agent has not ended")
			}
		})
	}
}

func TestCrashedSeedIsAWarning(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		seed := h.startAgent(t, "a")
		other := h.startAgent(t, "b", "-set", "seeds="+seed.bound)
		other.await(t, "agent joined")
		seed.kill(t)
		other.await(t, `"WARN","msg":"seed not responding`)
	})
}

// Each agent stops as in deploy/kubernetes.yaml, the seed first.
func TestPlannedStopLogsNoWarning(t *testing.T) {
	testenv.Slow(t)
	inBubble(t, func(t *testing.T, h host) {
		agents := []agentUnderTest{h.startAgent(t, "a")}
		for _, id := range []string{"b", "c", "d"} {
			agents = append(agents, h.startAgent(t, id, "-set", "seeds="+agents[0].bound))
		}
		<-time.After(10 * time.Second)
		before := make([]int, len(agents))
		for i, a := range agents {
			before[i] = len(a.errs.String())
		}
		for _, a := range agents {
			h.mustRun(t, "health", "unhealthy", "-admin", a.address)
			<-time.After(30 * time.Second)
			a.signal(syscall.SIGTERM)
			a.requireEnd(t, exitDone)
			<-time.After(2 * time.Minute)
		}
		for i, a := range agents {
			for line := range strings.Lines(a.errs.String()[before[i]:]) {
				if !strings.Contains(line, `"level":"INFO"`) {
					t.Error(line)
				}
			}
		}
	})
}

// Idle measures what agents cost while nobody uses them: how often their threads wake, and their CPU time.
//
// It starts two clusters over UDP on the loopback interface, one of plain agents and one with everything on, and reads the
// counters of their threads in /proc. So it needs Linux. "make measure NAME=idle" runs it. Use an idle machine: Go's monitor
// thread keeps waking while another thread of its process waits for a core.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
)

var (
	program  = flag.String("agent", "", "absolute `path` of the hearsay program (default: build it)")
	calmTime = flag.Duration("calm", 20*time.Second, "time in which the work of the start ends")
	idleTime = flag.Duration("for", 30*time.Second, "length of the measurement")
)

func main() {
	flag.Parse()
	err := run()
	if err != nil {
		fmt.Fprintln(os.Stderr, "idle:", err)
		os.Exit(1)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("", "idle")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if *program == "" {
		*program = filepath.Join(dir, "hearsay")
		if err := process.Build(".", *program, "github.com/hearsay-gossip/hearsay/cmd/hearsay"); err != nil {
			return err
		}
	}
	clusters := []*cluster{
		{name: "plain", dir: dir, check: []string{"wait", "-members", "3"}},
		{name: "everything", dir: dir, settings: everything, check: []string{"lock", "-try", "check", "--", "true"}},
	}
	for _, c := range clusters {
		defer c.kill()
		if err := c.start(ctx); err != nil {
			return err
		}
	}
	return measure(ctx, clusters)
}

// measure prints what the average agent of each cluster uses in a second.
func measure(ctx context.Context, clusters []*cluster) error {
	before, err := usageAfter(ctx, *calmTime, clusters)
	if err != nil {
		return err
	}
	after, err := usageAfter(ctx, *idleTime, clusters)
	if err != nil {
		return err
	}
	agentSeconds := clusterSize * idleTime.Seconds()
	fmt.Println("| Agent | Wake-ups/s | CPU, ms/s |\n|---|---|---|")
	for i, c := range clusters {
		if err := c.verify(ctx); err != nil {
			return err
		}
		wakeUps := float64(after[i].wakeUps - before[i].wakeUps)
		milliseconds := (after[i].cpu - before[i].cpu).Seconds() * 1000
		fmt.Printf("| %s | %.0f | %.1f |\n", c.name, wakeUps/agentSeconds, milliseconds/agentSeconds)
	}
	return nil
}

// usageAfter waits, and returns what each cluster has used since its start.
func usageAfter(ctx context.Context, wait time.Duration, clusters []*cluster) ([]usage, error) {
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(wait):
	}
	usages := make([]usage, len(clusters))
	for i, c := range clusters {
		for _, agent := range c.agents {
			if agent.HasEnded() {
				return nil, fmt.Errorf("an agent has ended:\n%s", agent.Log())
			}
			if err := usages[i].addProcess(agent.PID()); err != nil {
				return nil, err
			}
		}
	}
	return usages, nil
}

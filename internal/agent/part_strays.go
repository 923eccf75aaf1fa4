package agent

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/agent/proc"
)

const (
	strayInterval = 5 * time.Second
	// leakSize is the number of strays with one name that count as a leak. A few are intended, such as an upgrade.
	leakSize = 5
)

// straysPart is the part of the agent that reports the processes that have escaped from its programs.
type straysPart struct{}

func (straysPart) Prepare(*daemon.Config) error { return nil }

func (straysPart) Start(ctx context.Context, r *daemon.Running) error {
	go func() {
		var reported []string
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(strayInterval):
			}
			if names := leakedNames(proc.Strays()); !slices.Equal(names, reported) {
				r.Node.Report("programs", leakReport(names))
				reported = names
			}
		}
	}()
	return nil
}

func leakedNames(strays []proc.Process) []string {
	counts := map[string]int{}
	for _, p := range strays {
		counts[p.Name]++
	}
	maps.DeleteFunc(counts, func(_ string, count int) bool { return count < leakSize })
	return slices.Sorted(maps.Keys(counts))
}

func leakReport(names []string) (report hearsay.Report) {
	for _, name := range names {
		report.Findings = append(report.Findings, hearsay.Finding{
			Kind:    "leaked_processes",
			Problem: fmt.Sprintf("programs have left %d or more processes named %q in sessions of their own, where the agent does not stop them", leakSize, name),
			Remedy:  fmt.Sprintf(`end them, and start them without setsid, or through a service manager; "ps -f --ppid %d" lists the agent's children`, os.Getpid()),
		})
	}
	return report
}

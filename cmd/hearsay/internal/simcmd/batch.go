package simcmd

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim/scenario"
)

var errRunsFailed = errors.New("failed runs")

// runSeeds runs the scenario with each seed, and prints the results in the order of
// the seeds. It stops after the first failure, unless -keep-going is set.
func (f *simFlags) runSeeds(ctx context.Context, stdout, stderr io.Writer) error {
	bar := newProgressBar(stderr, f.progress, int(f.seedCount))
	defer bar.clear()
	seeds := func(yield func(uint64) bool) {
		for i := range f.seedCount {
			if ctx.Err() != nil || !yield(f.firstSeed+i) {
				return
			}
		}
	}
	failed := 0
	for result, err := range scenario.InOrder(seeds, f.parallel, func(seed uint64) (scenario.Result, error) { return f.runSeed(seed, bar) }) {
		if err != nil {
			return err
		}
		bar.clear()
		if err := f.print(stdout, result); err != nil {
			return err
		}
		if !result.OK {
			failed++
			if !f.keepGoing {
				break
			}
		}
	}
	if failed > 0 {
		return fmt.Errorf("%w: %d", errRunsFailed, failed)
	}
	return context.Cause(ctx)
}

// runSeed runs one seed. It repeats a failed run to write its event log.
func (f *simFlags) runSeed(seed uint64, bar *progressBar) (scenario.Result, error) {
	r := f.request(seed)
	r.Progress = bar.progress(seed)
	result, err := runLogged(r, f.log)
	if err != nil || result.OK || result.Failure == "" || f.log != "" {
		return result, err
	}
	r.Progress = nil
	name := strings.Map(func(c rune) rune {
		if strings.ContainsRune(":=,/\\ ", c) {
			return '-'
		}
		return c
	}, fmt.Sprintf("hearsay-sim-%s-%d.log", r.Scenario, seed))
	name = filepath.Join(os.TempDir(), name)
	if again, err := runLogged(r, name); err == nil && again.LogHash == result.LogHash {
		result.Failure += "\nevent log: " + name
	}
	return result, nil
}

// runLogged runs a request, and writes the event log to a file unless name is empty.
func runLogged(r scenario.Request, name string) (scenario.Result, error) {
	if name == "" {
		return scenario.Run(r)
	}
	file, err := os.Create(name)
	if err != nil {
		return scenario.Result{}, fmt.Errorf("-log: %w", err)
	}
	w := bufio.NewWriter(file)
	r.Log = w
	result, err := scenario.Run(r)
	return result, errors.Join(err, w.Flush(), file.Close())
}

func (f *simFlags) print(stdout io.Writer, r scenario.Result) error {
	if f.json {
		return json.NewEncoder(stdout).Encode(r)
	}
	_, err := fmt.Fprintln(stdout, formatResult(r))
	return err
}

// formatResult returns a line for a result, and more lines for a failure.
func formatResult(r scenario.Result) string {
	verdict := "ok"
	if !r.OK {
		verdict = "FAILED"
	}
	parts := []string{
		fmt.Sprintf("%-6s %s seed %d: %d nodes, %v", verdict, r.Scenario, r.Seed, r.Nodes, seconds(r.VirtualSeconds)),
	}
	if r.Crashes > 0 {
		parts = append(parts, fmt.Sprintf("%d crashes, median detection %v, median dissemination %v",
			r.Crashes, seconds(scenario.Quantile(r.Detection, 0.5)), seconds(scenario.Quantile(r.Dissemination, 0.5))))
	}
	if d := r.FalseDeaths; d.Healthy+d.Impaired > 0 {
		parts = append(parts, fmt.Sprintf("%d false deaths of healthy members (%d shown by healthy nodes) and %d of impaired ones", d.Healthy, d.ByHealthy, d.Impaired))
	}
	if z := r.Zones; z != nil {
		parts = append(parts, fmt.Sprintf("an idle node sends %.2f packets per second, and %.0f B to other zones", z.QuietPackets, z.QuietBytesAcross))
		if len(r.Updates) > 0 {
			parts = append(parts, fmt.Sprintf("a write sends %.0f B between zones, and reaches all in %v (slowest %v)",
				z.WriteBytesAcross, seconds(z.WriteMedian), seconds(z.WriteSlowest)))
		}
	}
	parts = append(parts, fmt.Sprintf("%.2f packets and %.0f B per node and second", r.Traffic.Packets, r.Traffic.Bytes))
	text := strings.Join(parts, "; ")
	if r.Failure != "" {
		text += "\n  " + strings.ReplaceAll(r.Failure, "\n", "\n  ")
	} else if !r.OK {
		text += "\n  this scenario must fail, but it succeeded"
	}
	return text
}

func seconds(s float64) time.Duration {
	return time.Duration(s * float64(time.Second)).Round(time.Millisecond)
}

package simcmd

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/report"
)

// writeReport performs the runs whose results are missing, writes the report,
// and prints the outcome of the pass criteria.
func (f *simFlags) writeReport(ctx context.Context, stdout, stderr io.Writer) error {
	o, err := f.reportOptions()
	if err != nil {
		return err
	}
	bar := newProgressBar(stderr, f.progress, 1)
	if show := bar.progress(0); show != nil {
		o.Progress = func(done, all int) { show(float64(done) / float64(all)) }
	}
	r, err := report.Open(f.rows, o)
	if err != nil {
		return err
	}
	if !f.stored {
		err := r.Run(ctx)
		bar.clear()
		if err != nil {
			return err
		}
	}
	if f.report == "" {
		return nil
	}
	file, err := os.Create(f.report)
	if err != nil {
		return fmt.Errorf("-report: %w", err)
	}
	if err := errors.Join(r.Write(file), file.Close()); err != nil {
		return err
	}
	if err := r.WriteCriteria(stdout); err != nil {
		return err
	}
	_, err = fmt.Fprintf(stdout, "wrote %s\n", f.report)
	return err
}

func (f *simFlags) reportOptions() (report.Options, error) {
	o := report.Options{Detectors: report.Detectors, IsShort: f.only == "" && f.detector == "" && f.nodes == 0, MaxNodes: sim.MaxNodes, Parallel: f.parallel}
	if f.detector != "" {
		o.Detectors = strings.Split(f.detector, ",")
	}
	for _, d := range o.Detectors {
		if !slices.Contains(detectors, d) {
			return o, cli.Usagef("-detector %q: choose from %s", d, strings.Join(detectors, ", "))
		}
	}
	if f.nodes > 0 {
		o.MaxNodes = f.nodes
	}
	if strings.Contains(f.seeds, "-") {
		o.Seeds = int(f.seedCount)
	}
	var titles []string
	for _, s := range report.Sections() {
		titles = append(titles, s.Title)
		isSelected := func(text string) bool { return strings.Contains(strings.ToLower(s.Title), text) }
		if slices.ContainsFunc(strings.Split(strings.ToLower(f.only), ","), isSelected) {
			o.Sections = append(o.Sections, s)
		}
	}
	if len(o.Sections) == 0 {
		return o, cli.Usagef("-only %q: no title contains it. The titles are: %s", f.only, strings.Join(titles, "; "))
	}
	return o, nil
}

// printFrozen prints the results of a detector that the simulator cannot run.
func (f *simFlags) printFrozen(stdout, stderr io.Writer) error {
	results := report.FrozenResults(f.detector, f.scenario, f.nodes)
	fmt.Fprintf(stderr, "The results of %s are frozen: nothing runs, and -seeds, -log and parameters have no effect.\n", f.detector)
	if len(results) == 0 {
		fmt.Fprintf(stderr, "It has none for this scenario. To see all: hearsay sim -detector %s -report %[1]s.md\n", f.detector)
	}
	out := bufio.NewWriter(stdout)
	for _, r := range results {
		if f.json {
			if err := json.NewEncoder(out).Encode(r); err != nil {
				return err
			}
			continue
		}
		fmt.Fprintf(out, "%s, %d nodes, %s\n", r.Scenario, r.Nodes, r.Detector)
		for _, name := range slices.Sorted(maps.Keys(r.Values)) {
			fmt.Fprintf(out, "  %s: %s\n", name, r.Values[name])
		}
	}
	return out.Flush()
}

package report

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/sim/scenario"
	"github.com/hearsay-gossip/hearsay/internal/system/rusage"
)

// Options select the runs of a report.
type Options struct {
	Sections  []Section
	Detectors []string
	// Seeds is the number of seeds for each cell of a table. 0 means the usual number of its line.
	Seeds int
	// IsShort omits the sections that are not for users from the page. They still run, and are checked.
	IsShort bool
	// MaxNodes leaves out lines with larger clusters. 10,000 nodes need 14 GB.
	MaxNodes int
	// Parallel is the number of concurrent runs. CPU time and memory are measured
	// only if it is 1.
	Parallel int
	// Progress, if set, is called after each run.
	Progress func(done, all int)
}

// Report has the rows of all runs so far. It is not safe for concurrent use.
type Report struct {
	options Options
	// file keeps the rows as lines of JSON. If it is empty, they are not kept.
	file string
	rows map[Run]Row
}

// Open returns a report with the rows from a directory, which it creates if necessary.
// If dir is empty, the report keeps no rows.
func Open(dir string, o Options) (*Report, error) {
	r := &Report{options: o, rows: make(map[Run]Row)}
	if dir == "" {
		return r, nil
	}
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return nil, fmt.Errorf("report: %w", err)
	}
	r.file = filepath.Join(dir, "rows.jsonl")
	text, err := os.ReadFile(r.file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("report: %w", err)
	}
	for line := range bytes.Lines(text) {
		var row Row
		// An interrupted report may leave an incomplete line. Its run is repeated.
		if json.Unmarshal(line, &row) == nil {
			r.rows[row.Run] = row
		}
	}
	return r, nil
}

func (r *Report) add(row Row) error {
	if len(row.Result.Joins) > 0 { // of these thousands of numbers, only the greatest is used
		row.Result.Joins = []float64{slices.Max(row.Result.Joins)}
	}
	r.rows[row.Run] = row
	if r.file == "" {
		return nil
	}
	line, err := json.Marshal(row)
	if err != nil {
		return err
	}
	file, err := os.OpenFile(r.file, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
	if err != nil {
		return err
	}
	_, err = file.Write(append(line, '\n'))
	return errors.Join(err, file.Close())
}

// of returns the rows of a cell, in the order of their seeds.
func (r *Report) of(c cell) []Row {
	var rows []Row
	for seed := range r.options.seeds(c) {
		if row, ok := r.rows[c.run(seed+1)]; ok {
			rows = append(rows, row)
		}
	}
	return rows
}

// discardStale discards the rows of a section if another version of the code made
// them. It repeats the fastest run and compares the event logs.
func (r *Report) discardStale(s Section) error {
	var rows []Row
	for _, c := range r.options.cells(s) {
		rows = append(rows, r.of(c)...)
	}
	if len(rows) == 0 {
		return nil
	}
	fastest := slices.MinFunc(rows, func(a, b Row) int { return cmp.Compare(a.Result.LogLines, b.Result.LogLines) })
	again, err := scenario.Run(fastest.request())
	if err == nil && again.LogHash != fastest.Result.LogHash {
		for _, row := range rows {
			delete(r.rows, row.Run)
		}
	}
	return err
}

// missing returns the runs without a row. The first seeds of all cells come first, so
// that an interrupted report has some rows for each cell.
func (r *Report) missing() []Run {
	var runs []Run
	queued := make(map[Run]bool)
	for _, s := range r.options.sections() {
		for _, c := range r.options.cells(s) {
			for seed := range r.options.seeds(c) {
				run := c.run(seed + 1)
				if _, done := r.rows[run]; !done && !queued[run] {
					queued[run] = true
					runs = append(runs, run)
				}
			}
		}
	}
	slices.SortStableFunc(runs, func(a, b Run) int { return cmp.Compare(a.Seed, b.Seed) })
	return runs
}

// Run performs the runs whose rows are missing. It returns an error if a scenario is
// invalid, if the file cannot be written, or if ctx ends. Completed rows remain in the
// file.
func (r *Report) Run(ctx context.Context) error {
	for _, s := range r.options.sections() {
		if err := r.discardStale(s); err != nil {
			return err
		}
	}
	missing, done := r.missing(), 0
	parallel := max(r.options.Parallel, 1)
	for row, err := range scenario.InOrder(slices.Values(missing), parallel, func(run Run) (Row, error) { return measure(run, parallel == 1) }) {
		if err == nil {
			err = r.add(row)
		}
		if err := errors.Join(err, ctx.Err()); err != nil {
			return fmt.Errorf("report: %s: %w", row.Scenario, err)
		}
		done++
		if r.options.Progress != nil {
			r.options.Progress(done, len(missing))
		}
	}
	return nil
}

// measure performs a run. It measures CPU time and memory only if no other run takes
// place.
func measure(run Run, alone bool) (Row, error) {
	if run.Nodes >= LargeNodes {
		defer debug.SetGCPercent(debug.SetGCPercent(LargeGCPercent))
	}
	before := rusage.CPU()
	result, err := scenario.Run(run.request())
	row := Row{Run: run, Result: result}
	if cpu, memory := rusage.Self(); alone {
		row.CPU, row.Memory = (cpu - before).Seconds(), memory
	}
	return row, err
}

const (
	// LargeNodes is the number of nodes from which a cluster counts as large. A large
	// cluster needs most of the memory.
	LargeNodes = 3000
	// LargeGCPercent is the garbage collection target for such a cluster. Little of
	// its memory becomes garbage.
	LargeGCPercent = 15
)

package report

import (
	_ "embed"
	"slices"
	"strings"
	"sync"
)

// FrozenDetectors are failure detectors of other protocols. The simulator cannot run them, and has their
// results.
var FrozenDetectors = []string{"lifeguard", "swim"}

// IsFrozen reports whether a detector is one of FrozenDetectors.
func IsFrozen(detector string) bool { return slices.Contains(FrozenDetectors, detector) }

// frozenText has the fields of a frozenKey in each line, and then its cells.
//
//go:embed frozen.tsv
var frozenText string

// frozenKey names a line of a table by its label, or a bar by its text.
type frozenKey struct{ detector, section, name string }

var frozen = sync.OnceValue(func() map[frozenKey][]string {
	cells := make(map[frozenKey][]string)
	for line := range strings.Lines(frozenText) {
		fields := strings.Split(strings.TrimSpace(line), "\t")
		cells[frozenKey{fields[0], fields[1], fields[2]}] = fields[3:]
	}
	return cells
})

// cell returns a cell, or missing if the detector has no result.
func (k frozenKey) cell(i int, missing string) string {
	if cells := frozen()[k]; i < len(cells) {
		return cells[i]
	}
	return missing
}

// FrozenResult is the result of all runs of a frozen detector in one scenario.
type FrozenResult struct {
	Scenario string `json:"scenario"`
	Nodes    int    `json:"nodes"`
	Detector string `json:"detector"`
	// Values has the cells of the report, by the name of their column.
	Values map[string]string `json:"frozen"`
}

// FrozenResults returns the results of a frozen detector in a scenario, with any parameters. If some
// are of a cluster of the given size, it returns only these.
func FrozenResults(detector, scenario string, nodes int) []FrozenResult {
	name, _, _ := strings.Cut(scenario, ":")
	var results []FrozenResult
	for _, s := range Sections() {
		for _, c := range (Options{Detectors: []string{detector}}).cells(s) {
			run, cells := c.run(0), frozen()[frozenKey{detector, s.Title, c.line.Label}]
			if cells == nil || !strings.HasPrefix(run.Scenario+":", name+":") {
				continue
			}
			cells = cells[max(slices.Index(s.Variants, c.variant), 0):]
			values := make(map[string]string)
			for i, metric := range s.Metrics {
				values[metric.Name] = cells[i]
			}
			results = append(results, FrozenResult{run.Scenario, run.Nodes, detector, values})
		}
	}
	if slices.ContainsFunc(results, func(r FrozenResult) bool { return r.Nodes == nodes }) {
		return slices.DeleteFunc(results, func(r FrozenResult) bool { return r.Nodes != nodes })
	}
	return results
}

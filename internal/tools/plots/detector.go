package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// detectorData is one run of internal/tools/compare/faults.
type detectorData struct {
	Command, Date, Environment string
	Detection, Robustness      []experimentRow
	Curve                      []curvePoint
}

// experimentRow is one measure of one experiment.
type experimentRow struct {
	Title, Measure      string
	Members             int
	Hearsay, Memberlist summary
}

// curvePoint is one setting of one library.
type curvePoint struct {
	Library, Setting                     string
	Detection, PauseDeaths, OutageDeaths summary
}

// summary is a measure over several runs.
type summary struct {
	Mean, Min, Max float64
	Runs           int
	Late           int // the number of runs that timed out
}

func readDetectorData(repository fs.FS) (d detectorData, err error) {
	text, err := fs.ReadFile(repository, detectorDataPath)
	if err != nil {
		return d, err
	}
	if err := json.Unmarshal(text, &d); err != nil {
		return d, err
	}
	if len(d.Detection) == 0 || len(d.Robustness) == 0 {
		return d, errors.New("a table has no rows")
	}
	for _, s := range curveSeries {
		if len(d.curveOf(s.variant)) == 0 {
			return d, fmt.Errorf("the curve has no points for %s", s.variant)
		}
	}
	return d, nil
}

func (d detectorData) curveOf(library string) []curvePoint {
	return slices.DeleteFunc(slices.Clone(d.Curve), func(p curvePoint) bool { return p.Library != library })
}

// isTypical reports whether a row is published whichever library wins it.
func (r experimentRow) isTypical() bool {
	if r.Title == "Silent crash" {
		return r.Members == 16 || r.Members == headlineNodes
	}
	return r.Title == "All packets lost for 10 s"
}

// publishedRows returns the typical experiments, and every measure in which hearsay has a higher mean than memberlist.
func (d detectorData) publishedRows() []experimentRow {
	var typical, lost []experimentRow
	for _, r := range slices.Concat(d.Detection, d.Robustness) {
		switch {
		case r.isTypical():
			typical = append(typical, r)
		case r.Hearsay.Mean > r.Memberlist.Mean:
			lost = append(lost, r)
		}
	}
	return append(typical, lost...)
}

func (d detectorData) provenance() string {
	return fmt.Sprintf("Measured on %s with %s:\n\n```sh\n%s\nmake plots\n```\n", d.Date, d.Environment, d.Command)
}

// String formats the mean, the range, and any timeouts.
func (s summary) String() string {
	text := plainNumber(s.Mean)
	if low, high := plainNumber(s.Min), plainNumber(s.Max); low != high {
		text += fmt.Sprintf(" (%s–%s)", low, high)
	}
	if s.Late > 0 {
		text += fmt.Sprintf("; %d timed out", s.Late)
	}
	return text
}

// plainNumber formats a value without a unit. Counts get no decimal places.
func plainNumber(value float64) string {
	if whole := int(value); float64(whole) == value {
		return strconv.Itoa(whole)
	}
	return metric{scale: 1}.number(value)
}

// experimentTable names each experiment in the first of its rows.
func experimentTable(rows []experimentRow) string {
	table := benchreport.HeaderWithText([]int{0, 3}, "Scenario", "Members", "Runs", "Measure", "hearsay", "memberlist")
	for i, r := range rows {
		experiment := []any{r.Title, r.Members, r.Hearsay.Runs}
		if i > 0 && rows[i-1].Title == r.Title && rows[i-1].Members == r.Members {
			experiment = []any{"", "", ""}
		}
		table += benchreport.Row(append(experiment, r.Measure, r.Hearsay, r.Memberlist)...)
	}
	return table
}

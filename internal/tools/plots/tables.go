package main

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// metric says how to show a measured quantity.
type metric struct {
	key, label, unit string
	scale            float64 // converts a sample to the unit
	isTraffic        bool
}

const headlineNodes = 128

var (
	detection = metric{"crash first", "Killed node is declared dead", "s", 1, false}
	update    = metric{"update 100", "Update reaches all nodes", "ms", 1e3, false}
	join      = metric{"join", "All nodes join at once", "s", 1, false}
	idleCPU   = metric{"quiet CPU", "Idle CPU per node", "ms/s", 1e3, false}
	heap      = metric{"quiet heap", "Heap per node", "KB", 1e-3, false}

	headline = []metric{detection, update, join, idleCPU, heap}
	details  = []metric{
		detection,
		update,
		join,
		{"leave gone", "Leaver is removed from all lists", "ms", 1e3, false},
		{"quiet packet bytes", "Idle traffic per node", "B/s", 1, true},
		idleCPU,
		{"quiet goroutines", "Goroutines per node", "", 1, false},
		heap,
	}
)

// number formats a value in the metric's unit, with two significant digits below 100.
func (m metric) number(value float64) string { return benchreport.Number(value * m.scale) }

func (m metric) median(s sample) string { return m.cell(s, false) }

func (m metric) medianAndRange(s sample) string { return m.cell(s, true) }

// cell formats the median, optionally the range, and any timeouts.
func (m metric) cell(s sample, withRange bool) string {
	if s.count() == 0 {
		return "–"
	}
	timeouts := fmt.Sprintf("%d of %d timed out", s.Late, s.count())
	low, median, _ := s.spread()
	if math.IsInf(median, 1) {
		return timeouts
	}
	text := strings.TrimSpace(m.number(median) + " " + m.unit)
	if withRange && len(s.Values) > 1 {
		text += fmt.Sprintf(" (%s–%s)", m.number(low), m.number(slices.Max(s.Values)))
	}
	if s.Late > 0 {
		text += "; " + timeouts
	}
	return text
}

// row returns a table row with some leading cells, and one more for each series.
func row(cell func(series) string, cells ...string) string {
	for _, s := range allSeries {
		cells = append(cells, cell(s))
	}
	return benchreport.Row(cells...)
}

func header(titles ...string) string {
	for _, s := range allSeries {
		titles = append(titles, s.label)
	}
	return benchreport.Header(titles...)
}

// metricTable shows several metrics at one cluster size.
func metricTable(d data, nodes int, metrics []metric, cell func(metric, sample) string) string {
	table := header(fmt.Sprintf("Median, %d nodes, encrypted", nodes))
	for _, m := range metrics {
		table += row(func(s series) string {
			if m.isTraffic && s.undercounts {
				return "–"
			}
			return cell(m, d.sample(s, nodes, m))
		}, m.label)
	}
	return table
}

// detailTables returns a table for each size at which the idle cluster was measured.
func detailTables(d data) string {
	var tables []string
	for _, nodes := range d.sizes() {
		if d.require(nodes, heap) == nil {
			tables = append(tables, metricTable(d, nodes, details, metric.medianAndRange))
		}
	}
	return strings.Join(tables, "\n")
}

func provenance(d data) string {
	return fmt.Sprintf("Measured on %s with %s (%s):\n\n```sh\n(cd internal/tools/compare && %s)\nmake plots\n```\n",
		d.Date, d.Environment, d.Processor, d.Command)
}

//go:build linux

package main

import (
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/serftrial"
	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// metric is a row of the table. Its values are seconds, bytes or counts.
type metric struct {
	title string
	// A cell has the median in this unit and with so many decimals.
	unit     float64
	decimals int
	// limit is the time after which a value counts as +Inf.
	limit time.Duration
}

var (
	calmCrashSeen  = &metric{"all see a kill in a calm cluster, s", 1, 1, crashLimit}
	crashSeen      = &metric{"all see a kill just after a member has joined, s", 1, 1, crashLimit}
	tagSeen        = &metric{"all see new tags, s", 1, 3, newsLimit}
	moveSeen       = &metric{"all see a restart at a new address, s", 1, 2, newsLimit}
	leaveSeen      = &metric{"all see a graceful leave, s", 1, 2, newsLimit}
	returnSeen     = &metric{"all see a return at the old address, s", 1, 2, newsLimit}
	joinTime       = &metric{"`Join` returns, ms", 1e-3, 0, serftrial.Hung}
	starvedHealthy = &metric{"4 are starved: healthy members reported as failed", 1, 0, 0}
	starvedStalled = &metric{"4 are starved: starved members reported as failed", 1, 0, 0}
	pausedHealthy  = &metric{"4 pause for 6 s: healthy members reported as failed", 1, 0, 0}
	pausedStalled  = &metric{"4 pause for 6 s: paused members reported as failed", 1, 0, 0}
	heapSize       = &metric{"heap of a process after a collection, MiB", 1 << 20, 2, 0}
	residentSize   = &metric{"resident memory of a process, MiB", 1 << 20, 1, 0}
	idleCPU        = &metric{"CPU of an idle process, ms/s", 1e-3, 2, 0}
	idleBytes      = &metric{"traffic of an idle process, B/s", 1, 0, 0}
	idlePackets    = &metric{"traffic of an idle process, packets/s", 1, 1, 0}
	binarySize     = &metric{"program without symbols, MiB", 1 << 20, 1, 0}

	rows = []*metric{
		calmCrashSeen, crashSeen, tagSeen, moveSeen, leaveSeen, returnSeen, joinTime,
		starvedHealthy, starvedStalled, pausedHealthy, pausedStalled,
		heapSize, residentSize, idleCPU, idleBytes, idlePackets, binarySize,
	}
)

// barSize is the size of the clusters to which the bars apply.
const barSize = 128

// bars are the seconds within which the bridge should be. That of a crash applies to the median, and
// the others to each value.
var bars = []struct {
	*metric
	seconds float64
	name    string
	of      func([]float64) float64
}{
	{calmCrashSeen, 5, "median", benchreport.Median[float64]},
	{crashSeen, 5, "median", benchreport.Median[float64]},
	{tagSeen, 0.2, "worst", slices.Max[[]float64]},
	{moveSeen, 2, "worst", slices.Max[[]float64]},
}

var titles = map[serftrial.Mode]string{serftrial.Plain: "memberlist", serftrial.Both: "`both`", serftrial.Alone: "`alone`"}

// column has the values of one cluster.
type column struct {
	mode   serftrial.Mode
	size   int
	values map[*metric][]float64
}

func (c *column) String() string { return fmt.Sprintf("%s, %d", titles[c.mode], c.size) }

func (c *column) add(m *metric, value float64) { c.values[m] = append(c.values[m], value) }

func (m *metric) format(value float64) string {
	if math.IsInf(value, 1) {
		return fmt.Sprintf("over %g", m.limit.Seconds()/m.unit)
	}
	return fmt.Sprintf("%.*f", m.decimals, value/m.unit)
}

func (m *metric) cell(values []float64) string {
	if len(values) == 0 {
		return "not measured"
	}
	return benchreport.SpreadWith(m.format, values)
}

func printTable(to io.Writer, columns []*column) {
	titles := []string{"serf: median (range)"}
	for _, c := range columns {
		titles = append(titles, fmt.Sprint(c))
	}
	fmt.Fprint(to, benchreport.Header(titles...))
	for _, m := range rows {
		if *isShort && !slices.ContainsFunc(columns, func(c *column) bool { return len(c.values[m]) > 0 }) {
			continue
		}
		cells := []string{m.title}
		for _, c := range columns {
			cells = append(cells, m.cell(c.values[m]))
		}
		fmt.Fprint(to, benchreport.Row(cells...))
	}
}

func printBars(to io.Writer, columns []*column) {
	for _, c := range columns {
		if c.size != barSize || c.mode == serftrial.Plain {
			continue
		}
		fmt.Fprintln(to)
		for _, bar := range bars {
			verdict := "not measured"
			if values := c.values[bar.metric]; len(values) > 0 {
				value := bar.of(values)
				verdict = "met with "
				if value > bar.seconds {
					verdict = "MISSED with "
				}
				verdict += bar.format(value)
			}
			fmt.Fprintf(to, "- %v: %s: the bar of %g for the %s is %s\n", c, bar.title, bar.seconds, bar.name, verdict)
		}
	}
}

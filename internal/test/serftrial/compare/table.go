//go:build linux

package main

import (
	"fmt"
	"io"
	"math"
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
	calmCrashSeen = &metric{"all see a kill in a calm cluster, s", 1, 1, crashLimit}
	joinTime      = &metric{"`Join` returns, ms", 1e-3, 0, serftrial.Hung}
	heapSize      = &metric{"heap of a process after a collection, MiB", 1 << 20, 2, 0}
	residentSize  = &metric{"resident memory of a process, MiB", 1 << 20, 1, 0}
	idleCPU       = &metric{"CPU of an idle process, ms/s", 1e-3, 2, 0}
	idleBytes     = &metric{"traffic of an idle process, B/s", 1, 0, 0}
	idlePackets   = &metric{"traffic of an idle process, packets/s", 1, 1, 0}
	binarySize    = &metric{"program without symbols, MiB", 1 << 20, 1, 0}

	rows = []*metric{calmCrashSeen, joinTime, heapSize, residentSize, idleCPU, idleBytes, idlePackets, binarySize}
)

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
		cells := []string{m.title}
		for _, c := range columns {
			cells = append(cells, m.cell(c.values[m]))
		}
		fmt.Fprint(to, benchreport.Row(cells...))
	}
}

package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// variant is a library with or without encryption.
type variant struct {
	library string
	sealed  bool
}

func (c variant) String() string {
	if c.sealed {
		return c.library + ", encrypted"
	}
	return c.library
}

// hasCertificates reports whether a variant always uses TLS. Such a one has no counterpart in another library.
func (c variant) hasCertificates() bool {
	return c.library == nameQUIC || c.library == nameTCP
}

// variants is the order of the columns, and of the runs in each round.
var variants = []variant{
	{nameMemberlist, false}, {nameHearsay, false}, {nameMemberlist, true}, {nameHearsay, true}, {nameQUIC, false}, {nameTCP, false},
}

// row is one line of the table.
type row struct {
	metric metric
	label  string
	// unit is the factor between the unit of the row and the unit of the metric.
	unit float64
}

const milli, micro = 1e-3, 1e-6

var rows = []row{
	{joinTime, "all nodes join through one seed: all see all members after, s", 1},
	{joinPackets, "UDP payload until then, KB", 1e3},
	{settledPackets, "UDP payload until the cluster is idle, KB", 1e3},
	{settledStreams, "TCP payload until the cluster is idle, KB", 1e3},
	{settledCPU, "CPU until the cluster is idle, ms", milli},
	{updateHalf, "an update of 100 bytes reaches half of the members, ms", milli},
	{updateMost, "99 % of the members, ms", milli},
	{updateAll, "all members, ms", milli},
	{writeAll, "an update of 1,000 bytes reaches all members, ms", milli},
	{writePayload, "UDP payload for each member, B", 1},
	{leaveKnown, "a node leaves: all members know after, ms", milli},
	{leaveGone, "removed from all member lists after, ms", milli},
	{leavePackets, "datagrams", 1},
	{crashFirst, "a node crashes: first declared dead after, s", 1},
	{crashRest, "then shown as dead by all after, ms (resolution 2 ms)", milli},
	{quietPackets, "idle cluster, per node: datagrams per s", 1},
	{quietBytes, "UDP payload per s, B", 1},
	{quietStreams, "TCP payload per s, B", 1},
	{quietCPU, "CPU per s, ms", milli},
	{quietAllocs, "allocations per s", 1},
	{quietAllocated, "allocated per s, KB", 1e3},
	{quietGoroutines, "goroutines", 1},
	{quietHeap, "heap, KB", 1e3},
	{starved, "runnable time spent waiting for a core, %", 1e-2},
}

// table returns the medians of all metrics that were measured. The columns × contain the value of
// the other library divided by hearsay's.
func table(variants []variant, rows []row, results map[variant]samples) string {
	var b strings.Builder
	titles := []string{""}
	for _, v := range variants {
		titles = append(titles, fmt.Sprint(v))
		if v.library == nameHearsay {
			titles = append(titles, "×")
		}
	}
	b.WriteString(benchreport.Header(titles...))
	for _, r := range rows {
		if !r.isMeasured(variants, results) {
			continue
		}
		cells := []string{r.label}
		for i, v := range variants {
			got := results[v][r.metric]
			cells = append(cells, r.cell(got))
			if v.library == nameHearsay {
				cells = append(cells, ratio(results[variants[i-1]][r.metric].median(), got.median()))
			}
		}
		b.WriteString(benchreport.Row(cells...))
	}
	return b.String()
}

func (r row) isMeasured(variants []variant, results map[variant]samples) bool {
	return slices.ContainsFunc(variants, func(v variant) bool { return !results[v][r.metric].isEmpty() })
}

// cell returns the median and the number of late events.
func (r row) cell(s sample) string {
	text := "–"
	if middle := s.median(); !math.IsNaN(middle) {
		text = digits(middle / r.unit)
	}
	if s.Late > 0 {
		text += fmt.Sprintf(" (%d of %d not in time)", s.Late, s.Late+len(s.Values))
	}
	return text
}

// ratio returns the value of another library divided by hearsay's, if both exist.
func ratio(other, hearsay float64) string {
	if math.IsNaN(other) || !(hearsay > 0) {
		return "–"
	}
	return digits(other / hearsay)
}

// digits formats x with two significant digits, or as an integer from 100.
func digits(x float64) string {
	if x == 0 || math.Abs(x) >= 100 {
		return strconv.FormatFloat(math.Round(x), 'f', -1, 64)
	}
	places := max(0, 1-int(math.Floor(math.Log10(math.Abs(x)))))
	return strconv.FormatFloat(x, 'f', places, 64)
}

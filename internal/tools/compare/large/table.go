//go:build linux

package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// row is one line of the table.
type row struct {
	phase, label string
	cell         func(outcome) string
}

func rows(p *plan) []row {
	seconds := func(d time.Duration) string {
		if d == 0 {
			return "over " + digits(p.joinLimit.Seconds())
		}
		return digits(d.Seconds())
	}
	heap := func(o outcome) string { return digits(float64(o.Heap) / 1e6) }
	cpu := func(o outcome) float64 { return o.CPU.Seconds() * 1e3 / o.Took.Seconds() }
	join := func(phase, title string) []row {
		return []row{
			{phase, title + ": has all members with their state after, s", func(o outcome) string { return seconds(o.Complete) }},
			{phase, "counts as joined after, s", func(o outcome) string { return seconds(o.Joined) }},
			{phase, "with only a part of them", func(o outcome) string { return partOf(o, p.size) }},
			{phase, "CPU, s", func(o outcome) string { return digits(o.CPU.Seconds()) }},
			{phase, "sent and received, MB", func(o outcome) string { return digits(float64(o.sentBytes+o.receivedBytes) / 1e6) }},
			{phase, "heap, MB", heap},
		}
	}
	steady := func(phase, title string) []row {
		return []row{
			{phase, title + ": CPU, ms/s", func(o outcome) string { return digits(cpu(o)) }},
			{phase, "sent, KB/s", func(o outcome) string { return digits(float64(o.sentBytes) / 1e3 / o.Took.Seconds()) }},
			{phase, "datagrams/s", func(o outcome) string { return digits(float64(o.datagrams) / o.Took.Seconds()) }},
			{phase, "allocated, KB/s", func(o outcome) string { return digits(float64(o.Allocated) / 1e3 / o.Took.Seconds()) }},
			{phase, "heap, MB", heap},
			{phase, "live members at the end", func(o outcome) string { return strconv.Itoa(o.Live) }},
		}
	}
	return slices.Concat(
		join("join", "join on loopback"), join("far", fmt.Sprintf("join with a round trip of %v", p.roundTrip)),
		steady("quiet", "quiet"), steady("restarts", "1 % restarts a minute"))
}

// partOf says whether the node counted as joined with only a part of the members, or of their state.
func partOf(o outcome, size int) string {
	switch {
	case o.Joined == 0:
		return "–"
	case o.LiveWhenJoined == size && o.StatesWhenJoined == size:
		return "no"
	}
	return fmt.Sprintf("yes: %d members, %d with state", o.LiveWhenJoined, o.StatesWhenJoined)
}

// table returns the rows that were measured, with a column for each library.
func table(p *plan, columns []results) string {
	var b strings.Builder
	fmt.Fprintf(&b, "### One node among %d members\n\n", p.size)
	b.WriteString(benchreport.Header(append([]string{""}, p.libraries[:len(columns)]...)...))
	for _, r := range rows(p) {
		cells, isMeasured := []string{r.label}, false
		for _, column := range columns {
			cell := "–"
			if o, ok := column[r.phase]; ok {
				cell, isMeasured = r.cell(o), true
			}
			cells = append(cells, cell)
		}
		if isMeasured {
			b.WriteString(benchreport.Row(cells...))
		}
	}
	fmt.Fprintf(&b, "\nPhases of %v; %s\n", p.length, benchreport.Environment("memberlist"))
	return b.String()
}

// digits formats x with two significant digits, or with one decimal place from 10, or as an integer from 100.
func digits(x float64) string {
	if x == 0 || math.Abs(x) >= 100 {
		return strconv.FormatFloat(math.Round(x), 'f', -1, 64)
	}
	return strconv.FormatFloat(x, 'f', max(1, 1-int(math.Floor(math.Log10(math.Abs(x))))), 64)
}

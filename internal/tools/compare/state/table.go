package main

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// noBar is the bar of a figure that has none.
var noBar = math.Inf(1)

// table begins a table in Markdown.
func table(title string, columns ...string) {
	fmt.Printf("\n%s\n\n", title)
	fmt.Print(benchreport.Header(columns...))
}

func row(cells ...string) { fmt.Print(benchreport.Row(cells...)) }

// figures begins a table for figure.
func figures(title string) { table(title, "figure", "measured", "bar") }

// figure prints a row with a value, and the most that it may be.
func (r *run) figure(name string, value, bar float64) {
	if bar == noBar {
		row(name, number(value), "")
	} else {
		row(name, r.judged(name, value, bar), number(bar))
	}
}

// judged returns the text of a value, with a mark if it is above its bar.
func (r *run) judged(name string, value, bar float64) string {
	if value <= bar {
		return number(value)
	}
	r.misses = append(r.misses, fmt.Sprintf("%s: %s, bar %s", name, number(value), number(bar)))
	return "**" + number(value) + " MISSED**"
}

// number has three digits, or all of a larger number.
func number(value float64) string {
	if math.Abs(value) < 100 {
		return strconv.FormatFloat(value, 'g', 3, 64)
	}
	text := strconv.FormatFloat(value, 'f', 0, 64)
	for i := len(text) - 3; i > 0 && text[i-1] != '-'; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

func count(n int) string { return number(float64(n)) }

func millis(d time.Duration) float64 { return d.Seconds() * 1000 }

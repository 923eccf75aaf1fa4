package report

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// Bar is a pass criterion: a bound on a measurement.
type Bar struct {
	// Text describes the bar, for example "detection time, median ≤ 5 s".
	Text string
	// Lines has the labels of the lines that the bar concerns. nil means all lines.
	Lines []string
	// Of measures each cell of these lines. The value must be at most Max, or at
	// least Min if that is not 0.
	Of       measurement
	Max, Min float64
	Unit     string
	// Ratio compares one value, the last one divided by the first.
	Ratio bool
}

// missMark begins the outcome of a missed criterion.
const missMark = "✗ "

// check measures a detector, and returns the outcome as text.
func (b Bar) check(r *Report, s Section, detector string) string {
	if IsFrozen(detector) {
		return frozenKey{detector, s.Title, b.Text}.cell(0, "not run")
	}
	var measured []float64
	for _, c := range r.options.cells(s) {
		if c.detector == detector && (b.Lines == nil || slices.Contains(b.Lines, c.line.Label)) {
			measured = append(measured, b.Of(r.of(c)))
		}
	}
	if b.Ratio && len(measured) > 0 {
		measured = []float64{measured[len(measured)-1] / measured[0]}
	}
	values := slices.DeleteFunc(slices.Clone(measured), math.IsNaN)
	if len(values) == 0 {
		return "not run"
	}
	misses := 0
	for _, x := range values {
		if b.Min > 0 && x < b.Min || b.Min == 0 && x > b.Max {
			misses++
		}
	}
	text := b.format(values)
	if notRun := len(measured) - len(values); notRun > 0 {
		text += fmt.Sprintf(", %d not run", notRun)
	}
	if misses == 0 {
		return "✓ " + text
	}
	if len(values) > maxValues {
		text += fmt.Sprintf(", %d missed", misses)
	}
	return missMark + text
}

// maxValues is the largest number of values that a bar shows. If there are
// more, it shows only the worst value.
const maxValues = 4

func (b Bar) format(values []float64) string {
	var text string
	if len(values) > maxValues {
		worst := slices.Max(values)
		if b.Min > 0 {
			worst = slices.Min(values)
		}
		text = fmt.Sprintf("worst of %d: %s", len(values), format(worst))
	} else {
		words := make([]string, len(values))
		for i, v := range values {
			words[i] = format(v)
		}
		text = strings.Join(words, " / ")
	}
	if b.Unit != "" {
		text += " " + b.Unit
	}
	return text
}
